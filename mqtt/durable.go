package mqtt

import "github.com/linnetmq/linnet/packets"

// A session is durable if it outlives its connection. Where there is a store, such a
// session has a backlog there, and its messages of QoS 1 and 2 go through that instead
// of the queue.

// deliverDurable takes one message of QoS 1 or 2 and adds its reference to what the
// publication's router stores. QoS 1 is sent at once if nothing waits before it: should the
// server crash before it is stored, its publisher sends it again. QoS 2 waits until it is
// stored, since its packet identifier must not come to mean another message.
func (s *session) deliverDurable(pub *publication, d delivery) {
	r := pub.router
	s.mu.Lock()
	if s.ending || s.ended {
		s.unlockFor(r)
		s.redirectOrDrop(pub, d)
		return
	}
	if err := s.openQueueLocked(); err != nil {
		if !pub.arrived { // else it would end the link again and again
			r.begin().err = err
		}
		s.discardUncounted(d, DropNotStored)
		s.unlockFor(r)
		return
	}
	if s.peer != nil && s.sendPassThrough(pub, &d) || s.dedup != nil && s.skipAcked(&d) {
		s.unlockFor(r)
		return
	}
	if !s.makeRoom(&d, s.limitsFor(&d, pub)) {
		s.discardUncounted(d, DropQueueFull)
		victim := s.client
		s.unlockFor(r)
		victim.overflowed()
		return
	}
	r.addReference(s, &d)
	c := s.online.Load()
	if c != nil && s.backlog.idle() && !s.mustWait(&d) && len(s.resend) == 0 && s.hasRoom(c) && s.window.hasFree(packetIDFor(d.seq)) {
		s.backlog.advanceFrom()
		s.sendLocked(c, d, pub)
	} else {
		s.pushDurable(d)
	}
	s.unlockFor(r)
}

// addReference gives d its place in the session's backlog and adds it to what r stores. s.mu
// is held.
func (r *router) addReference(s *session, d *delivery) {
	if s.server.repair.rollingBack.Load() {
		s.server.runRollbacks() // else a crash could bring back what is older than d, or d at a place that it had before
	}
	if s.peer != nil {
		s.storePassThrough()
	}
	st := r.begin()
	st.refs = append(st.refs, s.backlog.assign(d))
	st.deliveries = append(st.deliveries, durableDelivery{s, d.seq})
}

// redirectOrDrop gives a message that comes too late to another member, in the caller's
// commit, or drops it.
func (s *session) redirectOrDrop(pub *publication, d delivery) {
	if d.group != nil && pub.redispatch(d.group, d, candidates{except: s}) {
		return
	}
	d.group = nil
	s.mu.Lock()
	s.discardUncounted(d, DropSessionEnded)
	s.unlockFor(pub.router)
}

// mustWait reports whether a delivery must not be sent yet: it has to be in the store first,
// or an earlier one, which a crash would bring back behind it, has to be removed there.
// While the store is down, one that need not be stored does not wait for that. s.mu is
// held.
func (s *session) mustWait(d *delivery) bool {
	b := s.backlog
	if (d.storeFirst || d.seq < b.holdUntilStored) && !b.commitDone(d.seq) {
		return true
	}
	return b.hasUncertainBefore(d.seq) && (b.commitDone(d.seq) || !s.server.repair.down.Load())
}

// pushDurable queues a delivery that has its place. s.mu is held.
func (s *session) pushDurable(d delivery) {
	s.resetFullWarning()
	s.notify(d, s.hooks().onPublishQueued)
	if s.backlog.push(d, s.client != nil && s.server.stats.queuedBytes.Load() < maximumQueueMemory) {
		s.countQueued(1, d)
	} else {
		s.server.stats.spilled.Add(1) // push has counted it in the backlog
	}
}

// makeRoom makes room in a full queue by its rules, and reports whether there
// is any for d. s.mu is held; it is released for a moment when messages must be
// read from the store to be dropped.
func (s *session) makeRoom(d *delivery, limits queueLimits) bool {
	fits := func() bool { return limits.allow(s.queued(), s.queuedBytes(), d.msg.size()) }
	if fits() {
		return true
	}
	s.expireDurable(fits)
	for !fits() && s.queue.qos0 > 0 {
		s.discardLocked(s.queue.takeQoS0(), DropQueueFull)
	}
	if limits.policy == DropOldest {
		for !fits() && s.loadOldest() {
			s.dropDurable(s.backlog.loaded.pop(), DropQueueFull)
		}
	}
	return (fits() || limits.admitted) && !s.ended
}

// expireDurable drops expired deliveries and, if that does not make room, the
// oldest expired ones in the store. s.mu is held; it may be released for a
// moment.
func (s *session) expireDurable(fits func() bool) {
	b, now := s.backlog, s.server.clock.now()
	b.loaded.dropExpired(now, s.dropDurable)
	if b.expires != 0 && b.expires <= now && !fits() && s.loadOldest() {
		b.loaded.dropExpired(now, s.dropDurable)
	}
}

// dropDurable drops a delivery that waited in memory.
func (s *session) dropDurable(d delivery, reason DropReason) {
	s.dequeue(d.seq)
	s.discardLocked(d, reason)
}

// dequeue removes a delivery from the store, now or when it is there. s.mu is held.
func (s *session) dequeue(seq uint64) {
	if s.backlog.remove(seq) {
		s.lockedTx().Dequeue(s.backlog.sessionID, seq)
	}
}

// lockedTx returns the lock holder's transaction; unlock commits it. s.mu is
// held.
func (s *session) lockedTx() StoreTx {
	if s.backlog.tx == nil {
		s.backlog.tx = s.server.options.Store.Begin()
	}
	return s.backlog.tx
}

// commitLocked commits what the lock's holder changed. s.mu is held, so that
// changes of one session reach the store in their order.
func (s *session) commitLocked() {
	b := s.backlog
	tx, pubrels := b.tx, b.pubrels
	b.tx, b.pubrels = nil, nil
	if len(pubrels) == 0 {
		s.server.commitLazily(tx)
		return
	}
	c := &commit{server: s.server, session: s, client: s.client, pubrels: pubrels}
	tx.Commit(s.storeLevel(), c.done)
}

// completeDelivery notes the end of the commit that was to store the reference at a place. It
// reports whether the session may have something to send now.
func (s *session) completeDelivery(seq uint64, done *commit) (pump bool) {
	s.mu.Lock()
	defer s.unlock()
	b := s.backlog
	removed := b.finishCommit(seq)
	switch {
	case done.err != nil:
		s.dropUnstored(seq, done, removed)
	case removed || b.erased:
		s.dequeue(seq)
	default:
		s.reassignCommitted(seq)
	}
	s.eraseIfDrained()
	if d := s.window.find(packetIDFor(seq)); d != nil && d.seq == seq && d.qos == 2 {
		s.storeDeferredRelease(d)
	}
	next := b.loaded.peek()
	return s.online.Load() != nil && (next != nil && (next.storeFirst || next.seq < b.holdUntilStored) || b.needsRefill())
}

// dropUnstored drops a delivery whose commit has failed, if it was not sent and has not left, or
// leaves it to the move that brought it. If the outcome is unknown, the store may still have it.
// s.mu is held.
func (s *session) dropUnstored(seq uint64, done *commit, removed bool) {
	b, m, unknown := s.backlog, done.move, unknownOutcome(done.err)
	b.holdUntilStored = b.next
	lost := !removed && s.withdrawUnstored(seq, done)
	switch {
	case m != nil && lost:
		m.lost = true
		if unknown {
			b.moving.add(seq)
			m.sources = append(m.sources, durableDelivery{s, seq})
		}
	case unknown:
		b.uncertain.add(seq)
		done.uncertain = append(done.uncertain, durableDelivery{s, seq})
	}
}

// withdrawUnstored takes a delivery that could not be stored out of what waits, and reports
// whether it was there. It is dropped, unless the commit was to move it. s.mu is held.
func (s *session) withdrawUnstored(seq uint64, done *commit) (found bool) {
	b, moved := s.backlog, done.move != nil
	_, waited := b.pendingShared[seq]
	delete(b.pendingShared, seq)
	if s.inFlight(seq) {
		if !moved && done.isAwaited() { // its publisher sends it again, and that copy is routed anew: this one must go to nobody else
			s.window.find(packetIDFor(seq)).group = nil
		}
		return false
	}
	switch {
	case waited:
		s.unspill()
	case seq < b.from:
		b.loaded.dropWhere(func(d *delivery) bool { return d.seq == seq }, func(d delivery) {
			found = true
			if moved {
				s.countQueued(-1, d)
			} else {
				s.discardLocked(d, DropNotStored)
			}
		})
		return found
	case !s.ended && b.spilled > 0:
		s.countSpilled(-1)
	default:
		return false
	}
	if !moved {
		s.collector.countDropped(DropNotStored)
		s.server.stats.undelivered(DropNotStored, 1, s)
	}
	return true
}

// sendPubrels sends the PUBRELs for PUBRECs that are in the store now, or leaves that to
// startSending if c is not there yet. If they could not be stored, repairStore tries again.
func (s *session) sendPubrels(c *Client, ids []uint16, err error) {
	s.mu.Lock()
	defer s.unlock()
	for _, id := range ids {
		d := s.window.find(id)
		if d == nil || d.state != awaitStore {
			continue
		}
		switch {
		case err != nil:
			s.server.markStoreDirty()
		case c != nil && s.online.Load() == c:
			d.state = awaitCmp
			s.appendPubrel(c, id, packets.CodeSuccess)
		default:
			d.state, s.pubrelsSentEarly = awaitRel, false
		}
	}
}

// sendDurable sends the oldest delivery of the backlog, and reports whether it is
// worth trying the next. s.mu is held.
func (s *session) sendDurable(c *Client) bool {
	b := s.backlog
	if b.needsRefill() && (!s.server.queuesFillMemory() || s.hasRoom(c)) {
		s.startRefill()
	}
	next := b.loaded.peek()
	if next == nil || !c.hasRoom() {
		return false
	}
	if next.msg.expires != 0 && next.msg.expired(s.server.clock.now()) { // [MQTT-3.3.2-5]
		s.dropDurable(b.loaded.pop(), DropExpired)
		return true
	}
	if b.check != nil && !(*b.check)(next.msg.Topic) {
		s.dropDeniedDurable(b.loaded.pop())
		return true
	}
	if c.Ending() || s.mustWait(next) || !s.windowHasRoom(c) || !s.window.hasFree(packetIDFor(next.seq)) { // the check may have held it back
		return false
	}
	d := b.loaded.pop()
	s.countQueued(-1, d)
	return s.sendLocked(c, d, nil)
}

// deleteStored removes a delivery that is not in flight any more from the store. s.mu is held.
func (s *session) deleteStored(d *delivery) {
	if s.peer != nil && s.ackPassThrough(d.seq) {
		return
	}
	if s.backlog != nil && d.qos > 0 {
		s.dequeue(d.seq)
	}
}

// storeRelease stores the PUBREC for d; PUBREL follows. s.mu is held.
func (s *session) storeRelease(d *delivery) {
	if d.state == awaitStore {
		return
	}
	committed := s.backlog.commitDone(d.seq)
	if committed {
		s.lockedTx().Release(s.backlog.sessionID, d.seq, s.backlog.total)
	}
	if c := s.online.Load(); c != nil && s.storeLevel() == StoreLazy { // nobody waits
		d.state = awaitCmp
		s.appendPubrel(c, d.packetID, packets.CodeSuccess)
		return
	}
	d.state = awaitStore
	if committed {
		s.backlog.pubrels = append(s.backlog.pubrels, d.packetID)
	}
}

// storeDeferredRelease does what storeRelease put off for a message that was sent
// before it was stored: stored after its PUBREC it would be sent again. s.mu is held.
func (s *session) storeDeferredRelease(d *delivery) {
	switch d.state {
	case awaitStore:
		d.state = awaitAck
		s.storeRelease(d)
	case awaitRel, awaitCmp:
		s.lockedTx().Release(s.backlog.sessionID, d.seq, s.backlog.total)
	case unused, unsent, awaitAck:
	}
}
