package mqtt

import "github.com/linnetmq/linnet/topics"

// A cursor skips a value that is replaced before its turn, since the subscriber gets the new one. But with Retain As Published,
// both have the RETAIN flag, so a bridge would take the new message for the old value, and discard a repeated command. Such a
// subscription gets the replaced value first, as if all retained messages had been queued at its SUBSCRIBE. That needs both
// messages to have QoS 1, or both QoS 2, because otherwise the old one could arrive last.

// retainedWrite describes a message that has become a topic's retained value. It is zero if none has.
type retainedWrite struct {
	seq         uint64   // cursors that are created later send the message
	replaced    *Message // the previous value, or nil
	replacedSeq uint64
}

// isFirstAfter reports whether the write has replaced the value that the topic had when the cursor was created.
func (w retainedWrite) isFirstAfter(cur *retainedCursor) bool {
	return w.replacedSeq <= cur.newest && cur.newest < w.seq
}

// sendReplaced sends the value that pub has replaced to the receivers that still expect it. pub is routed next.
func (pub *publication) sendReplaced(to *route, w retainedWrite) {
	if w.replaced == nil || pub.qos == 0 {
		return
	}
	for i := range to.receivers {
		rc := &to.receivers[i]
		if !rc.retainAsPublished || rc.session == nil || rc.group != nil || rc.replay != nil {
			continue
		}
		qos := min(pub.qos, rc.qos)
		for _, cur := range rc.session.cursorsExpecting(w) {
			if min(w.replaced.QoS, cur.sub.qos) == qos {
				pub.deliverReplaced(cur, w.replaced, qos)
			}
		}
	}
}

// cursorsExpecting returns the cursors that would have sent the replaced value, if there is room for it.
func (s *session) cursorsExpecting(w retainedWrite) (expecting []*retainedCursor) {
	s.mu.Lock()
	defer s.unlock()
	topic := w.replaced.Topic
	cursors := s.server.retained.writers.skippedBy(topic, s)
	for _, cur := range s.cursors {
		if w.isFirstAfter(cur) && cur.expectsReplaced() && topics.Match(cur.filter, topic) && !cur.hasPassed(topic) {
			cursors = append(cursors, cur)
		}
	}
	for _, cur := range cursors {
		if w.isFirstAfter(cur) && s.subscriptions.has(cur.sub) && cur.delivers(w.replaced, s.server.clock.Now()) {
			expecting = append(expecting, cur)
		}
	}
	if expecting == nil || !s.hasSpareRoom(w.replaced.size()) {
		return nil
	}
	return expecting
}

// hasSpareRoom reports whether a message fits into the first tenth of the queue. The rest is for new messages. s.mu is held.
func (s *session) hasSpareRoom(size int64) bool {
	if s.openQueueLocked() != nil {
		return false
	}
	limits := s.withTenantQuota(s.limits(false), false)
	return s.queued() < limits.messages/10 && s.queuedBytes()+size <= limits.bytes/10
}

func (cur *retainedCursor) expectsReplaced() bool {
	sub := cur.sub
	return sub != nil && sub.retainAsPublished && sub.qos > 0 && sub.replay == nil && !cur.refresh
}

// hasPassed reports whether take has already examined a matching topic.
func (cur *retainedCursor) hasPassed(topic string) bool {
	if cur.next < len(cur.found) {
		return topicLess(topic, cur.found[cur.next].message.Topic)
	}
	return cur.ended || cur.begun && !topicLess(cur.last, topic)
}

// deliverReplaced delivers m in the transaction of pub.
func (pub *publication) deliverReplaced(cur *retainedCursor, m *Message, qos byte) {
	r := pub.router
	m = new(*m)
	m.setVersionID(0) // it is not a duplicate of the live message
	r.traffic.matched++
	cur.sub.session.deliver(&publication{router: r}, delivery{
		msg: m, subscriptionIDs: cur.ids(), qos: qos, retain: true, fromRetained: true, storeFirst: pub.storeFirst(r.server, qos), receivedAt: r.now,
	})
	if r.hasReferences() {
		r.txn.enqueue(r.server, m)
	}
}
