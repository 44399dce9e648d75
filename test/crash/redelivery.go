package crash

import (
	"maps"
	"slices"
)

// A message that a session received and did not acknowledge is resent on its next connection [MQTT-4.4.0-1].
// There are two exceptions after a crash. The message may be gone if its publisher has no acknowledgment. So
// may a retained QoS 1 message for a new subscription: it is sent before its queue entry is stored, and after
// a crash the subscription receives whatever is retained then.

// trackUnacked records a delivery that needs an acknowledgment. Shared messages are excluded, since they may
// be reassigned.
func (c *Checker) trackUnacked(s *session, e *Event) {
	delete(s.owed, e.Message)
	if e.QoS > 0 && c.group(e.Topic) == nil {
		s.unacked[e.ID] = e.Message
	}
	delete(s.unstored, e.Message)
	if e.QoS == 1 && e.Retain {
		s.unstored[e.Message] = s.connecting.Seq
		if s.subscribing { // it arrived before the SUBACK
			s.uncertainAt = e.Seq
		}
	}
}

// connectionEnded marks the session's unacknowledged messages as to be resent.
func (c *Checker) connectionEnded(s *session) {
	for _, name := range s.unacked {
		if m := c.messages[name]; m != nil && m.acked != 0 {
			s.owed[name] = true
		}
	}
	clear(s.unacked)
}

// outdated reports whether a retained message need not be resent: the broker that sent it has crashed, and
// its topic has a later message or its subscription may be gone.
func (c *Checker) outdated(s *session, name Message) bool {
	connected, ok := s.unstored[name]
	if !ok || c.started < connected {
		return false
	}
	all := c.retained[c.messages[name].topic]
	return all[len(all)-1].name != name || s.uncertainAt > connected
}

// stillOwed returns the messages that must still be resent to the session, in publishing order.
func (c *Checker) stillOwed(s *session) []Message {
	owed := slices.SortedFunc(maps.Keys(s.owed), func(a, b Message) int { return c.messages[a].sent - c.messages[b].sent })
	return slices.DeleteFunc(owed, func(name Message) bool { return c.outdated(s, name) })
}

// Owed returns the number of messages that must still be resent to the client's session.
func (c *Checker) Owed(clientID string) int {
	if s := c.sessions[clientID]; s != nil {
		return len(c.stillOwed(s))
	}
	return 0
}

// forgotten reports the messages that were not resent.
func (c *Checker) forgotten(e *Event) {
	s := c.session(e.Client)
	for _, name := range c.stillOwed(s) {
		missing := *e
		missing.Message, missing.Topic = name, c.messages[name].topic
		c.violate(Forgotten, &missing, "%s to %q did not come again, and was never acknowledged", name, missing.Topic)
	}
	clear(s.owed)
}
