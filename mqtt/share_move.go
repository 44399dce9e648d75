package mqtt

// Messages of shared subscriptions that leave a session for another member.

// move is such a message on its way. The store has it at one of the places it
// had, if at any; the transaction that stores it at the new one removes it from
// all of them, so that a crash finds it once.
type move struct {
	delivery  delivery
	from      *session
	sources   []durableDelivery
	connected bool // only a connected member is better than the one that has it
	lost      bool // no session has it: it could not be stored, or waits until the store has it nowhere
}

// maximumMoves bounds the messages that wait in memory for a store that is down.
const maximumMoves = 10_000

// sentEarlier reports whether an earlier run may have sent a QoS 2 message to this
// session. Then it must not go to another member of its shared subscription
// [MQTT-4.8.2-4] [MQTT-4.8.2-5].
func (s *session) sentEarlier(d *delivery) bool {
	return s.backlog != nil && d.qos == 2 && d.seq < s.backlog.sentBefore
}

// commitPending reports whether a delivery might still fail to be stored: then its
// publisher sends it again, and no other member may have it as well. s.mu is held.
func (s *session) commitPending(d *delivery) bool {
	return s.backlog != nil && d.qos > 0 && !s.backlog.commitDone(d.seq)
}

// isStored reports whether the store has a delivery in this session's queue. s.mu is held.
func (s *session) isStored(d *delivery) bool {
	return s.backlog != nil && d.qos > 0 && d.seq > 0 && s.backlog.commitDone(d.seq)
}

// needsDurable reports whether a delivery that leaves this session may only go to another
// durable one. That is so for QoS 2: a crash just after it was sent to another would find
// it here still, and it would be sent twice.
func (s *session) needsDurable(d *delivery) bool { return s.backlog != nil && d.msg.QoS == 2 }

// reassign gives a delivery that is stored here to another member. s.mu is held.
func (s *session) reassign(d delivery) {
	m := &move{delivery: d, from: s, sources: []durableDelivery{{s, d.seq}}, connected: !s.ended}
	s.backlog.moving.add(d.seq)
	s.later(func() { s.server.move(m) })
}

// reassignCommitted gives a delivery whose commit is done to another member, if its session
// lost its connection in the meantime. s.mu is held.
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
		ready = d.group.ready(s, s.needsDurable(&d), d.msg.Topic)
	}
	switch ready {
	case readyNow:
		s.unspill()
		s.reassign(d)
	case readyLater:
		s.server.redistributor.add(s, true)
	case noneReady:
	}
}

// unspill counts a delivery that leaves though the store alone has it. s.mu is held.
func (s *session) unspill() {
	if s.backlog.spilled == 0 { // fewer were expected
		s.server.stats.restored.Add(1)
		return
	}
	s.countSpilled(-1)
}

// move gives a message to another member; if there is none, the one that had it
// keeps it. A stored message is sent only once its move is stored: nobody would
// resend it if a crash left it nowhere.
func (s *Server) move(m *move) {
	r := router{server: s}
	pub := publication{router: &r, isMove: true}
	g, d := m.delivery.group, m.delivery
	d.storeFirst = len(m.sources) > 0
	bound := d.storeFirst && m.from.needsDurable(&d)
	switch {
	case pub.redispatch(g, d, candidates{except: m.from, durable: bound, connected: m.connected}):
	case s.returnToSource(m):
		if m.connected { // the intended taker has become busy, for now
			s.redistributor.add(m.from, true)
		}
		return
	case m.connected && len(m.sources) == 0 && m.from.mayReceive(g, d.msg.Topic): // it goes on waiting in memory
		pub.admitted = true // where it was
		m.from.deliver(&pub, delivery{msg: d.msg, subscriptionIDs: d.subscriptionIDs, qos: d.qos, retain: d.retain, group: g, receivedAt: d.arrivalTime()})
		s.redistributor.add(m.from, true)
	case pub.redispatch(g, d, candidates{durable: bound}): // it is back already
	case bound: // no member is durable any more: any other may have it once the store no longer does
		m.lost = true
	default:
		s.stats.undelivered(unassignedReason(&d, s.clock.now()), 1, m.from)
	}
	for _, k := range m.sources {
		r.begin().tx.Dequeue(k.session.backlog.sessionID, k.seq)
	}
	r.commitMove(m)
	r.flush()
}

// mayReceive reports whether access rules let the session have a message of a shared
// subscription.
func (s *session) mayReceive(g *shareGroup, topic string) bool {
	sub := s.subscriptionTo(g.entry.filter)
	return sub == nil || sub.delivers(topic)
}

// finishMove ends a move whose transaction is done. If nothing was changed because the
// store was full or down, the message stays where it was; if its location is
// unknown, it is moved again from wherever that may be when the store works again.
func (s *Server) finishMove(m *move, err error) {
	if err == nil || !m.lost {
		for _, k := range m.sources {
			k.session.finishMoveOut(k.seq, err)
		}
		if m.lost {
			s.move(&move{delivery: m.delivery, from: m.from})
		}
		return
	}
	m.lost = false
	if !unknownOutcome(err) && s.returnToSource(m) {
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

// unassignedReason is why no member took a delivery.
func unassignedReason(d *delivery, now instant) DropReason {
	if d.msg.expired(now) {
		return DropExpired
	}
	return DropNoMember
}

// retryMoves makes the moves that failed, before anything else writes what is known
// of their places.
func (s *Server) retryMoves() {
	for _, m := range s.repair.takeMoves() {
		s.stats.spilled.Add(-1)
		s.move(m)
	}
}

// isOnlyAtSource reports whether the store surely has the message where it was, and nowhere else.
func (m *move) isOnlyAtSource() bool { return len(m.sources) == 1 && m.sources[0].session == m.from }

// returnToSource lets the session that had a message keep it, if the store surely has
// it there. It reports false if the session must not have it any more.
func (s *Server) returnToSource(m *move) bool {
	if !m.isOnlyAtSource() {
		return false
	}
	sess := m.from
	sess.mu.Lock()
	defer sess.unlock()
	if sess.client != nil || sess.ended {
		return false
	}
	sess.spill() // it may have been read to make room
	sess.cancelMove(m.sources[0].seq)
	return true
}

// leaveForLater leaves an ended session's message in the store, until its queue is read
// again. It reports false if the store may not have it there alone.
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
	sess.cancelMove(m.sources[0].seq)
	b := sess.backlog
	b.sentBefore = max(b.sentBefore, b.sent)
	if !b.unread {
		b.unread = true
		s.repair.addUnread(sess)
	}
	return true
}

// cancelMove has the session keep a delivery in the store that was to move. s.mu is held.
func (s *session) cancelMove(seq uint64) {
	b := s.backlog
	delete(b.moving, seq)
	b.from, b.rewound = min(b.from, seq), true
	b.shared++
	s.countSpilled(1)
}

// finishMoveOut notes that what was at a place has left: the store has nothing there
// any more or, with an error, must be told again.
func (s *session) finishMoveOut(seq uint64, err error) {
	s.mu.Lock()
	defer s.unlock()
	delete(s.backlog.moving, seq)
	if err != nil {
		s.backlog.uncertain.add(seq)
		s.server.scheduleRollback(new(rollback), durableDelivery{s, seq})
	} else {
		s.backlog.markDeleted(seq)
	}
	s.eraseIfDrained()
}
