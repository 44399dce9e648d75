package crash

import (
	"maps"
	"slices"
)

// A message that a session received and did not acknowledge is resent on its next connection [MQTT-4.4.0-1].
// There are two exceptions after a crash. The message may be gone if its publisher has no acknowledgment, or has one
// only for a second PUBLISH, for which the session need not have been subscribed. So may a retained QoS 1 message
// for a new subscription: it is sent before its queue entry is stored, and after a crash the subscription receives
// whatever is retained then.
//
// A third case only changes when the message is due. A QoS 1 message is sent before it is stored. If it never
// reaches the disk, its publisher resends it, and that copy is acknowledged and joins the end of the queue. A
// crash leaves only the queued copy, which a client that acknowledges nothing may have no room for. The
// message then stays owed until there is room, at the latest until the client's Drained event.
//
// In one case, a PUBREL takes the place of the resend. A new subscription's retained QoS 2 message may have been replaced
// before it was sent. A restart does not resend it, since a client that has missed it would get it after its replacement.

// trackUnacked records a delivery that needs an acknowledgment. Shared messages are excluded, since they may
// be reassigned.
func (c *Checker) trackUnacked(s *session, e *Event) {
	delete(s.owed, e.Message)
	if e.QoS > 0 && c.group(e.Topic) == nil {
		s.unacked[e.ID] = e.Message
	}
	delete(s.copies, e.Message)
	if e.QoS == 1 && !e.Retain {
		s.copies[e.Message] = copies{connected: s.connecting.Seq, count: s.countUnacked(e.Message)}
	}
	delete(s.unstored, e.Message)
	if e.QoS == 1 && e.Retain {
		s.unstored[e.Message] = s.connecting.Seq
		if s.subscribing { // it arrived before the SUBACK
			s.uncertainAt = e.Seq
		}
	}
}

// copies describes the QoS 1 deliveries of a message on the last connection that received it.
type copies struct {
	connected int // sequence number of that connection's CONNECT
	count     int // how many were in flight, each under its own packet identifier
}

// countUnacked returns the number of unacknowledged deliveries of a message on the current connection.
func (s *session) countUnacked(name Message) (n int) {
	for _, other := range s.unacked {
		if other == name {
			n++
		}
	}
	return n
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

// replacedAt returns when the replacement of a retained delivery was published, or 0 if there is none yet.
func (c *Checker) replacedAt(e *Event) int {
	all := c.retained[e.Topic]
	if i := slices.Index(all, c.messages[e.Message]); e.Retain && i >= 0 && i+1 < len(all) {
		return all[i+1].sent
	}
	return 0
}

// released handles a PUBREL from the broker.
func (c *Checker) released(e *Event) {
	s := c.session(e.Client)
	if had := s.unreleased[e.ID]; had.replaced != 0 && had.replaced < c.started {
		delete(s.owed, had.Message)
	}
	delete(s.unreleased, e.ID)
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

// mayBeQueued reports whether an owed QoS 1 message may be queued behind the mute client's full window: the
// broker that sent it has crashed, and the copy that it stored may be one that the client has not received.
func (c *Checker) mayBeQueued(s *session, name Message) bool {
	had, ok := s.copies[name]
	m := c.messages[name]
	return ok && m.qos == 1 && had.count < m.sendings && had.connected < c.started && len(s.unacked) >= muteMaximum
}

// wasOnlyAttempted reports whether a crashed broker may have sent the session only a copy that it never stored or
// acknowledged, because the publisher's next copy found no certain subscription.
func (c *Checker) wasOnlyAttempted(s *session, name Message) bool {
	had, ok := s.copies[name]
	m := c.messages[name]
	return ok && m.qos == 1 && had.count < m.sendings && had.connected < c.started && !s.mustGet(m)
}

// stillOwed returns the messages that must still be resent to the session, in publishing order.
func (c *Checker) stillOwed(s *session) []Message {
	owed := slices.SortedFunc(maps.Keys(s.owed), func(a, b Message) int { return c.messages[a].sent - c.messages[b].sent })
	return slices.DeleteFunc(owed, func(name Message) bool { return c.outdated(s, name) || c.wasOnlyAttempted(s, name) })
}

// Owed returns the number of messages that must still be resent to the client's session.
func (c *Checker) Owed(clientID string) int {
	if s := c.sessions[clientID]; s != nil {
		return len(c.stillOwed(s))
	}
	return 0
}

// forgotten reports the messages that were not resent. At a Waited event, those that may be queued stay owed.
func (c *Checker) forgotten(e *Event) {
	s := c.session(e.Client)
	owed := c.stillOwed(s)
	clear(s.owed)
	for _, name := range owed {
		if e.Kind == Waited && c.mayBeQueued(s, name) {
			s.owed[name] = true
			continue
		}
		missing := *e
		missing.Message, missing.Topic = name, c.messages[name].topic
		c.violate(Forgotten, &missing, "%s to %q did not come again, and was never acknowledged", name, missing.Topic)
	}
}
