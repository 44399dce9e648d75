package bridges

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/retry"
)

// With separate_queues, a rule's targets at each bridge run as a bridge of their own, without filters. The rule is still
// evaluated once, and moves its output from its own queue to theirs.

// targetQueues are those bridges. The configuration of each is the name of the bridge whose target it sends to,
// or "" after that bridge was replaced.
type targetQueues = namedHooks[string, bridge.Options, *bridge.Bridge]

type queueEntry = entry[string, bridge.Options]

// queueName returns the name of a target's queue, or "" if it has none. Stored messages depend on the format.
// Targets at the same bridge share a queue, because nothing identifies one of them after an edit of the rule.
func queueName(r *config.Rule, number int) string {
	if !r.SeparateQueues || r.To[number].Bridge == "" {
		return ""
	}
	return bridgeQueueName(r.Name, r.To[number].Bridge)
}

func bridgeQueueName(rule, bridgeName string) string {
	return rules.NamePrefix + rule + ":" + bridgeName
}

// namedTarget is a target with its targetName.
type namedTarget struct {
	name   string
	target bridge.Target
}

// combine returns a target that sends to all of the given ones. Its name does not depend on their order.
func combine(all []namedTarget) namedTarget {
	if len(all) == 1 {
		return all[0]
	}
	names, parts := make([]string, len(all)), make([]bridge.Target, len(all))
	for i, t := range all {
		names[i], parts[i] = t.name, bridge.NamedPart(t.name, t.target)
	}
	slices.Sort(names)
	return namedTarget{strings.Join(names, " "), rules.Several(parts...)}
}

// queueEntries returns the queues of a rule. changed has the options of those that have changed.
func queueEntries(r *config.Rule, changed map[string]*bridge.Options) (all []queueEntry) {
	for i := range r.To {
		if name := queueName(r, i); name != "" && !slices.ContainsFunc(all, func(e queueEntry) bool { return e.name == name }) {
			all = append(all, queueEntry{name: name, config: r.To[i].Bridge, options: changed[name], deps: true})
		}
	}
	return all
}

// hasQueues reports whether all queues of a rule are running with their last options.
func (rs *Rules) hasQueues(r *config.Rule) bool {
	return !slices.ContainsFunc(queueEntries(r, nil), func(e queueEntry) bool {
		q := rs.queues.named(e.name)
		return q == nil || q.deps == nil
	})
}

// checkDrained refuses to turn off separate_queues while that would leave the messages for one of the rule's targets behind.
func (rs *Rules) checkDrained(r *config.Rule) error {
	if r.SeparateQueues {
		return nil
	}
	if rs.named(r.Name) != nil && rs.isMovingBacklog(r.Name) {
		return &rules.Mistake{Option: "separate_queues", Err: errors.New("the backlog of a replaced bridge is still being moved; try again later")}
	}
	before := *r
	before.SeparateQueues = true
	for _, e := range queueEntries(&before, nil) {
		if q := rs.queues.named(e.name); q != nil {
			if s := q.hook.Status(); s.Waiting > 0 || s.Refused > 0 {
				return &rules.Mistake{Option: "separate_queues", Err: fmt.Errorf(
					"%s still has messages (%d queued, %d dead-lettered); leave this setting on until they are delivered or deleted", e.name, s.Waiting, s.Refused)}
			}
		}
	}
	return nil
}

// awaitDrained waits for the delivery of the messages that have entered the queues of some rules since Prepare.
func (rs *Rules) awaitDrained(all []*config.Rule) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	for _, r := range all {
		for err := rs.checkDrained(r); err != nil; err = rs.checkDrained(r) {
			if !retry.Wait(ctx.Done(), 10*time.Millisecond) {
				return err
			}
		}
	}
	return nil
}

// applyWithQueues removes queues first and adds them last, so that no target has two connections.
func (rs *Rules) applyWithQueues(entries []entry[config.Rule, rules.HookOptions], queues []queueEntry) error {
	var merging []*config.Rule // separate_queues is being turned off
	for i := range entries {
		if old := rs.named(entries[i].name); old != nil && old.config.SeparateQueues && !entries[i].config.SeparateQueues {
			merging = append(merging, &entries[i].config)
		}
	}
	if len(merging) > 0 {
		rs.moving.Lock() // new messages stay in the rules' own queues
		defer rs.moving.Unlock()
		if err := rs.awaitDrained(merging); err != nil {
			return fmt.Errorf("no rule was changed: %w", err)
		}
	}
	var kept []queueEntry
	for _, e := range queues {
		if q := rs.queues.named(e.name); q != nil && q.config == e.config { // a replaced bridge must not get its backlog
			kept = append(kept, queueEntry{name: e.name})
		}
	}
	err := errors.Join(rs.queues.apply(kept), rs.apply(entries))
	rs.recordOffsets()
	return errors.Join(err, rs.queues.apply(queues))
}

// recordOffsets lets the queues that are about to be added continue their rules' counts of forwarded messages.
func (rs *Rules) recordOffsets() {
	for key := range rs.queueOffsets.Range {
		if name, _ := key.(string); rs.queues.named(name) == nil { // all keys are strings
			rs.queueOffsets.Delete(key)
		}
	}
	for _, r := range rs.running() {
		for _, e := range queueEntries(&r.config, nil) {
			rs.queueOffsets.LoadOrStore(e.name, r.hook.Status().Forwarded)
		}
	}
}

// statuses returns the status of a rule's own queue, and then those of its targets' queues.
func (rs *Rules) statuses(r *namedHook[config.Rule, *rules.Hook]) []bridge.Status {
	all := []bridge.Status{r.hook.Status()}
	for _, e := range queueEntries(&r.config, nil) {
		if q := rs.queues.named(e.name); q != nil {
			all = append(all, q.hook.Status())
		}
	}
	return all
}

// status combines them, with the backlog of the slowest target.
func (rs *Rules) status(r *namedHook[config.Rule, *rules.Hook]) bridge.Status {
	all := rs.statuses(r)
	sum := all[0]
	for _, s := range all[1:] {
		if waiting := all[0].Waiting + s.Waiting; waiting > sum.Waiting {
			sum.Waiting, sum.Oldest = waiting, s.Oldest
		}
		if s.LastErrorAt.After(sum.LastErrorAt) {
			sum.LastError, sum.LastErrorAt = s.Name+": "+s.LastError, s.LastErrorAt
		}
		stored, _ := rs.queueOffsets.Load(s.Name)
		offset, _ := stored.(int64) // zero if the queue has just been removed
		sum.Forwarded, sum.Connected, sum.Refusing = min(sum.Forwarded, offset+s.Forwarded), sum.Connected && s.Connected, sum.Refusing || s.Refusing
		sum.Paused = sum.Paused || s.Paused
		sum.Loops, sum.Looped = sum.Loops+s.Loops, append(sum.Looped, s.Looped...)
		for reason, n := range s.TotalDropped {
			sum.TotalDropped[reason] += n
			sum.Dropped[reason] += s.Dropped[reason]
		}
	}
	return sum
}

// queueWriter is the bridge.Target that moves messages to a target's queue. A message is done when it is stored there.
type queueWriter struct {
	queues *targetQueues
	moving *sync.RWMutex
	name   string
	waits  func() bool // reports whether older messages are still to come from another queue; may be nil

	pending chan pendingMessage
	closed  <-chan struct{}
	cancel  context.CancelFunc
	worker  sync.WaitGroup
}

type pendingMessage struct {
	*bridge.Message
	done func(error)
}

// Open implements bridge.Target.
func (w *queueWriter) Open(link bridge.Link) error {
	const batchSize = 1000
	ctx, cancel := context.WithCancel(context.Background())
	w.pending, w.closed, w.cancel = make(chan pendingMessage, batchSize), ctx.Done(), cancel
	link.Up()
	w.worker.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case first := <-w.pending:
				batch := []pendingMessage{first}
				for range len(w.pending) {
					batch = append(batch, <-w.pending)
				}
				for !w.store(ctx, batch) {
					if !retry.Wait(ctx.Done(), time.Second) {
						return
					}
				}
			}
		}
	})
	return nil
}

// store reports whether the batch is done. A full queue, and a store that refuses writes, have their own alarms.
func (w *queueWriter) store(ctx context.Context, batch []pendingMessage) bool {
	if !w.moving.TryRLock() { // waiting would block Close
		return false
	}
	defer w.moving.RUnlock()
	q := w.queues.named(w.name)
	if q == nil || w.waits != nil && w.waits() { // nil: it is being added
		return false
	}
	messages := make([]*bridge.Message, len(batch))
	for i, m := range batch {
		messages[i] = m.Message
	}
	if q.hook.AddBatch(ctx, messages) != nil {
		return false
	}
	for _, m := range batch {
		m.done(nil)
	}
	return true
}

// Send implements bridge.Target.
func (w *queueWriter) Send(m *bridge.Message, done func(error)) {
	select {
	case w.pending <- pendingMessage{m, done}:
	case <-w.closed:
	}
}

// Close implements bridge.Target.
func (w *queueWriter) Close(context.Context) error {
	w.cancel()
	w.worker.Wait()
	return nil
}
