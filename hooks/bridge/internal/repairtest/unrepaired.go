package repairtest

import "testing"

// CheckUnrepaired checks that a topic which is not repaired keeps its messages, and does not block another one. The cell's Break
// must affect only the topic Name.
func (c *Cell) CheckUnrepaired(t *testing.T, other string) {
	t.Helper()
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
	await(t, status, "the cause", c.showsCause)
	publish(Name(t), other, Name(t), other)
	await(t, status, "the other topic", func(s state) bool { return c.showsCause(s) && s.Moved == 4 && s.Refused == 0 })
}
