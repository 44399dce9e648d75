package mqtt

import (
	"errors"

	"github.com/linnetmq/linnet/packets"
)

// Deliveries accounts for the outcome of every delivery. A delivery is one message for one receiver (a
// session, a shared subscription or an in-process subscription), however many of its subscriptions match. A
// retained message for a new subscription is a delivery too. A delivery that moves to another subscriber of a
// shared subscription is counted only once.
//
// When no message is being routed,
//
//	Matched + Restored = Completed + Inflight + Queued + Expired + all of Dropped
//
// holds exactly. Under load it is off by the messages that publishers are currently handling.
type Deliveries struct {
	// Matched counts the deliveries created since the server started.
	Matched int64 `json:"matched"`
	// Restored counts those from before the restart. Stored queues are estimated when their session is first
	// used, and corrected as they are read.
	Restored int64 `json:"restored"`
	// Completed counts those that were acknowledged (QoS 1 and 2) or passed to their connection (QoS 0).
	Completed int64 `json:"completed"`
	// Inflight and Queued are current counts.
	Inflight int64 `json:"inflight"`
	Queued   int64 `json:"queued"`
	// Expired counts those that were queued for longer than their Message Expiry Interval.
	Expired int64 `json:"expired"`
	// Dropped counts the others that did not arrive, by reason.
	Dropped map[string]int64 `json:"dropped"`
	// Resent counts retransmissions, which do not complete a delivery.
	Resent int64 `json:"resent"`
}

// Unaccounted returns the difference between the two sides of the equation.
func (d *Deliveries) Unaccounted() int64 {
	n := d.Matched + d.Restored - d.Completed - d.Inflight - d.Queued - d.Expired
	for _, dropped := range d.Dropped {
		n -= dropped
	}
	return n
}

// tally accumulates counts under a session's lock, and unlock applies them. A batch of acknowledgements thus
// costs one update of the server's counters.
type tally struct {
	inflightBytes                        int64
	inflight, matched, completed, resent int32
}

// flushTally adds the tally to the server's counters. s.mu is held.
func (s *session) flushTally() {
	t := &s.tally
	if *t == (tally{}) {
		return
	}
	shard := &s.server.stats.shards[s.key%counterShards]
	if t.inflight != 0 || t.inflightBytes != 0 {
		shard.inflight.Add(int64(t.inflight))
		shard.inflightBytes.Add(t.inflightBytes)
	}
	if t.completed != 0 {
		shard.completed.Add(int64(t.completed))
	}
	if t.matched != 0 {
		shard.matched.Add(int64(t.matched))
	}
	if t.resent != 0 {
		shard.resent.Add(int64(t.resent))
	}
	*t = tally{}
}

func (s *session) countQueued(n int64, d delivery) {
	st := &s.server.stats
	st.queued.Add(n)
	st.queuedBytes.Add(n * d.msg.size())
	if s.borrows(&d) {
		s.server.memory.borrowed.Add(n)
		s.server.memory.borrowedBytes.Add(n * d.msg.size())
	} else {
		s.server.memory.countHolder(int(n), d.msg)
	}
	if d.qos == 0 && n > 0 {
		s.qos0Waits.Store(true)
	}
}

// countSpilled adds n to the number of deliveries that are in the store only. s.mu is held.
func (s *session) countSpilled(n int) {
	s.backlog.spilled += n
	s.server.stats.spilled.Add(int64(n))
	s.countOrphaned()
}

// countQoS0 counts the outcome of a QoS 0 delivery that was sent through hooks.
func (s *session) countQoS0(err error) {
	if err == nil {
		s.server.stats.shards[s.key%counterShards].completed.Add(1)
		return
	}
	s.server.stats.undelivered(unsentReason(err), 1, s)
}

// unsentReason returns the drop reason for a packet that a connection did not accept.
func unsentReason(err error) DropReason {
	if errors.Is(err, errWithheld) || errors.Is(err, errPassOn) {
		return DropNotAuthorized
	}
	if codeFor(err) == packets.ErrPacketTooLarge {
		return DropTooLarge
	}
	return DropNotConnected
}

// DropReason is the reason why a message did not reach a receiver.
type DropReason byte

const (
	// DropQueueFull: the session's queue had no room.
	DropQueueFull DropReason = iota
	// DropSlowConnection: a QoS 0 message for a client that does not read fast enough, and whose queue has no room either.
	DropSlowConnection
	// DropExpired: its Message Expiry Interval had passed.
	DropExpired
	// DropTooLarge: it exceeds the receiver's Maximum Packet Size, or the PUBLISH
	// exceeds Capabilities.MaximumPayloadSize.
	DropTooLarge
	// DropSessionEnded: its session ended while it was queued.
	DropSessionEnded
	// DropRefused: the receiver rejected it with a Reason Code of 0x80 or above.
	DropRefused
	// DropNoMember: a shared subscription had no eligible subscriber.
	DropNoMember
	// DropNotAuthorized: the publisher, or the receiver, is not authorized.
	DropNotAuthorized
	// DropByHook: a hook rejected it.
	DropByHook
	// DropNotRetained: the memory budget had no room for another retained message. Publishers that can
	// receive a Reason Code were rejected; messages from others were delivered to current subscribers only.
	DropNotRetained
	// DropNotStored: it could not be written to the store.
	DropNotStored
	// DropNotConnected: a QoS 0 message for a session without a connection, or
	// whose connection was ending.
	DropNotConnected
	// DropTenantQuota: its tenant had reached a quota. If that was for retained or recorded messages and the
	// publisher could not receive a Reason Code, the message was still delivered to current subscribers.
	DropTenantQuota
	// DropThrottled: it was waiting for its publisher's rate limit when the connection was closed. Messages that were
	// still in the network are not counted.
	DropThrottled
	// DropPurged: [Server.PurgeQueue] removed it before it was sent.
	DropPurged

	dropReasons = iota
)

// String returns the name used in metrics and logs.
func (r DropReason) String() string {
	return [...]string{
		"queue_full", "slow_connection", "expired", "too_large", "session_ended",
		"refused", "no_member", "not_authorized", "hook", "not_retained", "not_stored", "not_connected", "tenant_quota", "throttled",
		"purged",
	}[r]
}
