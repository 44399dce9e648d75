package serve

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/consumers"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

// storedMessages tells what a change of the rules, bridges, histories or consumer groups does to their messages.
type storedMessages struct {
	server      *mqtt.Server
	queues      func() []mqtt.SessionInfo
	deadLetters func() []apitypes.RefusedCount
}

func newStoredMessages(server *mqtt.Server, deadLetters func() []apitypes.RefusedCount) storedMessages {
	return storedMessages{server, func() []mqtt.SessionInfo { return internalBacklogs(server) }, deadLetters}
}

// internalBacklogs returns the broker's own sessions that have messages.
func internalBacklogs(server *mqtt.Server) (all []mqtt.SessionInfo) {
	for query := (mqtt.SessionQuery{Search: mqtt.CollectorPrefix, Limit: 1000}); ; {
		page, _ := server.Sessions(query) // only a foreign cursor is an error
		all = append(all, slices.DeleteFunc(page.Sessions, func(s mqtt.SessionInfo) bool { return s.Queued+s.Inflight == 0 })...)
		if query.After = page.Next; query.After == "" {
			return all
		}
	}
}

// Effects implements rest.EffectPredictor.
func (f *listFile) Effects(ctx context.Context, key string, c rest.EntryChange) ([]apitypes.Effect, error) {
	current := f.reloader.config()
	d, err := draftOf(config.List(key), c, current)
	if err != nil || f.checkWritable(current) != nil {
		return nil, nil //nolint:nilerr // the change reports it
	}
	effects, err := f.reloader.stored.effects(ctx, current, d.next)
	if c.Delete {
		effects = append(effects, apitypes.EntriesDeleted.Of(key+"/"+c.Name))
	}
	return effects, err
}

// activeNames returns the entries of a list that run.
func activeNames(list config.List, cfg *config.Config) (names []string) {
	for i, name := range list.Names(cfg) {
		if list != config.RuleList || cfg.Rules[i].Enabled {
			names = append(names, name)
		}
	}
	return names
}

// effects reads a whole history if that gets a lower limit. After an error, it returns the effects that it has found.
func (m storedMessages) effects(ctx context.Context, current, next *config.Config) (effects []apitypes.Effect, err error) {
	m.queues, m.deadLetters = sync.OnceValue(m.queues), sync.OnceValue(m.deadLetters) // a file can change many entries
	for _, list := range []config.List{config.RuleList, config.BridgeList, config.HistoryList, config.ConsumerList} {
		was, will := activeNames(list, current), activeNames(list, next)
		for _, name := range was {
			if !slices.Contains(will, name) {
				effects = append(effects, m.stranded(list, name)...)
			}
		}
		for _, name := range will {
			if !slices.Contains(was, name) {
				effects = append(effects, apitypes.QueueInherited.Counting(m.queued(list, name), entryName(list, name)))
			}
		}
	}
	for i := range next.Consumers {
		effects = append(effects, m.consumerEffects(current, &next.Consumers[i])...)
	}
	histories := current.MessageHistories()
	for _, h := range next.MessageHistories() {
		if slices.ContainsFunc(histories, func(old mqtt.MessageHistory) bool { return old.Name == h.Name && hasFewerTopics(h, old) }) {
			effects = append(effects, apitypes.HistoryNarrowed.Counting(m.recorded(h.Name), h.Name))
		}
		if slices.ContainsFunc(histories, func(old mqtt.MessageHistory) bool { return old.Name == h.Name && !hasLowerLimit(h, old) }) {
			continue
		}
		n, err := m.server.CountBeyondLimits(ctx, h) // a new history can have the messages of an earlier one
		if err != nil {
			return effects, err
		}
		effects = append(effects, apitypes.HistoryTrimmed.Counting(n, h.Name))
	}
	return effects, nil
}

func entryName(list config.List, name string) string { return string(list) + "/" + name }

func hasFewerTopics(h, old mqtt.MessageHistory) bool {
	return slices.ContainsFunc(old.Filters, func(lost string) bool {
		return !slices.ContainsFunc(h.Filters, func(filter string) bool { return topics.Covers(filter, lost) })
	})
}

// recorded returns the number of messages in a running history.
func (m storedMessages) recorded(name string) int64 {
	for _, h := range m.server.MessageHistories() {
		if h.Name == name {
			return h.Messages
		}
	}
	return 0
}

func hasLowerLimit(h, old mqtt.MessageHistory) bool {
	return isLower(h.MaximumAge, old.MaximumAge) || isLower(h.SizeLimit(), old.SizeLimit()) || isLower(h.MaximumMessages, old.MaximumMessages)
}

// stranded describes what an entry leaves behind when it no longer runs under its name.
func (m storedMessages) stranded(list config.List, name string) []apitypes.Effect {
	subject := entryName(list, name)
	if list == config.HistoryList {
		return []apitypes.Effect{apitypes.HistoryStranded.Counting(m.recorded(name), subject)}
	}
	var deadLetters int64
	for _, q := range m.deadLetters() {
		if !q.Removed && ownsQueue(list, name, q.Name) {
			deadLetters += int64(q.Messages)
		}
	}
	return []apitypes.Effect{apitypes.QueueStranded.Counting(m.queued(list, name), subject), apitypes.DeadLettersStranded.Counting(deadLetters, subject)}
}

// ownsQueue reports whether a queue or dead-letter queue belongs to an entry. A bridge may have one for urgent messages,
// and a rule one for each target and one for postponed input.
func ownsQueue(list config.List, name, queue string) bool {
	switch list {
	case config.BridgeList:
		return strings.TrimSuffix(queue, bridge.PrioritySuffix) == name
	case config.RuleList:
		return strings.HasPrefix(strings.TrimSuffix(queue, rules.InputSuffix)+":", rules.NamePrefix+name+":")
	case config.ConsumerList:
		return queue == bridge.ConsumersPrefix+name
	default:
		return false
	}
}

// queued counts the messages in the queues of an entry, whether or not it runs.
func (m storedMessages) queued(list config.List, name string) (n int64) {
	queues := m.queues()
	for i := range queues {
		if s := &queues[i]; ownsSession(list, name, s.ClientID) {
			n += int64(s.Queued + s.Inflight)
		}
	}
	return n
}

func ownsSession(list config.List, name, clientID string) bool {
	if id, ok := strings.CutPrefix(clientID, mqtt.ConsumerGroupPrefix); ok {
		_, id = mqtt.SplitClientID(id)
		return list == config.ConsumerList && strings.HasPrefix(id, name+"/")
	}
	queue, ok := strings.CutPrefix(clientID, bridge.SessionPrefix)
	return ok && ownsQueue(list, name, queue)
}

// consumerEffects describes what new settings do to the queue of a group.
func (m storedMessages) consumerEffects(current *config.Config, g *config.ConsumerGroup) (effects []apitypes.Effect) {
	i := slices.Index(config.ConsumerList.Names(current), g.Name)
	if i < 0 {
		if consumers.CannotOrderBacklog(m.server, g) {
			effects = append(effects, apitypes.BacklogUnordered.Of(g.Name))
		}
		return effects
	}
	var queue mqtt.ConsumerGroupInfo
	for _, running := range m.server.ConsumerGroups() {
		if running.Name() == g.Name {
			queue = running.Info()
		}
	}
	old, n, subject := &current.Consumers[i], int64(queue.Messages), entryName(config.ConsumerList, g.Name)
	if old.Tenant != g.Tenant {
		return []apitypes.Effect{apitypes.QueueStranded.Counting(n, subject)}
	}
	if !topics.Covers(g.Filter, old.Filter) {
		effects = append(effects, apitypes.QueueDeadLettered.Counting(n, subject))
	}
	isTooOld := isLower(g.MaximumAge, old.MaximumAge) && queue.OldestAge > g.MaximumAge
	isTooLarge := isLower(g.MaximumBytes, old.MaximumBytes) && queue.Bytes > g.MaximumBytes && config.DeclaredPolicy(g.Policy, true) == "drop_oldest"
	if isTooOld || isTooLarge {
		effects = append(effects, apitypes.QueueTrimmed.Counting(n, subject))
	}
	return effects
}

var _ rest.EffectPredictor = (*listFile)(nil)
