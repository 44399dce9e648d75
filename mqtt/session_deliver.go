package mqtt

// delivery is one message on its way to one session: first in its queue, then
// in its window.
type delivery struct {
	msg             *Message
	subscriptionIDs []uint32    // Subscription Identifiers; shared, not changed
	group           *shareGroup // the shared subscription it arrived through, or nil
	seq             uint64      // sequence number in the backlog, or else the order of queuing or sending within the session
	receivedAt      instant     // see arrivalTime
	packetID        uint16
	qos             byte // granted
	retain          bool // RETAIN flag to send
	fromRetained    bool // it is a retained message sent for a new subscription
	storeFirst      bool // it must be stored before it is sent
	resends         uint8
	state           inflightState
}

// arrivalTime returns when the message arrived at the server, or 0 if that is unknown. While the delivery is
// queued, receivedAt holds the bitwise complement, which marks it as queued and counted. If RetryInterval is
// set, receivedAt becomes the send time once the delivery is sent.
func (d *delivery) arrivalTime() instant {
	if d.queued() {
		return ^d.receivedAt
	}
	return d.receivedAt
}

func (d *delivery) queued() bool { return d.receivedAt < 0 }

// deliver accepts a message for the session. It is sent at once if the window and the connection have room
// and nothing is queued ahead of it; otherwise it is queued. The caller's router flushes the connection.
func (s *session) deliver(pub *publication, d delivery) {
	if s.backlog != nil && d.qos > 0 {
		s.deliverDurable(pub, d)
		return
	}
	s.mu.Lock()
	if s.ending || s.ended {
		s.discardUncounted(d, DropSessionEnded)
		s.unlockFor(pub.router)
		return
	}
	if s.isSealed() && s.dropIfSealed(pub, &d) {
		s.unlockFor(pub.router)
		return
	}
	if s.deferral().len() > 0 && d.qos > 0 && !s.makeRoomAmongDeferred(d.msg.size(), s.limitsFor(&d, pub)) {
		s.discardUncounted(d, DropQueueFull)
		s.unlockFor(pub.router)
		return
	}
	c := s.online.Load()
	if c != nil && s.mayPass(c, &d) {
		s.sendLocked(c, d, pub)
		s.unlockFor(pub.router)
		return
	}
	if pub.dup {
		d.state = unsent // see Server.PurgeQueue
	}
	limits := s.limitsFor(&d, pub)
	full := s.enqueueLocked(d, limits)
	if pub.isMove {
		s.sealIfOverfull(&d, limits)
	}
	s.unlockQueued(pub.router, d.qos, full)
}

// unlockQueued is unlockFor after a delivery has joined the line or, if full is set, has found no room there.
func (s *session) unlockQueued(r *router, qos byte, full bool) {
	c, victim := s.online.Load(), s.client
	mayHaveSent := c != nil && (qos == 0 || s.qos0Waits.Load())
	if mayHaveSent {
		s.giveWay(c)
	}
	s.unlockFor(r)
	switch {
	case mayHaveSent && r != nil:
		r.flushIfLarge(c)
	case mayHaveSent:
		c.flush()
	}
	if full {
		victim.overflowed()
	}
}

// A session that ends with its connection never resends, since no later connection can resume it. So a
// message that it sends at once needs no copy, only a slot in the window until it is acknowledged.

// zeroCopyPlaceholder represents such a message in the window. Hooks never see it.
var zeroCopyPlaceholder = &Message{}

// sendZeroCopy sends a QoS 1 or 2 publication without copying it, if it will never be resent. It returns
// false if the publication must be delivered as a Message.
func (s *session) sendZeroCopy(pub *publication, rc *receiver, qos byte, retain bool) (ok bool) {
	if s.backlog != nil || s.server.current.Load().RetryInterval != 0 {
		return false
	}
	s.mu.Lock()
	c := s.online.Load()
	ok = c != nil && !c.hooks().wantsMessages() && !s.durable() && !s.ending && !s.ended && !s.isSealed() && !s.runningCallbacks && len(s.callbacks) == 0 &&
		s.lineIsEmpty() && s.hasRoom(c) && s.transmitZeroCopy(c, pub, rc, qos, retain)
	s.unlock()
	return ok
}

// transmitZeroCopy adds the placeholder to the window and encodes the PUBLISH. The connection has room. s.mu
// is held.
func (s *session) transmitZeroCopy(c *Client, pub *publication, rc *receiver, qos byte, retain bool) bool {
	var out *outgoing
	if !pub.isPlainFor(c, rc.subscriptionIDs) {
		whole := pub.outgoing(rc.subscriptionIDs, retain, s.server.clock)
		if out, whole.qos = &whole, qos; c.ns != nil && !c.ns.localize(out) || c.refusesSize(out) {
			return false
		}
	}
	slot := s.window.add(delivery{msg: zeroCopyPlaceholder, subscriptionIDs: rc.subscriptionIDs, qos: qos, retain: retain, state: awaitAck, receivedAt: pub.router.now})
	if slot == nil {
		return false
	}
	s.beginFlight(slot.msg)
	if out == nil {
		pub.sendPlain(c, slot)
	} else {
		out.packetID, out.sample = slot.packetID, slot.sample()
		c.appendPublish(out, pub)
	}
	return true
}

// wantsMessages reports whether any hook may need a message's content while or after it is sent.
func (h *hookSet) wantsMessages() bool {
	return h.wantsSent() || h.onQosPublish != nil || h.onQosComplete != nil || h.onQosDropped != nil || h.onPublishDropped != nil
}

// enqueueLocked queues d within the limits, and reports whether it was dropped because the queue is full.
func (s *session) enqueueLocked(d delivery, limits queueLimits) (full bool) {
	if d.qos > 0 && s.client != nil && s.window.used == packetIDCount {
		s.notify(d, s.hooks().onPacketIDExhausted)
	}
	if s.backlog == nil || d.qos == 0 { // for the cursor of Server.QueuedMessages
		s.window.seq++
		d.seq = s.window.seq
	}
	ok := s.queue.push(d, s.memoryQueueLimits(limits), s.server.clock.Now(), func(gone delivery, reason DropReason) {
		switch {
		case reason == DropQueueFull && gone.qos == 0:
			s.evictQoS0(gone)
		case gone.queued():
			s.discardLocked(gone, reason)
		default:
			if full = true; s.sealsAt(&gone, limits) {
				s.markSealed()
			}
			s.discardUncounted(gone, reason)
		}
	})
	if ok && s.backlog != nil {
		s.placeQoS0(&d)
	}
	if ok {
		s.resetFullWarning()
		s.countQueued(1, d)
		s.scheduleExpiry(&d)
		s.limitWait(&d)
		s.notify(d, s.hooks().onPublishQueued)
	}
	return full
}

// keepBorrowed evicts the oldest QoS 0 messages beyond a share of their size, or beyond guaranteedBytes if that is more.
func (s *session) keepBorrowed(share float64) {
	s.mu.Lock()
	for keep := max(int64(share*float64(s.borrowedBytes())), guaranteedBytes); s.borrowedBytes() > keep; {
		s.evictQoS0(s.queue.takeQoS0())
	}
	s.unlock()
	s.sendWaiting()
}
