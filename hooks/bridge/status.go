package bridge

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
)

// Status is a bridge's current state and its counters since it was created.
type Status struct {
	Name string
	// Connected reports whether the target's other side answers. Since is when that changed;
	// zero if it never answered.
	Connected bool
	Since     time.Time
	Paused    bool
	// LastError is the last thing that went wrong, "" if nothing has, and LastErrorAt when.
	LastError   string
	LastErrorAt time.Time

	// Forwarded are the messages and events that the other side has, Dropped those that it
	// will never get, by reason: "refused" by the target, "queue_full", "expired" and
	// others as in the server's statistics. Incoming messages that the broker refuses also
	// count as "refused".
	Forwarded int64
	Dropped   map[string]int64
	// Received are the messages that came from the other side.
	Received int64

	// Refused are the messages that were put aside and are kept now, see Bridge.Refused, and
	// RefusedBytes their size. Discarded are those for which there was no more room.
	Refused                 int
	RefusedBytes, Discarded int64
	// RefusedInRow counts the messages that the target has refused since it last accepted one, or since all
	// refused messages were deleted or resent. RefusingSince is when it refused the first of them.
	RefusedInRow  int64
	RefusingSince time.Time
	// Refusing reports that the target refuses every message: three or more in a row for a minute, or so
	// many that there is no room to keep more. LastError has its answer.
	Refusing bool

	// Waiting are the messages that the target has not finished yet, UnderWay those of
	// them that it was given. Oldest is when the first of them came; zero if none
	// waits.
	Waiting, UnderWay int
	WaitingBytes      int64
	Oldest            time.Time
}

// figures are what Status counts.
type figures struct {
	forwarded, brought, overrun, expired atomic.Int64
	unwanted                             atomic.Int64 // brought, but refused by the broker

	target retry.State
}

// Status returns how the bridge is doing.
func (b *Bridge) Status() Status {
	b.mu.Lock()
	c := b.carrier
	st := Status{Name: b.options.Name, Paused: b.paused, Dropped: make(map[string]int64)}
	b.mu.Unlock()
	f := &b.figures
	st.Forwarded, st.Received = f.forwarded.Load(), f.brought.Load()
	now := f.target.Standing()
	st.Connected, st.Since, st.LastErrorAt = now.Answers, now.Since, now.ErrAt
	if now.Err != nil {
		st.LastError = now.Err.Error()
	}
	if b.collector == nil {
		return st
	}
	st.RefusedInRow, st.RefusingSince = b.streak.status()
	st.Refusing = c != nil && c.refusing.Load() || st.RefusedInRow >= refusingCount && time.Since(st.RefusingSince) >= refusingTime
	st.Discarded = b.shelf.discarded.Load()
	if t := b.shelf.last.Load(); t != nil {
		st.Refused, st.RefusedBytes = t.messages, t.bytes
	}
	maps.Copy(st.Dropped, b.collector.Dropped())
	if n := f.overrun.Load(); n > 0 {
		st.Dropped["slow_connection"] += n
	}
	if n := f.expired.Load(); n > 0 {
		st.Dropped["expired"] += n
	}
	if n := f.unwanted.Load(); n > 0 {
		st.Dropped["refused"] += n
	}
	if info, ok := b.collector.Session(); ok {
		st.Waiting, st.UnderWay, st.WaitingBytes = info.Queued+info.Inflight, info.Inflight, info.QueuedBytes
	}
	if c != nil {
		st.Oldest = c.oldest()
	}
	return st
}

// oldest is when the target's oldest unfinished message arrived.
func (c *carrier) oldest() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil {
		return time.Time{}
	}
	return c.session.oldest.at()
}
