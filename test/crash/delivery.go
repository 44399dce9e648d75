package crash

import "slices"

// received checks a message that a subscription delivered.
func (c *Checker) received(e *Event) {
	s := c.session(e.Client)
	c.trackUnacked(s, e)
	if e.QoS == 2 && c.repeated(s, e) {
		return
	}
	if isWill(e.Topic) {
		c.willReceived(e)
		return
	}
	if e.Retain || e.Empty {
		return // retained messages are checked by readRetained
	}
	m := c.messages[e.Message]
	if m == nil || m.topic != e.Topic || e.Note != "" {
		c.violate(Corrupted, e, "%s to %q is not what was published %s", e.Message, e.Topic, e.Note)
		return
	}
	for filter := range s.matching(m.topic) {
		s.lastMatch[filter] = e.Seq
	}
	g := c.group(m.topic)
	if first := s.got[m.name]; first.seq != 0 {
		switch {
		case c.isResumedDelivery(e, first):
		case g != nil:
			c.againShared(s, m, e, first)
		default:
			c.again(m, e, first)
		}
		return
	}
	s.got[m.name] = delivery{e.Seq, e.QoS}
	if g != nil {
		c.receivedShared(g, s, m, e)
		return
	}
	delete(s.due, m.name)
	c.allowed(s, m, e)
	c.order(s, m, e)
}

// repeated tracks QoS 2 packet identifiers. It reports whether the client would recognize the PUBLISH as a
// retransmission.
func (c *Checker) repeated(s *session, e *Event) bool {
	had, known := s.unreleased[e.ID]
	s.unreleased[e.ID] = unreleased{Message: e.Message, replaced: c.replacedAt(e)}
	switch {
	case !known, had.over && had.Message != e.Message:
		return false
	case had.Message != e.Message:
		c.violateTwo(PacketIDReused, e, had.Message, "packet identifier %d came with %s, PUBREL for %s is missing", e.ID, e.Message, had.Message)
		return false
	case !e.Dup:
		c.violate(ResentAsNew, e, "%s came again with packet identifier %d, without DUP", e.Message, e.ID) // [MQTT-3.3.1-1]
	}
	return true
}

// again checks a message that the session has already received.
func (c *Checker) again(m *message, e *Event, first delivery) {
	switch {
	case m.qos == 2 && first.qos == 2 && e.QoS == 2:
		c.violate(DeliveredTwice, e, "%s to %q came again", m.name, m.topic)
	case m.qos == 2 && c.crashedBefore(m, first.seq):
		// The broker may forward a message at QoS 0 and 1 before it is on disk, and accepts it again after
		// losing it in a crash.
	case m.qos == 2 && (!e.Dup || e.QoS == 2):
		c.violate(DeliveredTwice, e, "%s to %q came again at QoS %d without DUP: it was routed twice", m.name, m.topic, e.QoS)
	case m.qos == 0 || e.QoS == 0 && m.sendings == 1:
		c.violate(DeliveredTwice, e, "%s to %q came again at QoS 0", m.name, m.topic)
	case m.sendings == 1 && !e.Dup:
		c.violate(ResentAsNew, e, "%s to %q came again without DUP, and was published once", m.name, m.topic)
	}
}

// crashedBefore reports whether the broker restarted after delivering m but before acknowledging it, and m
// was then published again. If refusals are allowed, a closed connection has the same effect.
func (c *Checker) crashedBefore(m *message, delivery int) bool {
	if c.Refusals && m.sendings > 1 {
		return true
	}
	return m.sendings > 1 && slices.ContainsFunc(c.starts, func(start int) bool {
		return delivery < start && (m.acked == 0 || start < m.acked)
	})
}

// allowed reports a violation if the session had no matching subscription at any time between the PUBLISH (or
// the start of the session) and the acknowledgment.
func (c *Checker) allowed(s *session, m *message, e *Event) {
	from, to := max(m.sent, s.createdAt), e.Seq
	if m.acked != 0 {
		to = m.acked
	}
	if to < s.createdAt {
		c.violate(DiscardedReturned, e, "%s was acknowledged at %d, the session began at %d", m.name, m.acked, s.createdAt)
		return
	}
	for _, t := range s.matching(m.topic) {
		if t.during(from, to) != absent {
			return
		}
	}
	c.violate(AfterUnsuback, e, "%s to %q was sent at %d, when the session had no subscription to it", m.name, m.topic, m.sent)
}

// order compares m with the previous message of its stream. A message that was published again may have
// matched the subscription, or at QoS 0 found the client online, only the second time. If refusals are
// allowed, its first copy may have been rejected without the publisher learning of it.
func (c *Checker) order(s *session, m *message, e *Event) {
	key := stream{m.name.Publisher, m.topic, m.qos, e.QoS}
	last := s.newest[key]
	s.newest[key] = max(last, m.name.Number)
	if m.name.Number > last || m.sendings > 1 && (e.QoS == 0 || !s.throughout(m, e.Seq)) {
		return
	}
	before := Message{m.name.Publisher, last}
	if c.Refusals && m.resent > c.messages[before].sent {
		return
	}
	c.violateTwo(OutOfOrder, e, before, "%s to %q came after %s", m.name, m.topic, before)
}

// throughout reports whether the session has had a matching subscription above QoS 0 ever since m was first
// sent.
func (s *session) throughout(m *message, until int) bool {
	for _, t := range s.matching(m.topic) {
		if s.createdAt <= m.sent && t.during(m.sent, until)&(absent|grantedQoS0) == 0 {
			return true
		}
	}
	return false
}
