package bridge

import (
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// Status is a bridge's current state and its counters since it was created.
type Status struct {
	Name string
	// Connected reports whether the remote system is reachable, and has not had messages for a minute without accepting
	// or refusing one. Since is when that last changed; zero if it has never been reachable.
	Connected bool
	Since     time.Time
	Paused    bool
	// Degraded reports that Connected is false although a connection is open, as after a refused subscription, or while
	// messages wait for a destination.
	Degraded bool
	// RetainedSync reports whether retained messages are kept equal on both brokers: "on", "partial" or "off". It is ""
	// unless the target is an MQTT broker and has been connected.
	RetainedSync string
	// LastError is the most recent error, or "" if there was none. LastErrorAt is its time.
	LastError   string
	LastErrorAt time.Time

	// Forwarded counts the messages and events that the remote system has accepted. Dropped counts those that
	// it will never receive, by reason: "refused" by the target, "queue_full", "expired" and others as in the
	// server's statistics. Inbound messages that the broker rejects also count as "refused". "loop" counts the
	// messages, in either direction, that had already crossed the bridge.
	Forwarded int64
	Dropped   map[string]int64
	// Received counts the inbound messages from the remote system.
	Received int64
	// Transfers grows while a message that needs a long time is crossing the link, in either direction.
	Transfers int64
	// Loops counts the messages that were stopped to prevent a loop, including those beyond Options.Hops and those that
	// a rule has ignored. Looped has their recent topics.
	Loops  int64
	Looped []LoopedTopic

	// Refused and RefusedBytes are the number and size of the messages in the dead-letter queue; see
	// Bridge.Refused. Discarded counts the QoS 0 messages that it had no room for.
	Refused                 int
	RefusedBytes, Discarded int64
	// TotalDropped and TotalDiscarded also include the counts from before restarts, if the server has a store.
	TotalDropped   map[string]int64
	TotalDiscarded int64
	// TotalForwarded, TotalReceived and TotalResent include them too. The last counts the dead letters that SendAgain has
	// requeued, which TotalDropped still includes.
	TotalForwarded, TotalReceived, TotalResent int64
	// Refusing reports that three or more messages in a row have been dead-lettered at once (see Refuse), and that the
	// target has accepted none for a minute. It ends when all dead letters are deleted or resent. LastError has the response.
	Refusing bool
	// EmptyPlaceholders are the placeholders in the target's templates that have never had a value; see Template.EmptyPlaceholders.
	EmptyPlaceholders []string

	// Waiting is the backlog: the messages that the target has not finished. UnderWay is how many of them are
	// in flight. Oldest is the arrival time of the first, or zero if there is no backlog.
	Waiting, UnderWay int
	WaitingBytes      int64
	Oldest            time.Time
	// Deferred is how many of them wait for a destination that the target has refused; see Bridge.Deferred.
	Deferred int
	// WaitingMaximum and WaitingBytesMaximum are the limits of the queue at the moment.
	WaitingMaximum      int
	WaitingBytesMaximum int64
}

// stats holds the counters behind Status.
type stats struct {
	forwarded, received, overrun, expired atomic.Int64
	direct                                atomic.Int64 // messages that a Shortcut has published, which count as forwarded and received
	inboundRejected                       atomic.Int64 // inbound messages that the broker rejected
	offline                               atomic.Int64 // messages that were not queued because the target was disconnected
	resent                                atomic.Int64 // dead letters that SendAgain has requeued
	looped                                atomic.Int64 // messages that had already crossed the bridge
	transfers                             atomic.Int64 // calls of ReportTransfer

	target   retry.State
	refusals refusals
}

// Status returns the bridge's current state and counters.
func (b *Bridge) Status() Status {
	b.mu.Lock()
	c := b.forwarder
	st := Status{Name: b.options.Name, Paused: b.resumed != nil && !wakeup.IsClosed(b.resumed), Dropped: map[string]int64{}, TotalDropped: map[string]int64{}}
	b.mu.Unlock()
	f := &b.stats
	direct := f.direct.Load()
	st.Forwarded, st.Received, st.Transfers = f.forwarded.Load()+direct, f.received.Load()+direct, f.transfers.Load()
	st.Looped, st.Loops = b.looped.list()
	now := f.target.Snapshot()
	st.Connected, st.Since, st.LastErrorAt = now.Reachable, now.Since, now.ErrAt
	if now.Err != nil {
		st.LastError = now.Err.Error()
	}
	if t := b.deadLetters.totals.Load(); t != nil {
		st.Refused, st.RefusedBytes = t.messages, t.bytes
	}
	if b.collector == nil {
		return st
	}
	if since := f.refusals.since.Load(); since != nil {
		st.Refusing = f.refusals.count.Load() >= 3 && time.Since(*since) >= stallTime
	}
	st.Discarded = b.deadLetters.discarded.Load()
	total := b.currentState()
	st.Dropped, st.TotalDropped, st.TotalDiscarded = b.dropped(), total.Dropped, total.Discarded
	moved := b.totalTraffic()
	st.TotalForwarded, st.TotalReceived, st.TotalResent = moved.Forwarded, moved.Received, total.Resent
	if info, ok := b.collector.Session(); ok {
		st.Waiting, st.UnderWay, st.WaitingBytes = info.Queued+info.Inflight, info.Inflight, info.QueuedBytes
		st.WaitingMaximum, st.WaitingBytesMaximum = info.QueuedMaximum, info.QueuedBytesMaximum
	}
	if c != nil {
		if st.Paused { // what it has read ahead is held back too
			st.UnderWay = min(st.UnderWay, int(c.outstanding.Load()))
		}
		st.EmptyPlaceholders = c.emptyPlaceholders()
		st.Degraded = !st.Connected && c.queue.connected.Load()
		if s := c.session.Load(); s != nil {
			st.Oldest = s.oldest.at()
			s.deferrals.addToStatus(&st)
		}
		if state := c.queue.syncState.Load(); state != nil {
			st.RetainedSync = *state
		}
		if since, stalled := c.progress.stalledSince(st.Since, c.outstanding.Load() > 0); stalled && st.Connected && !st.Paused {
			st.Connected, st.Degraded, st.Since, st.LastError, st.LastErrorAt = false, true, since, errNoProgress.Error(), since
		}
	}
	return st
}

// dropped returns a new map with the messages that were dropped during this run.
func (b *Bridge) dropped() map[string]int64 {
	dropped, f := b.collector.Dropped(), &b.stats
	for reason, n := range map[string]int64{
		"slow_connection": f.overrun.Load(), "not_connected": f.offline.Load(), "expired": f.expired.Load(), "refused": f.inboundRejected.Load(),
		"loop": f.looped.Load(),
	} {
		if n > 0 {
			dropped[reason] += n
		}
	}
	return dropped
}
