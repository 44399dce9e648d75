package mqtt

import "github.com/linnetmq/linnet/mqtt/internal/dispatch"

// This file moves a message of a shared subscription from one subscriber's session to another's.

// move is a message being moved. If it is stored at all, it is at one of its sources. The transaction that
// stores it at the destination deletes it from all of them, so that exactly one copy survives a crash.
type move struct {
	delivery   delivery
	from       *session
	to         *session // the intended subscriber, or nil for any
	sources    []durableDelivery
	deadLetter deadLetterCause // it goes to its consumer group as a dead letter
	rejection  string          // its worker's Reason String
	connected  bool            // move it only to a connected subscriber
	ofOutcomes bool            // it stands for a commit of the outcomeWriter, which handles the result
	lost       bool            // no session has it: its commit failed, or it waits until it is deleted from the store
}

// maximumMoves limits the failed moves that are kept in memory while the store is down.
const maximumMoves = 10_000

// reassign starts moving a delivery that has left the session's queue or window to another subscriber. s.mu is held.
func (s *session) reassign(d delivery) { s.startMove(&move{delivery: d}) }

// startMove completes m with its source, and runs it once s.mu is released. A session's moves run in order.
func (s *session) startMove(m *move) {
	stored := s.backlog.isStored(&m.delivery)
	m.from, m.connected = s, !s.ended && (stored || !s.ending)
	if stored {
		m.sources = []durableDelivery{{s, m.delivery.seq}}
		s.backlog.moving.add(m.delivery.seq)
	}
	g := m.delivery.group
	g.unplaced.Add(1)
	s.later(func() {
		defer g.unplaced.Add(-1)
		s.server.move(m)
	})
}

// reassignCommitted moves a delivery whose commit has just finished to another subscriber, if its session
// went offline in the meantime. s.mu is held.
func (s *session) reassignCommitted(seq uint64) {
	b := s.backlog
	d, waited := b.pendingShared[seq]
	delete(b.pendingShared, seq)
	if s.client != nil {
		return
	}
	if sent := s.window.find(packetIDFor(seq)); sent != nil && sent.seq == seq && sent.group != nil && sent.qos == 1 {
		s.server.redistributor.add(s, false) // it was sent before it was stored, and not acknowledged
	}
	if !waited || !s.ended && seq < b.from {
		return
	}
	ready := readyNow
	if !s.ended {
		ready = d.group.ready(s, s.backlog.needsDurable(&d), d.msg.Topic)
	}
	if ready == readyNow && !s.ended && d.group.inHandover() { // it must not overtake the backlog
		ready = readyLater
	}
	switch ready {
	case readyNow:
		s.unspill(&d)
		s.reassign(d)
	case readyLater:
		s.server.redistributor.add(s, true)
	case noneReady:
	}
}

// unspill updates the counts for a spilled delivery that leaves the backlog. s.mu is held.
func (s *session) unspill(d *delivery) {
	s.backlog.addSpilledBytes(-d.msg.size())
	if s.backlog.spilled == 0 { // the estimate was too low
		s.server.stats.restored.Add(1)
		return
	}
	s.countSpilled(-1)
}

// move passes a message to another subscriber, or back to its source if there is none. A stored message is
// sent only after the move is committed, since nobody would resend it if a crash lost it.
func (s *Server) move(m *move) {
	r := router{server: s}
	pub := publication{router: &r, isMove: true}
	g, d := m.delivery.group, m.delivery
	d.storeFirst = len(m.sources) > 0
	bound := d.storeFirst && m.from.backlog.needsDurable(&d)
	switch {
	case m.deadLetter != notDead:
		if q := g.queue.Load(); q == nil || !pub.moveToGroup(q, &d, m.deadLetter, m.rejection) {
			s.stats.undelivered(DropRefused, 1, m.from)
		}
	case pub.redispatch(g, d, candidates{except: m.from, only: m.to, durable: bound, connected: m.connected}):
	case s.returnToSource(m):
		if m.connected { // the intended subscriber has become busy, so retry later
			s.redistributor.add(m.from, true)
		}
		return
	case m.connected && len(m.sources) == 0 && m.from.mayReceive(g, d.msg.Topic): // it stays queued in memory
		pub.admitted = true // it returns to the queue that it came from
		m.from.deliver(&pub, delivery{msg: d.msg, subscriptionIDs: d.subscriptionIDs, qos: d.qos, retain: d.retain, group: g, receivedAt: d.arrivalTime()})
		s.redistributor.add(m.from, true)
	case pub.redispatch(g, d, candidates{durable: bound}): // the source may have reconnected
	case bound: // no durable subscriber is left: any other may have it once it is deleted from the store
		m.lost = true
	default:
		reason := unassignedReason(&d, s.clock.Now())
		s.stats.undelivered(reason, 1, m.from)
		r.queueOutcome(m.from.newOutcome(&d, reason.String()))
	}
	for _, k := range m.sources {
		r.begin().tx.Dequeue(k.session.backlog.sessionID, k.seq)
	}
	r.commitMove(m)
	r.flush()
}

// mayReceive reports whether the ACL lets the session receive a message through a shared subscription.
func (s *session) mayReceive(g *shareGroup, topic string) bool {
	sub := s.subscriptionTo(g.entry.filter)
	return sub == nil || sub.delivers(topic)
}

// finishMove handles the result of a move's commit. If nothing changed because the store was full or down,
// the message stays at its source until a subscriber has room again. If the outcome is unknown, the move is retried from
// all possible locations once the store has recovered.
func (s *Server) finishMove(m *move, err error) {
	if m.ofOutcomes {
		return
	}
	if err == nil || !m.lost {
		for _, k := range m.sources {
			k.session.finishMoveOut(k.seq, err)
		}
		if m.deadLetter == dispatch.CauseUndeliverable && m.delivery.qos == 2 {
			m.from.releaseReturned(m.delivery.seq)
		}
		if m.lost {
			s.move(&move{delivery: m.delivery, from: m.from})
		}
		return
	}
	m.lost = false
	if !unknownOutcome(err) && s.returnToSource(m) {
		s.redistributor.add(m.from, true)
		return
	}
	switch {
	case s.repair.addMove(m):
		s.stats.spilled.Add(1)
	case !unknownOutcome(err) && s.leaveForLater(m):
	default:
		s.stats.undelivered(DropNotStored, 1, m.from)
	}
}

// unassignedReason returns the drop reason for a delivery that no subscriber took.
func unassignedReason(d *delivery, now instant) DropReason {
	if d.msg.expired(now) {
		return DropExpired
	}
	return DropNoMember
}

// retryMoves retries the failed moves. It must run before the sessions' queues are rewritten.
func (r *storeRepair) retryMoves() {
	for _, m := range r.takeMoves() {
		r.server.stats.spilled.Add(-1)
		r.server.move(m)
	}
}

// isOnlyAtSource reports whether the message is certain to be stored at its original location and nowhere
// else.
func (m *move) isOnlyAtSource() bool { return len(m.sources) == 1 && m.sources[0].session == m.from }

// returnToSource cancels a move, leaving the message with its offline source session. It returns false if the
// message may be stored elsewhere, or if that session has reconnected, has ended or cannot queue it again.
func (s *Server) returnToSource(m *move) bool {
	if !m.isOnlyAtSource() {
		return false
	}
	sess := m.from
	sess.mu.Lock()
	defer sess.unlock()
	if sess.client != nil || sess.ended || sess.collector != nil || m.deadLetter != notDead {
		return false
	}
	sess.spill() // the backlog may have been loaded to make room
	sess.cancelMove(m)
	return true
}

// leaveForLater leaves an ended session's message in the store until its queue is read again. It returns
// false if the message may also be stored elsewhere, or if the session has not ended.
func (s *Server) leaveForLater(m *move) bool {
	if !m.isOnlyAtSource() {
		return false
	}
	sess := m.from
	sess.mu.Lock()
	defer sess.unlock()
	if !sess.ended {
		return false
	}
	sess.cancelMove(m)
	b := sess.backlog
	b.setSentBefore(max(b.sentBefore, b.sent))
	b.returned = true
	if !b.unread { // otherwise dropSpilled is scheduled or running
		b.unread = true
		s.repair.addUnread(sess)
	}
	return true
}

// cancelMove returns a moving delivery to the spilled part of the backlog. s.mu is held.
func (s *session) cancelMove(m *move) {
	b, seq := s.backlog, m.sources[0].seq
	b.addSpilledBytes(m.delivery.msg.size())
	delete(b.moving, seq)
	b.rewind(seq)
	b.shared++
	s.countSpilled(1)
	waiting := m.delivery
	waiting.seq = seq
	s.scheduleExpiry(&waiting)
}

// finishMoveOut records that a delivery has moved away. If err is not nil, the store may still have it here,
// so its deletion is scheduled again.
func (s *session) finishMoveOut(seq uint64, err error) {
	s.mu.Lock()
	defer s.unlock()
	delete(s.backlog.moving, seq)
	if err != nil {
		s.backlog.uncertain.add(seq)
		s.server.repair.scheduleRollback(new(rollback), durableDelivery{s, seq})
	} else {
		s.backlog.markDeleted(seq)
	}
	s.eraseIfDrained()
}
