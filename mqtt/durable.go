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
	if s.over || s.ended {
		s.unlockFor(r)
		s.passOn(pub, d)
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
	if c != nil && s.backlog.idle() && !s.held(&d) && len(s.resend) == 0 && s.hasRoom(c) && s.window.hasFree(identifier(d.place)) {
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
	if s.server.repair.undoing.Load() {
		s.server.undo() // else a crash could bring back what is older than d, or d at a place that it had before
	}
	if s.peer != nil {
		s.storePassThrough()
	}
	st := r.begin()
	st.refs = append(st.refs, s.backlog.assign(d))
	st.deliveries = append(st.deliveries, durableDelivery{s, d.place})
}

// passOn gives a message that comes too late to another member, in the caller's
// commit, or drops it.
func (s *session) passOn(pub *publication, d delivery) {
	if d.group != nil && pub.redispatch(d.group, d, candidates{except: s}) {
		return
	}
	d.group = nil
	s.mu.Lock()
	s.discardUncounted(d, DropSessionEnded)
	s.unlockFor(pub.router)
}

// held reports whether a delivery must not be sent yet: it has to be in the store first,
// or an earlier one, which a crash would bring back behind it, has to be removed there.
// While the store is down, one that need not be stored does not wait for that. s.mu is
// held.
func (s *session) held(d *delivery) bool {
	b := s.backlog
	if (d.storeFirst || d.place < b.holdUntilStored) && !b.settled(d.place) {
		return true
	}
	return b.mayReturn(d.place) && (b.settled(d.place) || !s.server.repair.down.Load())
}

// pushDurable queues a delivery that has its place. s.mu is held.
func (s *session) pushDurable(d delivery) {
	s.endFull()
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
		for !fits() && s.oldestLoaded() {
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
	if b.expires != 0 && b.expires <= now && !fits() && s.oldestLoaded() {
		b.loaded.dropExpired(now, s.dropDurable)
	}
}

// dropDurable drops a delivery that waited in memory.
func (s *session) dropDurable(d delivery, reason DropReason) {
	s.dequeue(d.place)
	s.discardLocked(d, reason)
}

// dequeue removes a delivery from the store, now or when it is there. s.mu is held.
func (s *session) dequeue(place uint64) {
	if s.backlog.leave(place) {
		s.changing().Dequeue(s.backlog.number, place)
	}
}

// changing returns the lock holder's transaction; unlock commits it. s.mu is
// held.
func (s *session) changing() StoreTx {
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
	tx.Commit(s.level(), c.done)
}

// settleDelivery notes the end of the commit that was to store the reference at a place. It
// reports whether the session may have something to send now.
func (s *session) settleDelivery(place uint64, done *commit) (pump bool) {
	s.mu.Lock()
	defer s.unlock()
	b := s.backlog
	gone := b.settle(place)
	switch {
	case done.err != nil:
		s.dropUnstored(place, done, gone)
	case gone || b.erased:
		s.dequeue(place)
	default:
		s.handOverSettled(place)
	}
	s.conclude()
	if d := s.window.find(identifier(place)); d != nil && d.place == place && d.qos == 2 {
		s.storeReleaseSettled(d)
	}
	next := b.loaded.peek()
	return s.online.Load() != nil && (next != nil && (next.storeFirst || next.place < b.holdUntilStored) || b.wantsMore())
}

// dropUnstored drops a delivery whose commit has failed, if it was not sent and has not left, or
// leaves it to the move that brought it. If the outcome is unknown, the store may still have it.
// s.mu is held.
func (s *session) dropUnstored(place uint64, done *commit, gone bool) {
	b, m, unknown := s.backlog, done.move, unknownOutcome(done.err)
	b.holdUntilStored = b.next
	lost := !gone && s.withdraw(place, done)
	switch {
	case m != nil && lost:
		m.lost = true
		if unknown {
			b.moving.add(place)
			m.had = append(m.had, durableDelivery{s, place})
		}
	case unknown:
		b.uncertain.add(place)
		done.uncertain = append(done.uncertain, durableDelivery{s, place})
	}
}

// withdraw takes a delivery that could not be stored out of what waits, and reports
// whether it was there. It is dropped, unless the commit was to move it. s.mu is held.
func (s *session) withdraw(place uint64, done *commit) (found bool) {
	b, moved := s.backlog, done.move != nil
	_, waited := b.undecidedShared[place]
	delete(b.undecidedShared, place)
	if s.inFlight(place) {
		if !moved && done.isAwaited() { // its publisher sends it again, and that copy is routed anew: this one must go to nobody else
			s.window.find(identifier(place)).group = nil
		}
		return false
	}
	switch {
	case waited:
		s.unspill()
	case place < b.from:
		b.loaded.dropWhere(func(d *delivery) bool { return d.place == place }, func(d delivery) {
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
			s.server.storeMissed()
		case c != nil && s.online.Load() == c:
			d.state = awaitCmp
			s.appendPubrel(c, id, packets.CodeSuccess)
		default:
			d.state, s.releases = awaitRel, false
		}
	}
}

// sendDurable sends the oldest delivery of the backlog, and reports whether it is
// worth trying the next. s.mu is held.
func (s *session) sendDurable(c *Client) bool {
	b := s.backlog
	if b.wantsMore() && (!s.server.queuesFillMemory() || s.hasRoom(c)) {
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
	if c.Ending() || s.held(next) || !s.windowHasRoom(c) || !s.window.hasFree(identifier(next.place)) { // the check may have held it back
		return false
	}
	d := b.loaded.pop()
	s.countQueued(-1, d)
	return s.sendLocked(c, d, nil)
}

// forget removes a delivery that is not in flight any more from the store. s.mu is held.
func (s *session) forget(d *delivery) {
	if s.peer != nil && s.ackPassThrough(d.place) {
		return
	}
	if s.backlog != nil && d.qos > 0 {
		s.dequeue(d.place)
	}
}

// storeRelease stores the PUBREC for d; PUBREL follows. s.mu is held.
func (s *session) storeRelease(d *delivery) {
	if d.state == awaitStore {
		return
	}
	settled := s.backlog.settled(d.place)
	if settled {
		s.changing().Release(s.backlog.number, d.place, s.backlog.total)
	}
	if c := s.online.Load(); c != nil && s.level() == StoreLazy { // nobody waits
		d.state = awaitCmp
		s.appendPubrel(c, d.packetID, packets.CodeSuccess)
		return
	}
	d.state = awaitStore
	if settled {
		s.backlog.pubrels = append(s.backlog.pubrels, d.packetID)
	}
}

// storeReleaseSettled does what storeRelease put off for a message that was sent
// before it was stored: stored after its PUBREC it would be sent again. s.mu is held.
func (s *session) storeReleaseSettled(d *delivery) {
	switch d.state {
	case awaitStore:
		d.state = awaitAck
		s.storeRelease(d)
	case awaitRel, awaitCmp:
		s.changing().Release(s.backlog.number, d.place, s.backlog.total)
	case unused, unsent, awaitAck:
	}
}
