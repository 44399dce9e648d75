package mqtt

import (
	"cmp"

	"github.com/linnetmq/linnet/packets"
)

// limits returns the limits for adding a message, except for a tenant's quota. If moves is set, the message comes
// from another session's queue, so the server-wide limits do not apply.
func (s *session) limits(moves bool) queueLimits {
	if q := s.groupQueue(); q != nil {
		return q.limits(moves)
	}
	return s.adjustLimits(s.addWithheld(s.ownLimits()), moves)
}

// adjustLimits applies what does not depend on the session's connection.
func (s *session) adjustLimits(limits queueLimits, moves bool) queueLimits {
	if moves {
		return limits
	}
	if s.backlog == nil {
		limits = s.withPolicyOf(limits, s.withMemoryRoom(limits).bytes, s.server.hasChosenBudget())
	}
	if s.server.current.Load().Capabilities.MaximumQueuedMessages > 0 && (s.server.memory.queuesFull() || s.tenant().exceedsQueueShare()) {
		limits.messages = min(limits.messages, max(1, s.queued()))
	}
	return limits
}

// withTenantQuota applies the quota of the session's tenant, if it has one. A move is always within it.
func (s *session) withTenantQuota(limits queueLimits, withinQuota bool) queueLimits {
	if t := s.tenant(); t != nil && !withinQuota {
		return s.withPolicyOf(limits, s.queuedBytes()+max(0, t.queueRoom()), true)
	}
	return limits
}

// withPolicyOf lowers the size limit to bytes. If that is the lower one, it also decides what DefaultQueuePolicy
// means for a client's session, by whether the operator has chosen it.
func (s *session) withPolicyOf(limits queueLimits, bytes int64, isChosen bool) queueLimits {
	if bytes >= limits.bytes {
		return limits
	}
	if limits.bytes = bytes; s.belongsToClient() {
		limits.policy = s.server.current.Load().Capabilities.policyAt(isChosen)
	}
	return limits
}

// policyAt returns the policy of a client's session at a size limit. It is DefaultQueuePolicy only if the session
// ends there; see session_full.go.
func (c *Capabilities) policyAt(isChosen bool) QueuePolicy {
	if isChosen {
		return cmp.Or(c.QueuePolicy, DropNewest)
	}
	return c.QueuePolicy
}

// hasChosenBudget reports whether the operator has set the memory budget.
func (s *Server) hasChosenBudget() bool { return s.current.Load().MemoryBudget > 0 }

// limitsFor returns the limits for d, a delivery of pub. It also marks a publisher that must be throttled.
func (s *session) limitsFor(d *delivery, pub *publication) queueLimits {
	if pub.unlimited {
		return noLimits
	}
	limits := s.limits(pub.isMove)
	if s.backlog != nil && d.qos == 0 && !pub.isMove {
		limits = s.withMemoryRoom(s.withoutStoreSpace(limits))
	}
	if s.borrows(d) && !pub.isMove {
		limits = s.withRoomToBorrow(limits)
	}
	if !pub.withinQuota || d.qos == 0 { // an accepted message reaches all queues, even if the first ones use up the quota
		limits = s.withTenantQuota(limits, pub.isMove)
	}
	limits.admitted = pub.admitted && d.qos > 0 && limits.policy == RejectPublish // too late to reject it
	limits.admitted = limits.admitted || pub.isMove && s.sealsAt(d, limits)       // see sealIfOverfull
	if s.sealsAtBudget(d, limits) && s.server.memory.large.endLargerThan(s) {
		limits.admitted = true
	}
	if s.collector != nil && !pub.isMove {
		limits = s.declaredLimits(d, pub, limits)
	}
	if pub.router != nil && !pub.isMove {
		pub.router.fedBacklog = pub.router.fedBacklog || s.needsSlowerPublisher(d, limits)
		s.requestDrain(pub.router, d)
	}
	return limits
}

// ownLimits returns the session's configured limits, ignoring server-wide ones.
func (s *session) ownLimits() queueLimits {
	c := &s.server.current.Load().Capabilities
	if s.collector != nil {
		if limits, ok := s.collectorLimits(); ok {
			return limits
		}
	}
	messages, bytes := s.configuredLimits(c)
	limits := queueLimits{messages: cmp.Or(messages, noMessageLimit), bytes: bytes, policy: c.policyAt(bytes > 0)}
	switch {
	case bytes > 0:
	case s.backlog != nil || s.durable():
		limits.bytes = s.server.queueSpace().limit()
	default:
		limits.bytes = c.GuaranteedQueueBytes
	}
	return limits
}

// configuredLimits returns the limits that the operator has set for a client's session; 0 means none.
func (s *session) configuredLimits(c *Capabilities) (messages int, bytes int64) {
	if s.durable() || s.backlog != nil && s.server.keepsConnections() { // a stored clean session must last through a pause
		return c.MaximumDurableQueueMessages, c.MaximumDurableQueueBytes
	}
	return c.MaximumQueueMessages, c.MaximumQueueBytes
}

// withoutStoreSpace lowers the limits for a QoS 0 message to a stored session. It stays in memory, so the space in the
// store is no measure for it. s.mu is held.
func (s *session) withoutStoreSpace(limits queueLimits) queueLimits {
	c := &s.server.current.Load().Capabilities
	if _, bytes := s.configuredLimits(c); bytes == 0 && s.belongsToClient() {
		limits.bytes = min(limits.bytes, s.backlog.bytes()+c.GuaranteedQueueBytes)
	}
	return limits
}

// reportedLimits returns the limits for SessionInfo. s.mu is held.
func (s *session) reportedLimits() queueLimits {
	return s.withTenantQuota(s.adjustLimits(s.ownLimits(), false), false)
}

// queueUsage returns SessionInfo.QueueUsage. s.mu is held.
func (s *session) queueUsage() float64 {
	switch {
	case s.isSealed():
		return 1
	case s.queued() == 0:
		return 0
	}
	limits, bytes := s.reportedLimits(), s.queuedBytes()-s.bytesOutsideQuota() // a burst of QoS 0 gives way to any other message
	return min(1, max(float64(s.queuedWithinQuota())/float64(max(1, limits.messages)), float64(bytes)/float64(max(1, limits.bytes))))
}

// hasDefaultLimit reports whether the operator has set neither a number of messages nor a size for the queue.
func (s *session) hasDefaultLimit() bool {
	if s.collector != nil {
		o := s.collector.options.Load()
		return o != nil && o.MaximumBytes == 0 && (o.MaximumMessages == 0 || o.MaximumMessages >= noMessageLimit)
	}
	messages, bytes := s.configuredLimits(&s.server.current.Load().Capabilities)
	return bytes == 0 && (messages == 0 || messages >= noMessageLimit)
}

// memoryQueueLimits returns the part of limits that the backlog leaves to the in-memory queue. s.mu is held.
func (s *session) memoryQueueLimits(limits queueLimits) queueLimits {
	if b := s.backlog; b != nil {
		limits.messages -= b.len()
		limits.bytes -= b.bytes()
	}
	if d := s.deferral(); d != nil {
		limits.messages -= d.len()
		limits.bytes -= d.size()
	}
	return limits
}

// full reports whether a QoS 1 or 2 message does not fit, even after dropping expired ones. A queue that
// cannot be opened is not full: delivering to it reports that error.
func (s *session) full(size int64, moves bool) bool { return s.fullFor(size, moves, moves) }

// fullFor is like full. If withinQuota is set, the tenant's quota does not apply.
func (s *session) fullFor(size int64, moves, withinQuota bool) bool {
	s.mu.Lock()
	defer s.unlock()
	if s.openQueueLocked() != nil {
		return false
	}
	if s.isSealed() {
		return true
	}
	limits := s.withTenantQuota(s.limits(moves), withinQuota)
	fits := func() bool { return limits.allow(s.queued()-s.queue.qos0, s.queuedBytes()-s.borrowedBytes(), size) }
	if fits() {
		return false
	}
	s.expireQueued(fits)
	return !fits()
}

// expireQueued drops expired messages; see expireDurable. s.mu is held; it may be released briefly.
func (s *session) expireQueued(fits func() bool) {
	if s.backlog != nil {
		s.expireDurable(fits)
	} else {
		s.queue.dropExpired(s.server.clock.Now(), s.discardLocked)
	}
}

// refuses is like fullFor, and also logs the warning, since the publisher will be rejected.
func (s *session) refuses(size int64, withinQuota bool) bool {
	if !s.fullFor(size, false, withinQuota) {
		return false
	}
	s.mu.Lock()
	defer s.unlock()
	s.warnFull()
	return true
}

// isDrained reports whether nothing is queued or in flight.
func (s *session) isDrained() bool {
	s.mu.Lock()
	defer s.unlock()
	return s.openQueueLocked() == nil && s.queued() == 0 && s.window.used == 0 // a stored queue looks empty until it is open
}

// sealIfHoldsMore seals a clean session whose backlog exceeds some bytes, and updates its entry in largeBacklogs.
func (s *session) sealIfHoldsMore(bytes int64) {
	s.mu.Lock()
	defer s.unlock()
	held := s.heldBytes()
	if s.endsAtBudget() && held > bytes {
		s.markSealed()
	}
	s.server.memory.large.update(s, held)
}

// queued returns the number of queued messages. s.mu is held.
func (s *session) queued() int {
	if s.backlog != nil {
		return s.queue.len + s.backlog.len() + s.deferral().len()
	}
	return s.queue.len + s.deferral().len()
}

// queuedBytes returns the size of the queued messages. s.mu is held.
func (s *session) queuedBytes() int64 {
	if s.backlog != nil {
		return s.queue.bytes + s.backlog.bytes() + s.deferral().size()
	}
	return s.queue.bytes + s.deferral().size()
}

// hasQueued reports whether any message is queued. s.mu is held.
func (s *session) hasQueued() bool {
	return s.queue.len > 0 || s.backlog != nil && !s.backlog.idle()
}

// hasRoom reports whether a QoS 1 or 2 message may be sent on c now: its Receive
// Maximum and its outbound queue allow it [MQTT-3.3.4-9].
func (s *session) hasRoom(c *Client) bool { return s.windowHasRoom(c) && c.hasRoom() }

const (
	// inflightOfAnySize is how many messages may be in flight regardless of their size, for a session without
	// a backlog.
	inflightOfAnySize = 1024
	// maximumInflightBytes limits the bytes in flight for a session with a backlog.
	maximumInflightBytes = 4 << 20
)

// windowHasRoom reports whether another message may be in flight. One is always allowed, so that the session
// makes progress, even if the memory budget is exhausted. Beyond inflightOfAnySize messages, their
// total size is limited to MaximumClientWritesPending.
func (s *session) windowHasRoom(c *Client) bool {
	n := s.outstanding
	switch {
	case s.awaitsEarlierAcks(), s.deferral().stopsSending():
		return false
	case n == 0:
		return true
	case n >= int(c.receiveMaximum):
		return false
	case s.windowLacksMemory(c):
		return false
	case s.tenancy != nil && s.tenancy.tenant.queueRoom() < 0:
		return false
	case c.adaptiveWindow && n >= s.adaptiveSize():
		s.beginRound(c)
		return false
	case s.backlog != nil && s.inflightBytes >= minimumLoadedBytes &&
		(s.inflightBytes >= maximumInflightBytes || s.server.memory.mustSpill()):
		return false
	case n < inflightOfAnySize:
		return true
	}
	return s.inflightBytes < int64(s.server.current.Load().Capabilities.MaximumClientWritesPending)
}

// hasRoom reports whether the outbound buffer is at most half full, and so accepts messages that could stay
// queued. The other half is reserved for QoS 0 messages, which pass the queue. If it returns false, the session is
// resumed when the buffer has drained.
func (c *Client) hasRoom() bool {
	return c.hasRoomWithin(int(c.server.current.Load().Capabilities.MaximumClientWritesPending) / 2)
}

// hasRoomWithin is hasRoom with an explicit limit in bytes. A closing connection has no room, so that queued
// messages are kept for the next one.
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

// overflowed disconnects a client whose queue is full, if the policy is DisconnectSlow; c may be nil.
// Collectors have their own policies. The caller must hold no lock.
func (c *Client) overflowed() {
	if c != nil && !c.isCollector && c.server.current.Load().Capabilities.QueuePolicy == DisconnectSlow {
		c.stop(protocolErrorf(packets.ErrQuotaExceeded, "the session's queue is full"))
	}
}

// warnFull logs that the queue is full, and not again until it has drained to half. s.mu is held.
func (s *session) warnFull() {
	if s.warnedFull || s.isSealed() || !s.server.limitedWarnings.allows() {
		return
	}
	s.warnedFull = true
	key, limit := s.limitReached()
	if s.collector != nil {
		s.warnCollectorFull(key, limit)
		return
	}
	s.server.log.Warn("session queue full; dropping or refusing messages according to queues.policy",
		"client_id", s.clientID, "key", key, "limit", limit)
}

// resetFullWarning rearms the warning once the queue has drained to half. s.mu is held.
func (s *session) resetFullWarning() {
	if !s.warnedFull {
		return
	}
	limits := s.ownLimits()
	s.warnedFull = s.queued() > limits.messages/2 || s.queuedBytes() > limits.bytes/2
}

// limitReached returns the limit that the queue has reached, and the name of the linnet option that sets it.
// s.mu is held.
func (s *session) limitReached() (key string, limit int64) {
	limits := s.ownLimits()
	messages, bytes := float64(s.queued())/float64(limits.messages), float64(s.queuedBytes())/float64(limits.bytes)
	switch {
	case max(messages, bytes) < 1 && (s.server.memory.atMaximumQueued() || s.tenant().exceedsQueueShare()):
		return "queues.total_maximum_messages", s.server.current.Load().Capabilities.MaximumQueuedMessages
	case max(messages, bytes) < 1 && s.backlog == nil && s.outOfMemory():
		return "limits.memory_budget", s.server.memory.limit()
	case s.tenancy != nil && s.tenancy.tenant.queueRoom() < limits.bytes-s.queuedBytes() && messages < 1:
		return "tenants.quota.queued_bytes", s.tenancy.tenant.limits().QueuedBytes
	case messages < 1 && s.memoryRoom() < min(s.queue.bytes, limits.bytes-s.queuedBytes()):
		return "limits.memory_budget", s.server.memory.limit()
	case messages >= bytes:
		return s.limitKey("maximum_messages"), int64(limits.messages)
	}
	return s.limitKey("maximum_bytes"), limits.bytes
}

// limitKey returns the linnet option behind the session's own limit of that name.
func (s *session) limitKey(name string) string {
	switch {
	case s.collector != nil:
		return s.collectorLimitKey(name)
	case s.durable():
		return "queues.durable_" + name
	}
	return "queues." + name
}

// Values of session.queueLevel.
const (
	levelEmpty = uint32(iota)
	levelSome
	levelBusy   // other subscribers of a shared subscription should get new messages
	levelSealed // it takes no new ones; see session_full.go
)

// updateQueueLevel updates queueLevel. For an offline session, unacknowledged messages count too. s.mu is
// held.
func (s *session) updateQueueLevel() {
	level := levelEmpty
	if n := s.queued(); n > 0 {
		level = levelSome
		if much := &s.server.current.Load().busyThreshold; n >= much.messages || s.queuedBytes() >= much.bytes {
			level = levelBusy
		}
	} else if s.client == nil && s.window.used > 0 {
		level = levelSome
	}
	if s.isSealed() {
		level = levelSealed
	}
	if q := s.groupQueue(); q != nil {
		q.countStored()
	}
	if s.queueLevel.Load() != level {
		s.queueLevel.Store(level)
	}
}

// busyThreshold returns the queue length and size at which a session counts as busy. It is at most what a
// backlog keeps in memory, and low enough that every queue still has room.
func (c *Capabilities) busyThreshold() queueLimits {
	return queueLimits{
		messages: min(maximumLoaded, cmp.Or(c.MaximumQueueMessages, noMessageLimit), cmp.Or(c.MaximumDurableQueueMessages, noMessageLimit)),
		bytes:    min(maximumLoadedBytes, cmp.Or(c.MaximumQueueBytes, c.GuaranteedQueueBytes)/2, cmp.Or(c.MaximumDurableQueueBytes, c.GuaranteedQueueBytes)/2),
	}
}

// isTooFullFor reports whether a lossless queue is too full for a publication. Tenant.admit has applied the tenant's quota.
func (s *session) isTooFullFor(pub *publication) bool {
	s.mu.Lock()
	defer s.unlock()
	limits, dead := s.limits(false), s.collector.deadLetterBytes.Load()
	fits := func() bool {
		return limits.allow(s.queued()-s.queue.qos0+int(min(1, dead)), s.queuedBytes()+dead, pub.size())
	}
	if fits() {
		return false
	}
	if s.expireQueued(fits); fits() || (pub.isForwarded() && s.fitsMargin(dead+pub.size(), forwardedMargin)) {
		return false
	}
	s.warnFull()
	return true
}
