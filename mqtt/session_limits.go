package mqtt

import (
	"github.com/linnetmq/linnet/packets"
)

// limits returns the limits for one more message. A message that moves leaves
// another session's queue, so the total does not grow.
func (s *session) limits(moves bool) queueLimits {
	limits := s.ownLimits()
	if s.dedup != nil {
		limits = s.dedup.Extra.raise(limits)
	}
	if moves || s.peer != nil && s.backlog != nil {
		return limits
	}
	if s.server.memoryExhausted.Load() {
		limits.bytes = min(limits.bytes, s.queuedBytes())
	}
	if s.server.queuesFull() {
		limits.messages = min(limits.messages, max(1, s.queued()))
	}
	return limits
}

// limitsFor are the limits for d, a delivery of pub.
func (s *session) limitsFor(d *delivery, pub *publication) queueLimits {
	limits := s.limits(pub.isMove)
	limits.admitted = pub.admitted && d.qos > 0 && limits.policy == RejectPublish // too late to refuse it
	if pub.arrived && s.backlog == nil && s.server.memoryExhausted.Load() {       // another member may have much more
		limits.admitted = false
	}
	return limits
}

// ownLimits are the limits of the session, whatever others hold.
func (s *session) ownLimits() queueLimits {
	c := &s.server.options.Capabilities
	if s.peer != nil {
		return *s.peer.members.limits.Load()
	}
	if s.collector != nil {
		if o := s.collector.options.Load(); o != nil {
			return queueLimits{messages: o.MaximumMessages, bytes: o.MaximumBytes, policy: o.QueuePolicy}
		}
	}
	if s.durable() {
		return queueLimits{messages: c.MaximumDurableQueueMessages, bytes: c.MaximumDurableQueueBytes, policy: c.QueuePolicy}
	}
	return queueLimits{messages: c.MaximumQueueMessages, bytes: c.MaximumQueueBytes, policy: c.QueuePolicy}
}

// memoryQueueLimits is what limits leave to the queue alone, which shares them with the
// backlog. s.mu is held.
func (s *session) memoryQueueLimits(limits queueLimits) queueLimits {
	if b := s.backlog; b != nil {
		limits.messages -= b.len()
		limits.bytes -= b.bytes()
	}
	return limits
}

// full reports whether a message of QoS 1 or 2 does not fit, after expired ones were
// dropped. A queue that cannot be read is not full: the delivery will say why.
func (s *session) full(size int64, moves bool) bool {
	s.mu.Lock()
	defer s.unlock()
	if s.openQueueLocked() != nil {
		return false
	}
	limits := s.limits(moves)
	fits := func() bool { return limits.allow(s.queued()-s.queue.qos0, s.queuedBytes(), size) }
	if fits() {
		return false
	}
	if s.backlog != nil {
		s.expireDurable(fits)
	} else {
		s.queue.dropExpired(s.server.clock.now(), s.discardLocked)
	}
	return !fits()
}

// refuses is like full, for a publisher that is refused because of it.
func (s *session) refuses(size int64) bool {
	if !s.full(size, false) {
		return false
	}
	s.mu.Lock()
	defer s.unlock()
	s.warnFull()
	return true
}

// queued counts the messages that wait. s.mu is held.
func (s *session) queued() int {
	if s.backlog != nil {
		return s.queue.len + s.backlog.len()
	}
	return s.queue.len
}

// queuedBytes is the size of the messages that wait. s.mu is held.
func (s *session) queuedBytes() int64 {
	if s.backlog != nil {
		return s.queue.bytes + s.backlog.bytes()
	}
	return s.queue.bytes
}

// hasQueued reports whether messages wait. s.mu is held.
func (s *session) hasQueued() bool {
	return s.queue.len > 0 || s.backlog != nil && !s.backlog.idle()
}

// hasRoom reports whether a QoS 1 or 2 message may be sent on c now: its Receive
// Maximum and its outbound queue allow it [MQTT-3.3.4-9].
func (s *session) hasRoom(c *Client) bool { return s.windowHasRoom(c) && c.hasRoom() }

const (
	// inflightOfAnySize is how many messages may be in flight regardless of their size,
	// unless they can stay in the store.
	inflightOfAnySize = 1024
	// maximumInflightBytes is how much is in flight to a session whose queue is in the store.
	maximumInflightBytes = 4 << 20
)

// windowHasRoom reports whether the window has a free slot. One slot is always allowed,
// so that acknowledgements keep things moving, and no more while the memory budget is
// exhausted. Beyond a count that a client may always have, the total size in flight is
// limited to what may be pending for its connection.
func (s *session) windowHasRoom(c *Client) bool {
	n := s.outstanding
	switch {
	case s.dedup.hasFlows() || s.peer != nil && s.peer.paused:
		return false
	case n == 0:
		return true
	case n >= int(c.receiveMaximum) || s.server.memoryExhausted.Load():
		return false
	case s.backlog != nil && s.inflightBytes >= minimumLoadedBytes &&
		(s.inflightBytes >= maximumInflightBytes || s.server.queuesFillMemory()):
		return false
	case n < inflightOfAnySize:
		return true
	}
	return s.inflightBytes < int64(s.server.options.Capabilities.MaximumClientWritesPending)
}

// hasRoom reports whether the connection's outbound queue takes more of what can
// wait; the other half of it is for QoS 0 messages, which cannot. If not, the
// connection resumes its session when it has drained.
func (c *Client) hasRoom() bool {
	return c.hasRoomWithin(int(c.server.options.Capabilities.MaximumClientWritesPending) / 2)
}

// hasRoomWithin is hasRoom with another limit in bytes. A connection that is
// ending has no room: queued messages are kept for the next one.
func (c *Client) hasRoomWithin(limit int) bool {
	o := &c.out
	if c.Ending() {
		return false
	}
	if int(o.pendingHint.Load()) <= limit {
		return true
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.pending <= limit || o.closed {
		return true
	}
	o.starved = true
	return false
}

// overflowed ends the connection of a session whose queue is full, where the
// policy says so; c is nil if it has none. A collector has a policy of its own, without
// that. No lock is held.
func (c *Client) overflowed() {
	if c != nil && !c.isCollector && !c.isLink() && c.server.options.Capabilities.QueuePolicy == DisconnectSlow {
		c.stop(protocolErrorf(packets.ErrQuotaExceeded, "the queue of this session is full"))
	}
}

// warnFull logs that the queue is full, once until it has drained to half. s.mu is held.
func (s *session) warnFull() {
	if s.warnedFull || !s.server.limitedWarnings.allows() {
		return
	}
	s.warnedFull = true
	if s.peer != nil {
		s.server.log.Warn("the queue for a member is filling up: messages for it are dropped or refused, first those that it had no filter for",
			"key", "members.queue", "member", s.peer.name, "messages", s.queued(), "bytes", s.queuedBytes())
		return
	}
	key, limit := s.limitReached()
	if s.collector != nil {
		s.server.log.Warn("the queue of a bridge is full: messages for it are dropped or refused, as its queue.policy says",
			"client_id", s.clientID, "key", key, "limit", limit)
		return
	}
	s.server.log.Warn("the queue of a session is full: messages for it are dropped or refused, as queues.policy says",
		"client_id", s.clientID, "key", key, "limit", limit)
}

// resetFullWarning notes that a message found room; a queue that is half empty is not full any
// more. s.mu is held.
func (s *session) resetFullWarning() {
	if !s.warnedFull {
		return
	}
	limits := s.ownLimits()
	if s.peer != nil { // it begins to drop at half
		limits.messages, limits.bytes = limits.messages/2, limits.bytes/2
	}
	s.warnedFull = s.queued() > limits.messages/2 || s.queuedBytes() > limits.bytes/2
}

// limitReached returns the limit that the queue has reached, and the key that sets it in the
// configuration of linnet. s.mu is held.
func (s *session) limitReached() (key string, limit int64) {
	limits, kind := s.ownLimits(), "queues."
	switch {
	case s.collector != nil:
		kind = "queue." // of the bridge
	case s.durable():
		kind = "queues.durable_"
	}
	messages, bytes := float64(s.queued())/float64(limits.messages), float64(s.queuedBytes())/float64(limits.bytes)
	switch {
	case max(messages, bytes) < 1 && s.server.atMaximumQueued():
		return "queues.total_maximum_messages", s.server.options.Capabilities.MaximumQueuedMessages
	case max(messages, bytes) < 1 && s.server.memoryExhausted.Load():
		return "limits.memory_budget", s.server.options.MemoryBudget
	case messages >= bytes:
		return kind + "maximum_messages", int64(limits.messages)
	}
	return kind + "maximum_bytes", limits.bytes
}

// Levels of how much waits for a session, for readers without its lock.
const (
	levelEmpty = uint32(iota)
	levelSome
	levelBusy // so much that others should take new messages
)

// updateQueueLevel updates that level; for an offline session what was in flight counts, too.
// s.mu is held.
func (s *session) updateQueueLevel() {
	level := levelEmpty
	if n := s.queued(); n > 0 {
		level = levelSome
		if much := &s.server.busyThreshold; n >= much.messages || s.queuedBytes() >= much.bytes {
			level = levelBusy
		}
	} else if s.client == nil && s.window.used > 0 {
		level = levelSome
	}
	if s.peer != nil && (level != levelEmpty || s.queueLevel.Load() != level) {
		s.peer.queueLen.Store(int64(s.queued()))
	}
	if s.queueLevel.Load() != level {
		s.queueLevel.Store(level)
	}
}

// busyThreshold returns the queue length and size at which a session counts as busy: as much as
// memory holds of a queue, and little enough for any queue to have room left.
func (c *Capabilities) busyThreshold() queueLimits {
	return queueLimits{
		messages: min(maximumLoaded, c.MaximumQueueMessages, c.MaximumDurableQueueMessages),
		bytes:    min(maximumLoadedBytes, c.MaximumQueueBytes/2, c.MaximumDurableQueueBytes/2),
	}
}
