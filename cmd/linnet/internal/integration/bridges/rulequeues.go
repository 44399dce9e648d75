package bridges

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/hooks/rules/requeue"
)

// If a rule has several destinations, its targets at each bridge run as a bridge of their own, without filters, so that
// one that is down delays no other. The rule is still evaluated once, and moves its output from its own queue to theirs.
// It keeps these queues if it is left with one bridge, so their messages never have to move back.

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

// applyWithQueues removes queues first and adds them last, so that no target has two connections.
func (rs *Rules) applyWithQueues(entries []entry[config.Rule, rules.HookOptions], queues []queueEntry) error {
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
		offset, _ := stored.(int64)                                                                                   // zero if the queue has just been removed
		sum.Degraded = (sum.Degraded || s.Degraded) && (sum.Connected || sum.Degraded) && (s.Connected || s.Degraded) // and none is down
		sum.Forwarded, sum.Connected, sum.Refusing = min(sum.Forwarded, offset+s.Forwarded), sum.Connected && s.Connected, sum.Refusing || s.Refusing
		sum.TotalForwarded = min(sum.TotalForwarded, all[0].TotalForwarded-undelivered(&s)) // the rule's own count includes what it has queued
		sum.Paused = sum.Paused || s.Paused
		sum.Loops, sum.Looped = sum.Loops+s.Loops, append(sum.Looped, s.Looped...)
		for reason, n := range s.TotalDropped {
			sum.TotalDropped[reason] += n
			sum.Dropped[reason] += s.Dropped[reason]
		}
	}
	sum.TotalForwarded = max(sum.TotalForwarded, sum.Forwarded)
	return sum
}

// undelivered counts the messages that have entered a queue, and have not reached its target.
func undelivered(s *bridge.Status) int64 {
	n := int64(s.Waiting) - s.TotalResent
	for _, dropped := range s.TotalDropped {
		n += dropped
	}
	return n
}

// queueWriter returns the target that moves messages to a queue. waits, which may be nil, reports whether older messages
// are still to come from another queue.
func (rs *Rules) queueWriter(name string, waits func() bool) bridge.Target {
	return requeue.Target(func(ctx context.Context, batch []*bridge.Message) bool {
		return requeue.Until(ctx, func() bool {
			q := rs.queues.named(name) // nil while it is being added
			return q != nil && (waits == nil || !waits()) && q.hook.AddBatch(ctx, batch) == nil
		})
	})
}
