package crash

import (
	"maps"
	"slices"

	"github.com/linnetmq/linnet/topics"
)

// group is a shared subscription, which delivers each message to one subscriber. Its topics match no other
// filter in a history.
type group struct {
	filter string // including the $share prefix
	topics string // the filter without the prefix
	due    map[Message]*message
	got    map[Message][]memberDelivery
}

// memberDelivery is the first delivery of a message to one subscriber's session.
type memberDelivery struct {
	client string
	qos    byte
}

// join records the shared subscription of a SUBSCRIBE.
func (c *Checker) join(filter string) {
	_, rest, shared := topics.SplitShare(filter)
	if !shared || slices.ContainsFunc(c.groups, func(g *group) bool { return g.filter == filter }) {
		return
	}
	c.groups = append(c.groups, &group{
		filter: filter, topics: rest, due: make(map[Message]*message), got: make(map[Message][]memberDelivery),
	})
}

// group returns the shared subscription that a topic matches, nil if none.
func (c *Checker) group(topic string) *group {
	for _, g := range c.groups {
		if topics.Match(g.topics, topic) {
			return g
		}
	}
	return nil
}

// acknowledgedShared marks m as due to the group if a subscriber is required to receive it.
func (c *Checker) acknowledgedShared(g *group, m *message) {
	if len(g.got[m.name]) > 0 {
		return
	}
	for _, s := range c.sessions {
		if s.mustGet(m) {
			g.due[m.name] = m
		}
	}
}

// receivedShared checks the first delivery of m to a subscriber's session.
func (c *Checker) receivedShared(g *group, s *session, m *message, e *Event) {
	delete(g.due, m.name)
	for _, had := range g.got[m.name] {
		switch {
		case had.qos == 2 && e.QoS == 2: // [MQTT-4.8.2-4] [MQTT-4.8.2-5]
			c.violate(DeliveredTwice, e, "%s to %q came at QoS 2 to %s before", m.name, m.topic, had.client)
		case m.sendings > 1 || c.Refusals:
		case m.qos == 0 || c.unbroken(m, had.client) && c.unbroken(m, e.Client):
			c.violate(DeliveredTwice, e, "%s to %q came to %s before, and there was no need to give it to another member", m.name, m.topic, had.client)
		}
	}
	g.got[m.name] = append(g.got[m.name], memberDelivery{e.Client, e.QoS})
	if s.filters[g.filter].during(max(m.sent, s.createdAt), e.Seq) == absent {
		c.violate(AfterUnsuback, e, "%s to %q was sent at %d, since when the session was no member of %q", m.name, m.topic, m.sent, g.filter)
	}
}

// againShared checks a message that the same session has already received. It may have been assigned to
// another subscriber in between.
func (c *Checker) againShared(s *session, m *message, e *Event, first delivery) {
	switch {
	case first.qos == 2 && e.QoS == 2:
		c.violate(DeliveredTwice, e, "%s to %q came again", m.name, m.topic)
	case m.sendings > 1:
	case m.qos == 0:
		c.violate(DeliveredTwice, e, "%s to %q came again at QoS 0", m.name, m.topic)
	case !e.Dup && s.cut < first.seq && c.started < first.seq:
		c.violate(ResentAsNew, e, "%s to %q came again without DUP, and was published once", m.name, m.topic)
	}
}

// unbroken reports whether a client has had one connection since m was sent.
func (c *Checker) unbroken(m *message, client string) bool {
	s := c.session(client)
	return c.started < m.sent && s.cut < m.sent && !s.replacing
}

// owes reports whether a subscriber must receive m. That requires one subscriber with a durable session since
// m was sent, and none that could have legitimately lost m, for example by ending a session with a QoS 2
// delivery in flight.
func (c *Checker) owes(g *group, m *message) bool {
	kept := false
	for _, s := range c.sessions {
		switch member := s.filters[g.filter].during(m.sent, len(c.events)); {
		case member == absent:
		case member&grantedQoS0 != 0, s.volatileAt > m.sent, !s.connecting.Durable, m.qos == 2 && s.ended > m.sent:
			return false
		case member&absent == 0 && s.durableSince != 0 && s.durableSince <= m.sent:
			kept = true
		}
	}
	return kept
}

// DueShared returns the number of messages that shared subscriptions have yet to deliver.
func (c *Checker) DueShared() (n int) {
	for _, g := range c.groups {
		for _, m := range g.due {
			if c.owes(g, m) {
				n++
			}
		}
	}
	return n
}

// loseShared reports the messages that were due to shared subscriptions and have not arrived.
func (c *Checker) loseShared(e *Event) {
	for _, g := range c.groups {
		for _, m := range slices.SortedFunc(maps.Values(g.due), func(a, b *message) int { return a.sent - b.sent }) {
			if !c.owes(g, m) {
				continue
			}
			lost := *e
			lost.Message, lost.Topic = m.name, m.topic
			c.violate(MessageLost, &lost, "%s to %q, sent at %d, acknowledged at %d, came to no member of %q", m.name, m.topic, m.sent, m.acked, g.filter)
		}
		clear(g.due)
	}
}
