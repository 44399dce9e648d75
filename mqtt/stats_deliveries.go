package mqtt

import (
	"github.com/linnetmq/linnet/packets"
)

// Deliveries say what became of messages on their way to receivers. One delivery
// is one message for one receiver whose subscriptions match it, however many
// match: a session, a shared subscription, or a subscription of this process; a
// retained message for a new subscription is one too. A delivery that moves to
// another member of a shared subscription is still the same delivery.
//
// When nothing is on its way,
//
//	Matched + Restored = Completed + Inflight + Queued + Expired + all of Dropped
//
// holds exactly. Under traffic it is off by what publishers are currently handling.
type Deliveries struct {
	// Matched deliveries began in this run.
	Matched int64 `json:"matched"`
	// Restored ones were left by an earlier run. Those that wait in the store are
	// estimated when their session is needed for the first time, and corrected as
	// they are read.
	Restored int64 `json:"restored"`
	// Completed ones were acknowledged (QoS 1 and 2) or handed to their connection
	// (QoS 0).
	Completed int64 `json:"completed"`
	// Inflight and Queued are current counts.
	Inflight int64 `json:"inflight"`
	Queued   int64 `json:"queued"`
	// Expired ones waited longer than their Message Expiry Interval.
	Expired int64 `json:"expired"`
	// Dropped are the others that did not arrive, by reason.
	Dropped map[string]int64 `json:"dropped"`
	// Resent counts what was sent more than once, which ends no delivery.
	Resent int64 `json:"resent"`
}

// Unaccounted is the difference between the two sides of the equation.
func (d *Deliveries) Unaccounted() int64 {
	n := d.Matched + d.Restored - d.Completed - d.Inflight - d.Queued - d.Expired
	for _, dropped := range d.Dropped {
		n -= dropped
	}
	return n
}

// tally is what the holder of a session's lock has counted; unlock applies it.
// So acknowledgements that come in a row cost one update of the server's
// counters.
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

func (s *session) countInflight(n int64, d delivery) {
	bytes := n * d.msg.size()
	s.inflightBytes += bytes
	s.tally.inflight += int32(n)
	s.tally.inflightBytes += bytes
}

func (s *session) countQueued(n int64, d delivery) {
	st := &s.server.stats
	st.queued.Add(n)
	st.queuedBytes.Add(n * d.msg.size())
	if d.qos == 0 && n > 0 {
		s.qos0Waits.Store(true)
	}
}

// countSpilled counts deliveries that the store alone has. s.mu is held.
func (s *session) countSpilled(n int) {
	s.backlog.spilled += n
	s.server.stats.spilled.Add(int64(n))
}

// countQoS0 counts a QoS 0 delivery that a hook has seen sent.
func (s *session) countQoS0(err error) {
	if err == nil {
		s.server.stats.shards[s.key%counterShards].completed.Add(1)
		return
	}
	s.server.stats.undelivered(unsentReason(err), 1, s)
}

// unsentReason is why a connection did not take a packet.
func unsentReason(err error) DropReason {
	if codeFor(err) == packets.ErrPacketTooLarge {
		return DropTooLarge
	}
	return DropNotConnected
}

// DropReason says why a message did not reach a receiver.
type DropReason byte

const (
	// DropQueueFull: the session's queue had no room.
	DropQueueFull DropReason = iota
	// DropSlowConnection: a QoS 0 message for a connection that does not read fast enough.
	DropSlowConnection
	// DropExpired: its Message Expiry Interval had passed.
	DropExpired
	// DropTooLarge: it exceeds the receiver's Maximum Packet Size, or the PUBLISH
	// exceeds Capabilities.MaximumPayloadSize.
	DropTooLarge
	// DropSessionEnded: its session ended while it waited.
	DropSessionEnded
	// DropRefused: the receiver refused it by a Reason Code of 0x80 or above.
	DropRefused
	// DropNoMember: a shared subscription had no member to take it.
	DropNoMember
	// DropNotAuthorized: the publisher, or the receiver, is not authorized.
	DropNotAuthorized
	// DropByHook: a hook rejected it.
	DropByHook
	// DropNotRetained: the memory budget had no room for another retained message.
	// Publishers that can be told were refused; other publishers' messages went to
	// current subscribers.
	DropNotRetained
	// DropNotStored: it could not be written to the store.
	DropNotStored
	// DropNotConnected: a QoS 0 message for a session without a connection, or
	// whose connection was ending.
	DropNotConnected

	dropReasons = iota
)

// String names the reason as metrics and logs do.
func (r DropReason) String() string {
	return [...]string{
		"queue_full", "slow_connection", "expired", "too_large", "session_ended",
		"refused", "no_member", "not_authorized", "hook", "not_retained", "not_stored", "not_connected",
	}[r]
}
