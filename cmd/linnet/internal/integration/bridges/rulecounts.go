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

// forwardedByRules returns the number of messages that rules have delivered to the target of a bridge.
func (set *Set) forwardedByRules(name string) int64 {
	if set.rules == nil {
		return 0
	}
	return set.rules.forwarded.of(name).Load()
}
