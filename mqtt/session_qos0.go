package mqtt

// A QoS 0 message goes straight to the outbound buffer. If that is full, it joins the queue, so that a burst costs a healthy
// subscriber nothing.
//
// There it only borrows room. No limit counts a client's queued QoS 0 messages against one of QoS 1 or 2: the session's own
// limits evict them first, and the memory budget, the limit for all queues and the tenant's quota leave them out. In return,
// they get only what is left of the budget, and lose it when that is needed.

// queueQoS0 passes a QoS 0 publication to a session's line.
func (pub *publication) queueQoS0(rc *receiver, retain bool) {
	rc.session.deliver(pub, delivery{msg: pub.asMessage(), subscriptionIDs: rc.subscriptionIDs, retain: retain, receivedAt: pub.router.now})
}

// overflowQoS0 handles a QoS 0 publication for which the outbound buffer has no room.
func (pub *publication) overflowQoS0(rc *receiver, retain bool) {
	if rc.session.belongsToClient() {
		pub.queueQoS0(rc, retain)
	} else {
		pub.dropFor(rc.session, DropSlowConnection)
	}
}

// hasRoomFor is hasRoom for a delivery. The memory budget limits QoS 0 here, and QoS 1 and 2 in the window.
func (c *Client) hasRoomFor(d *delivery) bool {
	if d.qos > 0 || c.isExempt(0) {
		return c.hasRoom()
	}
	mb := &c.server.memory
	return c.hasRoomWithin(min(mb.maximumPending()/2, mb.pendingLimit()))
}

// borrows reports whether d only borrows its room in the queue.
func (s *session) borrows(d *delivery) bool { return d.qos == 0 && s.belongsToClient() }

// borrowedBytes returns the size of the deliveries that only borrow their room. s.mu is held.
func (s *session) borrowedBytes() int64 {
	if !s.belongsToClient() {
		return 0
	}
	return s.queue.qos0Bytes
}

// ownedBytes returns the size of the other deliveries in the in-memory queue. s.mu is held.
func (s *session) ownedBytes() int64 { return s.queue.bytes - s.borrowedBytes() }

// countsQoS0 reports whether the operator wants QoS 0 messages queued, which makes the limits that sessions share count them.
func (s *Server) countsQoS0() bool { return s.current.Load().Capabilities.QueueQoS0Messages }

// bytesOutsideQuota returns the queued bytes that the tenant's quota does not count. s.mu is held.
func (s *session) bytesOutsideQuota() int64 {
	if s.queue.qos0 == 0 || s.server.countsQoS0() {
		return 0
	}
	return s.borrowedBytes()
}

// queuedWithinQuota returns the number of queued messages, without those of bytesOutsideQuota. s.mu is held.
func (s *session) queuedWithinQuota() int {
	if s.bytesOutsideQuota() > 0 {
		return s.queued() - s.queue.qos0
	}
	return s.queued()
}

// withRoomToBorrow lowers the limits for a delivery that borrows its room. A connected session gets at most half of what is
// left of the budget, so that a stopped subscriber leaves some to the others. s.mu is held.
func (s *session) withRoomToBorrow(limits queueLimits) queueLimits {
	mb := &s.server.memory
	room := mb.limit() - s.server.stats.held.Load() - mb.borrowedBytes.Load()
	if s.client != nil {
		room = max(room-s.borrowedBytes(), guaranteedBytes-s.queue.bytes)
	}
	if t := s.tenant(); t != nil {
		room = min(room, t.queueRoom()-s.bytesOutsideQuota())
	}
	limits.bytes = min(limits.bytes, s.queuedBytes()+max(0, room))
	return limits
}

// evictQoS0 disposes of a QoS 0 delivery for which the queue has no room. It is sent ahead of its turn if possible. s.mu
// is held, and the caller flushes.
func (s *session) evictQoS0(d delivery) {
	if d.queued() {
		s.countQueued(-1, d)
	}
	switch c := s.online.Load(); {
	case c != nil && c.hasRoomWithin(s.server.memory.pendingLimit()):
		s.cursors.releaseReplaced()
		s.sendLocked(c, d, nil)
	case c != nil && s.belongsToClient():
		s.discardUncounted(d, DropSlowConnection)
	default:
		s.discardUncounted(d, DropQueueFull)
	}
}

// reclaimBorrowed evicts QoS 0 messages until they fit into free bytes. All sessions lose the same proportion.
func (mb *memoryBudget) reclaimBorrowed(free int64) {
	borrowed := mb.borrowedBytes.Load()
	if borrowed <= max(free, guaranteedBytes) {
		return
	}
	share := float64(max(0, free)) / float64(borrowed)
	mb.server.registry.each(func(s *session) bool {
		if s.qos0Waits.Load() {
			s.keepBorrowed(share)
		}
		return true
	})
}
