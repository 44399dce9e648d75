package bridges

import (
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
)

// A rule has its own connection to the target of a bridge, so the bridge does not see what the rule sends there.

// ruleCounts has the number of messages from rules that the target of each bridge has acknowledged.
type ruleCounts struct{ byBridge sync.Map }

func (c *ruleCounts) of(name string) *atomic.Int64 {
	stored, _ := c.byBridge.LoadOrStore(name, new(atomic.Int64))
	n, _ := stored.(*atomic.Int64) // all values have this type
	return n
}

// retain forgets the bridges that a configuration lacks.
func (c *ruleCounts) retain(cfg *config.Config) {
	for key := range c.byBridge.Range {
		if name, _ := key.(string); cfg.Bridge(name) == nil {
			c.byBridge.Delete(key)
		}
	}
}

// countingTarget counts the messages that a target has acknowledged.
type countingTarget struct {
	bridge.Target
	acknowledged *atomic.Int64
}

// Send implements bridge.Target.
func (t *countingTarget) Send(m *bridge.Message, done func(error)) {
	t.Target.Send(m, func(err error) {
		if err == nil {
			t.acknowledged.Add(1)
		}
		done(err)
	})
}

// ruleQueues returns the queues from which rules send to the target of each bridge, by the bridge's name.
func (set *Set) ruleQueues() map[string][]*bridge.Bridge {
	all := map[string][]*bridge.Bridge{}
	if set.rules == nil {
		return all
	}
	for _, r := range set.rules.running() {
		if to := onlyBridge(&r.config); to != "" {
			all[to] = append(all[to], r.hook.Bridge)
		}
	}
	for _, q := range set.rules.queues.running() {
		all[q.config] = append(all[q.config], q.hook)
	}
	return all
}

// status returns the status of a bridge together with the queues of the rules that send to its target. Dead letters and
// dropped messages stay with their own queues, where the commands find them.
func (set *Set) status(b *bridge.Bridge, ruleQueues map[string][]*bridge.Bridge) bridge.Status {
	sum := b.Status()
	if set.rules != nil {
		sum.Forwarded += set.rules.forwarded.of(sum.Name).Load()
	}
	for _, q := range ruleQueues[sum.Name] {
		s := q.Status()
		sum.Waiting, sum.UnderWay, sum.WaitingBytes = sum.Waiting+s.Waiting, sum.UnderWay+s.UnderWay, sum.WaitingBytes+s.WaitingBytes
		sum.TotalForwarded, sum.Deferred = sum.TotalForwarded+s.TotalForwarded, sum.Deferred+s.Deferred
		if sum.Oldest.IsZero() || (!s.Oldest.IsZero() && s.Oldest.Before(sum.Oldest)) {
			sum.Oldest = s.Oldest
		}
		if isDown := !s.Connected && s.LastError != ""; isDown && (sum.Connected || !s.Degraded) {
			sum.Connected, sum.Degraded, sum.Since = false, s.Degraded, s.Since
		}
		if sum.Refusing = sum.Refusing || s.Refusing; s.LastErrorAt.After(sum.LastErrorAt) {
			sum.LastError, sum.LastErrorAt = s.Name+": "+s.LastError, s.LastErrorAt
		}
	}
	return sum
}
