package mqtt

import (
	"github.com/linnetmq/linnet/mqtt/internal/dispatch"
	"github.com/linnetmq/linnet/packets"
)

// A durable session (also called a persistent session) outlives its connection. If the server has a store,
// such a session has a backlog: a queue in the store that holds its QoS 1 and 2 messages in place of the
// in-memory queue. A delivery goes through these steps:
//
//  1. deliverDurable assigns it the next sequence number and adds a reference to the publisher's transaction
//     (see store_commit.go).
//  2. It is sent at once if nothing is queued ahead of it. Otherwise it is queued, in memory and in the store
//     while the client keeps up, or in the store only ("spilled").
//  3. When the commit finishes, completeDelivery records the outcome.
//  4. The client's acknowledgement deletes it from the store. Nobody waits for that, so after a crash it may
//     be resent, with DUP and the same packet identifier.
//
// The files are:
//
//	durable.go            queuing, sending and deleting deliveries
//	durable_backlog.go    the state of each sequence number, without locks or I/O
//	durable_open.go       finding the length and size of a stored queue after a restart
//	durable_read.go       loading spilled deliveries from the store
//	durable_overflow.go   dropping the oldest deliveries of a full queue
//	durable_record.go     the session's own record
//	durable_confirmed.go  whether CONNACK and SUBACK must wait for the store
//	durable_ended.go      cleaning up after the session ends

// deliverDurable accepts a QoS 1 or 2 delivery and adds its reference to the transaction of the publication's
// router. QoS 1 is sent at once if nothing is queued ahead of it: if the server crashes before the commit,
// the publisher resends it. QoS 2 is held until it is stored, because after a crash its packet identifier
// could otherwise be reused for another message.
func (s *session) deliverDurable(pub *publication, d delivery) {
	r := pub.router
	s.mu.Lock()
	if s.ending || s.ended {
		s.unlockFor(r)
		s.redirectOrDrop(pub, d)
		return
	}
	if err := s.openQueueLocked(); err != nil {
		r.begin().err = err
		s.discardUncounted(d, DropNotStored)
		s.unlockFor(r)
		return
	}
	limits := s.limitsFor(&d, pub)
	fits := s.isSealed() && !pub.isMove || s.makeRoom(&d, limits)
	if !fits && s.sealsAt(&d, limits) {
		s.markSealed()
	}
	if s.isSealed() && s.dropIfSealed(pub, &d) { // checked last, since makeRoom may release the lock
		s.unlockFor(r)
		return
	}
	if !fits {
		s.discardArriving(pub, d, DropQueueFull)
		s.unlockQueued(r, d.qos, true)
		return
	}
	d.storeFirst = d.storeFirst || d.qos == 2 && s.backlog.connection != 0 // see findUnfinished
	r.addReference(s, &d)
	c := s.online.Load()
	if c != nil && s.mayPass(c, &d) && !s.mustWait(&d) && s.window.hasFree(packetIDFor(d.seq)) {
		s.backlog.advanceFrom()
		s.sendLocked(c, d, pub)
	} else {
		s.pushDurable(d)
	}
	s.unlockQueued(r, d.qos, false)
}

// addReference assigns d its sequence number in the session's backlog and adds it to r's transaction. s.mu is
// held.
func (r *router) addReference(s *session, d *delivery) {
	if s.server.repair.rollingBack.Load() {
		s.server.repair.runRollbacks() // roll back first: a crash must not restore older deliveries, or d under an earlier sequence number
	}
	s.saveIfOutdated()
	s.saveIfRenumbered()
	st := r.begin()
	st.refs = append(st.refs, s.backlog.assign(d))
	st.deliveries = append(st.deliveries, durableDelivery{s, d.seq})
}

// redirectOrDrop handles a delivery for a session that has ended. It goes to another subscriber of its shared
// subscription, in the caller's commit, or is dropped.
func (s *session) redirectOrDrop(pub *publication, d delivery) {
	if d.group != nil && pub.redispatch(d.group, d, candidates{except: s}) {
		return
	}
	d.group = nil
	s.mu.Lock()
	s.discardArriving(pub, d, DropSessionEnded)
	s.unlockFor(pub.router)
}

// mustWait reports whether a delivery may not be sent yet. Either it or the session must be stored first, or an earlier
// delivery of unknown outcome must be rolled back first, since a crash would restore that one out of order.
// While the store is down, a delivery that need not be stored first does not wait for the rollback. s.mu is
// held.
func (s *session) mustWait(d *delivery) bool {
	b := s.backlog
	if (d.storeFirst || d.seq < b.holdUntilStored) && !b.commitDone(d.seq) || d.qos == 2 && b.outdated.Load() {
		return true
	}
	return b.hasUncertainBefore(d.seq) && (b.commitDone(d.seq) || !s.server.repair.down.Load())
}

// pushDurable queues a delivery that has a sequence number. s.mu is held.
func (s *session) pushDurable(d delivery) {
	s.resetFullWarning()
	s.notify(d, s.hooks().onPublishQueued)
	s.scheduleExpiry(&d)
	s.limitWait(&d)
	hasMemory := s.server.stats.queuedBytes.Load() < maximumQueueMemory && s.memoryRoom() >= d.msg.size()
	if s.backlog.push(d, (s.client != nil || s.groupQueue() != nil) && hasMemory) {
		s.countQueued(1, d)
	} else {
		s.server.stats.spilled.Add(1) // push has already updated backlog.spilled
	}
}

// makeRoom applies the queue policy to a full queue, and reports whether d may be added. s.mu is held; it is
// released briefly if messages must be read from the store in order to drop them.
func (s *session) makeRoom(d *delivery, limits queueLimits) bool {
	fits := func() bool { return limits.allow(s.queued(), s.queuedBytes(), d.msg.size()) }
	if fits() {
		s.backlog.overflow = nil
		return true
	}
	s.expireDurable(fits)
	for !fits() && s.queue.qos0 > 0 {
		s.evictQoS0(s.queue.takeQoS0())
	}
	if limits.policy == DropOldest {
		return s.dropOldestFor(d, limits) && !s.ended
	}
	return (fits() || limits.admitted) && !s.ended
}

// expireDurable drops the expired deliveries in memory and, if that does not make room, the oldest expired
// ones in the store. s.mu is held; it may be released briefly.
func (s *session) expireDurable(fits func() bool) {
	b, now := s.backlog, s.server.clock.Now()
	b.loaded.dropExpired(now, s.dropDurable)
	if b.expires != 0 && b.expires <= now && !fits() && s.loadOldest() {
		b.loaded.dropExpired(now, s.dropDurable)
	}
}

// dropDurable drops a delivery that was taken from the loaded part of the backlog.
func (s *session) dropDurable(d delivery, reason DropReason) {
	if reason != DropExpired && s.returnDeadLetter(d, dispatch.CauseUndeliverable) {
		s.countQueued(-1, d)
		return
	}
	s.discardLocked(d, reason)
	if !s.releaseDropped(&d, reason) {
		s.dequeue(d.seq)
	}
}

// releaseDropped replaces a dropped QoS 2 delivery with a PUBREL if it may have been sent before the restart, and
// reports whether it did. The client could otherwise keep the packet identifier, and discard the next message with
// it as a duplicate. The PUBLISH is not resent, because after a crash the whole queue counts as possibly sent.
func (s *session) releaseDropped(d *delivery, reason DropReason) bool {
	b := s.backlog
	if !b.sentEarlier(d) || s.ended || s.collector != nil || !s.resumeRelease(d.seq) {
		return false
	}
	s.server.stats.restored.Add(1)
	if reason == DropExpired { // the PUBREL need not wait for the commit: if a crash restores the message, it is still expired
		s.releaseStored(d.seq)
	} else {
		s.storeRelease(s.window.find(packetIDFor(d.seq)))
	}
	return true
}

// lockedTx returns the transaction for changes made under the session's lock; unlock commits it. s.mu is
// held.
func (s *session) lockedTx() StoreTx {
	if s.backlog.tx == nil {
		s.backlog.tx = s.server.options.Store.Begin()
	}
	return s.backlog.tx
}

// commitLocked commits the transaction from lockedTx. s.mu is held, so that a session's changes reach the
// store in order.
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

// completeDelivery handles the end of the commit that stored, or failed to store, the delivery with a
// sequence number. It reports whether the session may now have something to send.
func (s *session) completeDelivery(seq uint64, done *commit) (pump bool) {
	s.mu.Lock()
	defer s.unlock()
	b := s.backlog
	removed := b.finishCommit(seq)
	if b.isLeaving(seq) {
		removed = true
		s.server.outcomes.submit(b.leaving[seq])
	}
	switch {
	case done.err != nil:
		s.dropUnstored(seq, done, removed)
	case removed || b.erased:
		s.dequeue(seq)
	default:
		s.reassignCommitted(seq)
	}
	s.eraseIfDrained()
	s.trimOverflow()
	if d := s.window.find(packetIDFor(seq)); d != nil && d.seq == seq && d.qos == 2 {
		s.storeDeferredRelease(d)
	}
	next := b.loaded.peek()
	lineMayHaveWaited := len(s.resend) > 0 || (done.err != nil && s.holdsQoS0()) // otherwise a cursor would pass its SUBACK
	nextMayHaveWaited := next != nil && (next.storeFirst || next.seq < b.holdUntilStored)
	return (s.online.Load() != nil || s.groupQueue() != nil) && (nextMayHaveWaited || b.needsRefill() || lineMayHaveWaited)
}

// confirmSeal records that storeSeal has succeeded.
func (s *session) confirmSeal() {
	s.mu.Lock()
	defer s.unlock()
	s.seal = max(s.seal, sealStored)
}

// dropUnstored handles a delivery whose commit failed. If it is still queued it is dropped, or returned to
// the move that brought it here. If the outcome is unknown, the store may have it, so it is marked for
// rollback. s.mu is held.
func (s *session) dropUnstored(seq uint64, done *commit, removed bool) {
	b, m, unknown := s.backlog, done.move, unknownOutcome(done.err)
	b.holdUntilStored = b.next
	lost := !removed && s.withdrawUnstored(seq, done)
	if done.step != nil {
		s.failDownloadStep(done.step)
	}
	switch {
	case m != nil && lost:
		m.lost = true
		if m.ofOutcomes { // the next attempt counts as a new delivery
			s.server.stats.restored.Add(-1)
		}
		if unknown {
			b.moving.add(seq)
			m.sources = append(m.sources, durableDelivery{s, seq})
		}
	case unknown:
		b.uncertain.add(seq)
		done.uncertain = append(done.uncertain, durableDelivery{s, seq})
	}
}

// withdrawUnstored removes a delivery that could not be stored from the queue, and reports whether it was
// queued. It is counted as dropped, unless the commit was a move. s.mu is held.
func (s *session) withdrawUnstored(seq uint64, done *commit) (found bool) {
	b, moved := s.backlog, done.move != nil
	held, waited := b.pendingShared[seq]
	delete(b.pendingShared, seq)
	if s.window.hasSeq(seq) {
		if !moved && done.isAwaited() { // the publisher will resend it and that copy is routed again, so this one must not be reassigned
			s.window.find(packetIDFor(seq)).group = nil
		}
		return false
	}
	switch {
	case waited:
		s.unspill(&held)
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

// sendPubrels sends the PUBRELs for PUBRECs that have just been stored, or leaves them to startSending if c
// is not online. If the commit failed, storeRepair.rewriteAll retries.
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
			s.server.repair.markDirty()
		case c != nil && s.online.Load() == c:
			d.state = awaitCmp
			s.appendPubrel(c, id, packets.CodeSuccess)
		default:
			d.state, s.pubrelsSentEarly = awaitRel, false
		}
	}
}

// sendDurable sends the oldest delivery in the backlog, and reports whether the caller should try the next.
// s.mu is held.
func (s *session) sendDurable(c *Client) bool {
	b := s.backlog
	if b.needsRefill() && (!s.mustSpill() || s.hasRoom(c)) {
		s.startRefill()
	}
	next := b.loaded.peek()
	if next == nil || !c.hasRoom() {
		return false
	}
	reason, isStale := s.checkStale(next, s.check)
	if reason != DropExpired && s.awaitsAdoption(next) {
		return false
	}
	if isStale {
		s.dropStale(b.loaded.pop(), reason)
		s.resendNext(c) // sends the PUBREL, if releaseDropped added one
		return true
	}
	if c.Ending() || s.mustWait(next) || !s.windowHasRoom(c) || !s.window.hasFree(packetIDFor(next.seq)) { // the delivery check may have called HoldBack
		return false
	}
	d := b.loaded.pop()
	s.countQueued(-1, d)
	return s.sendLocked(c, d, nil)
}

// deleteStored deletes a delivery that is no longer in flight from the store. s.mu is held.
func (s *session) deleteStored(d *delivery) {
	if s.backlog != nil && d.qos > 0 {
		s.dequeue(d.seq)
	}
}

// storeRelease records in the store that PUBREC arrived for d. The PUBREL is sent after that commit. s.mu is
// held.
func (s *session) storeRelease(d *delivery) {
	if d.state == awaitStore {
		return
	}
	if s.backlog.isLeaving(d.seq) { // finishLeaving sends the PUBREL
		d.state = awaitStore
		return
	}
	committed := s.backlog.commitDone(d.seq)
	if committed {
		s.releaseStored(d.seq)
	}
	if c := s.online.Load(); c != nil && s.storeLevel() == StoreLazy { // no durability is required, so do not wait for the commit
		d.state = awaitCmp
		s.appendPubrel(c, d.packetID, packets.CodeSuccess)
		return
	}
	d.state = awaitStore
	if committed {
		s.backlog.pubrels = append(s.backlog.pubrels, d.packetID)
	}
}

// storeDeferredRelease records the PUBREC for a delivery that was acknowledged before its own commit
// finished. storeRelease had to defer this: if the delivery were written after its PUBREC, a restart would
// resend it. s.mu is held.
func (s *session) storeDeferredRelease(d *delivery) {
	switch d.state {
	case awaitStore:
		d.state = awaitAck
		s.storeRelease(d)
	case awaitRel, awaitCmp:
		s.releaseStored(d.seq)
	case unused, unsent, awaitAck:
	}
}
