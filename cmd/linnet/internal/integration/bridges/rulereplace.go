package bridges

import (
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
)

// A bridge that replaces another in a rule gets its backlog. If the rule has separate queues, the queue of the replaced
// bridge keeps running, and moves its messages to the queues of the new bridges, ahead of the rule's new messages.

// ruleBridgesNotebook has the ruleBridges of each rule with separate queues, by name, because the file may be edited while the broker is down.
const ruleBridgesNotebook = "rule-bridges"

// ruleBridges lists a rule's bridges. Its JSON is a storage format.
type ruleBridges struct {
	Current  []string            `json:"current"`
	Replaced map[string][]string `json:"replaced,omitempty"` // for each, the bridges that had their own copies of its messages
}

// after returns the record for the rule's next configuration.
func (old ruleBridges) after(r *config.Rule) (next ruleBridges) {
	for _, e := range queueEntries(r, nil) {
		next.Current = append(next.Current, e.config)
	}
	former := map[string][]string{}
	maps.Copy(former, old.Replaced)
	for _, name := range old.Current {
		former[name] = old.Current
	}
	maps.DeleteFunc(former, func(name string, supplied []string) bool {
		return slices.Contains(next.Current, name) || len(next.except(supplied)) == 0
	})
	if len(former) > 0 {
		next.Replaced = former
	}
	return next
}

func (b ruleBridges) except(names []string) []string {
	return slices.DeleteFunc(slices.Clone(b.Current), func(name string) bool { return slices.Contains(names, name) })
}

// withoutMoved returns a rule's record without the replaced bridges whose queues are known to be empty.
func (rs *Rules) withoutMoved(rule string, b ruleBridges) ruleBridges {
	b.Replaced = maps.Clone(b.Replaced)
	maps.DeleteFunc(b.Replaced, func(name string, _ []string) bool {
		q := rs.queues.named(bridgeQueueName(rule, name))
		if q == nil {
			return false
		}
		s := q.hook.Status()
		return s.WaitingMaximum > 0 && s.Waiting == 0 && s.Refused == 0 // it has no limit until the store is loaded
	})
	return b
}

// replacedQueues returns the names of the queues that are moved to others.
func (b ruleBridges) replacedQueues(rule string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(b.Replaced)) {
		names = append(names, bridgeQueueName(rule, name))
	}
	return names
}

// replacedEntries returns those queues. They belong to no bridge, so they are never paused.
func (rs *Rules) replacedEntries(r *config.Rule, b ruleBridges, changed bool) (all []queueEntry) {
	for _, name := range slices.Sorted(maps.Keys(b.Replaced)) {
		e := queueEntry{name: bridgeQueueName(r.Name, name), deps: true}
		if q := rs.queues.named(e.name); changed || q == nil || q.deps == nil {
			var to []bridge.Target
			for _, successor := range b.except(b.Replaced[name]) {
				to = append(to, rs.queueWriter(bridgeQueueName(r.Name, successor), nil))
			}
			e.options = &bridge.Options{Name: e.name, Target: rules.Several(to...), Queue: queueOf(&r.Queue), Refused: refusedOf(&r.Refused), Logger: rs.log}
		}
		all = append(all, e)
	}
	return all
}

// ruleBridgeRecords caches that notebook.
type ruleBridgeRecords struct {
	mu     sync.Mutex
	byRule map[string]ruleBridges // nil until it is read; replaced instead of modified
}

func (rs *Rules) recordedBridges() map[string]ruleBridges {
	c := &rs.bridgeRecords
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byRule != nil || rs.server == nil {
		return c.byRule
	}
	c.byRule = map[string]ruleBridges{}
	err := rs.server.Notebook(ruleBridgesNotebook).Range("", "", func(rule string, value []byte) bool {
		var b ruleBridges
		if json.Unmarshal(value, &b) == nil {
			c.byRule[rule] = b
		}
		return true
	})
	if err != nil {
		rs.log.Warn(bridgesNotRecorded, "err", err)
	}
	return c.byRule
}

const bridgesNotRecorded = "cannot record the bridges of rules; the backlog of a replaced one may stay in its old queue"

// forgetBridges deletes the records of the rules that a configuration has removed, unless their queues have left messages.
func (rs *Rules) forgetBridges(before []*namedHook[config.Rule, *rules.Hook], next *config.Config) {
	records, configured := rs.recordedBridges(), config.RuleList.Names(next)
	forgotten := map[string]*ruleBridges{}
	for _, r := range before {
		b, ok := records[r.name]
		if !ok || slices.Contains(configured, r.name) {
			continue
		}
		names := slices.AppendSeq(slices.Clone(b.Current), maps.Keys(b.Replaced))
		if !slices.ContainsFunc(names, func(name string) bool { return rs.hasLeftMessages(bridgeQueueName(r.name, name)) }) {
			forgotten[r.name] = nil
		}
	}
	rs.recordBridges(forgotten)
}

// hasLeftMessages reports whether a queue that no longer runs may have a backlog or dead letters.
func (rs *Rules) hasLeftMessages(queue string) bool {
	_, hasBacklog := rs.server.Session(bridge.SessionPrefix + queue)
	_, hasDeadLetters, err := bridge.OpenRemoved(rs.server, queue)
	return hasBacklog || hasDeadLetters || err != nil
}

// recordBridges stores records by the name of their rule. nil deletes one.
func (rs *Rules) recordBridges(records map[string]*ruleBridges) {
	old := rs.recordedBridges()
	next := maps.Clone(old)
	var changes []mqtt.Note
	for rule, b := range records {
		if b == nil {
			delete(next, rule)
			changes = append(changes, mqtt.Note{Key: rule})
		} else if value, err := json.Marshal(b); err == nil && !reflect.DeepEqual(*b, old[rule]) {
			next[rule], changes = *b, append(changes, mqtt.Note{Key: rule, Value: value})
		}
	}
	if len(changes) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), hostWriteTimeout)
	defer cancel()
	if err := rs.server.Notebook(ruleBridgesNotebook).Write(ctx, changes...); err != nil {
		rs.log.Warn(bridgesNotRecorded, "err", err)
	}
	rs.bridgeRecords.mu.Lock()
	defer rs.bridgeRecords.mu.Unlock()
	rs.bridgeRecords.byRule = next
}

// isMovingBacklog reports whether the queue of a rule's replaced bridge still has messages, or is being added.
func (rs *Rules) isMovingBacklog(rule string) bool {
	return slices.ContainsFunc(rs.recordedBridges()[rule].replacedQueues(rule), func(name string) bool {
		q := rs.queues.named(name)
		return q == nil || q.hook.Status().Waiting > 0
	})
}
