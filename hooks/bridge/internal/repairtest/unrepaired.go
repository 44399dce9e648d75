package repairtest

import (
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/blame"
)

// impatient is a target that waits only a second for a repair.
type impatient struct{ bridge.Target }

// Open implements bridge.Target.
func (i impatient) Open(link bridge.Link) error {
	blame.Of(link).RepairTime = time.Second
	return i.Target.Open(link)
}

// CheckUnrepaired checks that a topic which is never repaired does not block another one forever. The cell's Break must affect
// only the topic Name.
func (c *Cell) CheckUnrepaired(t *testing.T, other string) {
	t.Helper()
	c.Target = impatient{c.Target}
	server, status := c.start(t)
	publish := func(topics ...string) {
		for _, topic := range topics {
			must(t, server.Publish(topic, []byte("m"), false, 1))
		}
	}
	publish(Name(t), other)
	await(t, status, "forwarding", func(s state) bool { return s.Moved == 2 })
	c.Break()
	publish(Name(t))
	await(t, status, "the end of the wait", func(s state) bool {
		return c.showsCause(s) && strings.Contains(s.LastError, "the next message will show")
	})
	publish(Name(t), other, Name(t), other)
	await(t, func() state {
		s := status()
		s.Connected, s.Refused = s.Connected && s.Refused == 3, 0
		return s
	}, "three dead letters", func(s state) bool { return s.Connected && s.Moved == 4 })
}
