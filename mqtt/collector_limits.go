package mqtt

import (
	"bytes"
	"cmp"

	"github.com/linnetmq/linnet/internal/publishermark"
)

// This file decides what the queue of a collector or consumer group accepts. Unless the operator has set a limit or a
// policy that drops, the queue is lossless: no accepted message is deleted from it. What it accepts then depends on how
// much of its space (queue_space.go) it uses, together with its dead letters:
//
//	up to 1/2   everything
//	up to 1     QoS 1 and 2; beyond that, their publishers are refused
//	up to 9/8   what another broker or rule forwards, or two full queues that feed each other would never drain
//	up to 5/4   what nobody can send again: Wills, and the messages of Collector.Add
//
// Tenants share the last tenth below 1; see tenant_reserve.go.

// policy returns the QueuePolicy with its default resolved.
func (o *CollectorOptions) policy() QueuePolicy {
	switch {
	case o.QueuePolicy != DefaultQueuePolicy:
		return o.QueuePolicy
	case o.hasLimit() || o.Outcomes != 0:
		return DropNewest
	}
	return RejectPublish
}

func (o *CollectorOptions) hasLimit() bool { return o.MaximumMessages > 0 || o.MaximumBytes > 0 }

func (o *CollectorOptions) isLossless() bool { return !o.hasLimit() && o.policy() == RejectPublish }

// collectorLimits is ownLimits for the session of a collector. ok is false while the collector has no options.
func (s *session) collectorLimits() (limits queueLimits, ok bool) {
	o := s.collector.options.Load()
	if o == nil {
		return limits, false
	}
	limits = queueLimits{messages: cmp.Or(o.MaximumMessages, noMessageLimit), bytes: o.MaximumBytes, policy: o.policy()}
	if limits.bytes == 0 {
		limits.bytes = s.server.queueSpace().limit()
	}
	return limits, true
}

// Space returns the most that a queue without MaximumBytes may hold at the moment.
func (c *Collector) Space() int64 { return c.server.queueSpace().limit() }

// SetDeadLetterBytes reports the size of the messages that the program has moved from the queue to another place in the
// store. They count as queued when the server decides whether a queue without limits takes a published message.
func (c *Collector) SetDeadLetterBytes(size int64) { c.deadLetterBytes.Store(size) }

// Full reports whether the queue, without its dead letters, has no room for a message of this size.
func (c *Collector) Full(size int64) bool {
	sess := c.server.registry.find(c.clientID)
	return sess != nil && sess.full(size, false)
}

// MayDrop reports whether the queue is so full that it may drop a message that it is offered.
func (c *Collector) MayDrop() bool {
	info, ok := c.Session()
	switch o := c.options.Load(); {
	case !ok || o == nil:
		return false
	case o.isLossless():
		return c.server.queueSpace().isAboveHalf(info.QueuedBytes + c.deadLetterBytes.Load())
	}
	isFull := info.Queued+info.Inflight >= info.QueuedMaximum || info.QueuedBytes > info.QueuedBytesMaximum/10*9 // messages differ in size
	return isFull && info.QueuePolicy != RejectPublish
}

// usedBytes returns what counts against the limit of a collector's queue. s.mu is held.
func (s *session) usedBytes(o *CollectorOptions) int64 {
	used := s.queuedBytes()
	if s.groupQueue() != nil {
		used += s.inflightBytes
	}
	if o.isLossless() {
		used += s.collector.deadLetterBytes.Load()
	}
	return used
}

// admitDeclared returns an error if the session of a collector or consumer group refuses a QoS 1 or 2 message.
func (s *session) admitDeclared(pub *publication) error {
	o := s.collector.options.Load()
	if o == nil || o.policy() != RejectPublish || (pub.mustQueue && o.isLossless()) {
		return nil
	}
	if s.queueLevel.Load() == levelEmpty && s.groupQueue() == nil && s.collector.deadLetterBytes.Load() == 0 {
		return nil
	}
	id := s.competitor(&Message{Topic: pub.topic, Origin: pub.originID, properties: pub.properties})
	var err error
	switch {
	case id != "" && s.refusesTenant(o, id, pub.size()) && !pub.isExempt():
		err = &tenantLimitError{errReceiverFull()}
	case o.isLossless() && !s.isTooFullFor(pub), !o.isLossless() && !s.refuses(pub.size(), pub.withinQuota):
	case s.tenant() == nil || !pub.isExempt(): // a tenant must not block the operator by filling its own queue
		err = errReceiverFull()
	}
	if err != nil && o.isLossless() && s.mayOverdraw(id, pub.size()) {
		return nil
	}
	return err
}

// The parts of its space by which a lossless queue may exceed it.
const (
	forwardedMargin = 8
	lastMargin      = 4
)

// fitsMargin reports whether the queue can take more bytes without exceeding its space by more than 1/part. s.mu is held.
func (s *session) fitsMargin(more, part int64) bool {
	space := s.server.queueSpace().limit()
	return s.queuedBytes()+more <= space+space/part && (s.backlog != nil || s.queueRoom() >= more)
}

// isForwarded reports whether a publication has left the queue of a rule, or of a bridge in any broker.
func (pub *publication) isForwarded() bool {
	return pub.from.isCollector || pub.from.bridge || bytes.Contains(pub.properties, []byte(publishermark.RouteProperty))
}

// declaredLimits completes limitsFor for the session of a collector or consumer group. s.mu is held.
func (s *session) declaredLimits(d *delivery, pub *publication, limits queueLimits) queueLimits {
	o := s.collector.options.Load()
	if o == nil {
		return limits
	}
	if size, t := d.msg.size(), s.tenant(); o.isLossless() {
		isOverQuota := t != nil && !pub.withinQuota && t.queueRoom() < size // its publisher could not be refused
		switch {
		case pub.mustQueue:
			limits.admitted = !isOverQuota && s.fitsMargin(size, lastMargin)
		case pub.admitted:
			limits.admitted = limits.admitted && !isOverQuota
		case s.server.queueSpace().isAboveHalf(s.usedBytes(o)):
			limits.messages = 0
			return limits
		}
	}
	if pub.from == nil || limits.policy == DropOldest { // the program has added it, or there is always room
		return limits
	}
	if id := s.competitor(d.msg); id != "" && !s.chargeReserve(o, id, d.msg.size(), limits.admitted && !pub.mustQueue) {
		limits.messages, limits.admitted = 0, false
	}
	return limits
}

// collectorLimitKey is limitKey for the session of a collector.
func (s *session) collectorLimitKey(name string) string {
	if o := s.collector.options.Load(); o != nil && name == "maximum_bytes" && o.MaximumBytes == 0 {
		return "space"
	}
	return "queue." + name
}

// warnCollectorFull logs that the queue of a collector has reached a limit. s.mu is held.
func (s *session) warnCollectorFull(key string, limit int64) {
	switch o := s.collector.options.Load(); {
	case o != nil && o.isLossless():
		s.server.log.Warn("queue is running out of space; it takes no QoS 0 messages above half, and refuses publishers when it is full",
			"client_id", s.clientID, "bytes", s.usedBytes(o), "key", key, "limit", limit)
	case s.groupQueue() != nil:
		s.server.log.Warn("consumer group queue full; dropping or refusing messages according to queue.policy",
			"client_id", s.clientID, "key", key, "limit", limit)
	default:
		s.server.log.Warn("bridge queue full; dropping or refusing messages according to queue.policy",
			"client_id", s.clientID, "key", key, "limit", limit)
	}
}
