package socket

import (
	"sync"
	"sync/atomic"
	"time"
)

// Load decides which readers a Loop runs inline: those of small packets, while handling them is quick. With large reads
// or slow hooks, a goroutine for each connection is faster. So it is for a few clients that send without pause, which
// would otherwise share one CPU.
//
// A slow reader is no reason to stop: it may have lost its CPU, and batching is then needed most. Slow readers only
// make the loop ask how much of their time is spent in hooks, which is too expensive to measure all the time.
type Load struct {
	// Batching counts the reads of quiet clients.
	Batching Batching

	interval   atomic.Int64 // the number of the current busyInterval
	senders    atomic.Int32 // connections with a small read in that interval
	busyUntil  atomic.Int64
	resumeAt   atomic.Int64 // the end of the suspension
	timedUntil atomic.Int64 // until then, readers report their time in hooks

	mu         sync.Mutex
	readers    delayBucket   // the time of slow readers
	hooks      delayBucket   // the part of it that they are known to have spent in hooks, or blocked
	suspension time.Duration // the length of the last one
}

const (
	// The loop is busy for busyTime after busySenders connections have had a small read within one busyInterval.
	busySenders  = 32
	busyInterval = 10 * time.Millisecond
	busyTime     = 250 * time.Millisecond

	// smallRead is the most bytes that an inline reader handles for one event.
	smallRead = 2 << 10
	// readsToJoin is the number of consecutive small reads after which a connection gives up its goroutine.
	readsToJoin = 8
	// A read is rapid if it follows the previous one within rapidGap. A connection leaves a loop that is not busy once
	// its rapid reads outnumber the others by rapidLead, and returns when the others have caught up.
	rapidGap  = 500 * time.Microsecond
	rapidLead = 32
	// readsAfterStall is how many more than readsToJoin it needs after it has blocked the loop.
	readsAfterStall = 100

	// Hooks that take longer than slowReader may use one part in delayShare of the time, with bursts of maxDelay.
	// Beyond that, inline reading is suspended. The suspension doubles if the next one follows soon.
	slowReader    = 100 * time.Microsecond
	delayShare    = 5
	maxDelay      = 30 * time.Millisecond
	minSuspension = 250 * time.Millisecond
	maxSuspension = 30 * time.Second
	// timingPeriod is how long hooks are timed after readers have exceeded the same share, or after a suspension.
	timingPeriod = time.Second
)

var processStart = time.Now()

// Now returns the monotonic time that Load uses. It costs half as much as time.Now.
func Now() time.Duration { return time.Since(processStart) }

// Inline reports whether readers run inline, which they do unless that is suspended.
func (l *Load) Inline(now time.Duration) bool { return int64(now) >= l.resumeAt.Load() }

// isBusy reports whether so many clients that are not quiet send that all of them run inline.
func (l *Load) isBusy(now time.Duration) bool { return int64(now) < l.busyUntil.Load() }

// isHigh reports whether the loop serves many clients of either kind.
func (l *Load) isHigh(now time.Duration) bool {
	return l.Inline(now) && (l.isBusy(now) || l.Batching.Active(now))
}

// SetBusy makes the loop busy until the given time at least.
func (l *Load) SetBusy(until time.Duration) { l.busyUntil.Store(max(l.busyUntil.Load(), int64(until))) }

// countSender counts a connection, once per interval. Concurrent calls may lose a few counts.
func (l *Load) countSender(now time.Duration, a *Activity) {
	interval := int64(now / busyInterval)
	if a.interval == uint32(interval) {
		return
	}
	a.interval = uint32(interval)
	if l.interval.Load() < interval {
		l.interval.Store(interval)
		l.senders.Store(0)
	}
	if l.senders.Load() < busySenders && l.senders.Add(1) == busySenders {
		l.SetBusy(now + busyTime)
	}
}

// delayAllowance keeps a thread that loses its CPU inside a hook from being mistaken for a slow hook. That delays one reader in
// hundreds, so each quick reader earns some time that a slow one may use.
type delayAllowance time.Duration

const allowancePerReader = 20 * time.Microsecond

// excess returns the part of a reader's time that counts as a delay.
func (a *delayAllowance) excess(took time.Duration) time.Duration {
	if took <= slowReader {
		*a = min(*a+delayAllowance(allowancePerReader), delayAllowance(maxDelay))
		return 0
	}
	used := min(took, time.Duration(*a))
	*a -= delayAllowance(used)
	return took - used
}

// delayBucket is a leaky bucket of the time for which connections have been kept waiting.
type delayBucket struct{ delay, at time.Duration }

// fill adds a delay to a bucket, and reports whether that is beyond its share.
func (l *Load) fill(b *delayBucket, now, took time.Duration) (exceeded bool) {
	if took <= slowReader {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	b.delay = max(b.delay-(now-b.at)/delayShare, 0) + min(took, 2*StallTime) // if it took longer, the loop has not waited for it
	b.delay, b.at = min(b.delay, 2*maxDelay), now
	return b.delay > maxDelay
}

// recordReader records how long an inline reader has taken, for whatever reason.
func (l *Load) recordReader(now, took time.Duration) {
	exceeded := l.fill(&l.readers, now, took)
	if exceeded {
		l.timedUntil.Store(max(l.timedUntil.Load(), int64(now+timingPeriod)))
	}
}

func (l *Load) timesHooks(now time.Duration) bool { return int64(now) < l.timedUntil.Load() }

// recordDelay records how long hooks, or a blocked reader, have kept other connections waiting.
func (l *Load) recordDelay(now, took time.Duration) {
	exceeded := l.fill(&l.hooks, now, took)
	if exceeded {
		l.Suspend(now)
	}
}

// Suspend stops inline reading for a while.
func (l *Load) Suspend(now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch since := now - time.Duration(l.resumeAt.Load()); {
	case since < 0:
		return
	case since < l.suspension:
		l.suspension = min(2*l.suspension, maxSuspension)
	default:
		l.suspension = minSuspension
	}
	l.hooks = delayBucket{}
	l.timedUntil.Store(int64(now + l.suspension + timingPeriod))
	l.resumeAt.Store(int64(now + l.suspension))
}

// Activity is the recent input of one connection. Its reader owns it.
type Activity struct {
	interval   uint32 // the last busyInterval in which it was counted
	inline     uint16 // bytes read for the current event
	smallReads int8   // consecutive ones that could have run inline
	rapid      int8   // the lead of the rapid reads, up to rapidLead
}

// Read describes one read from a connection.
type Read struct {
	Now     time.Duration
	Silence time.Duration // since the previous read
	Size    int
	Inline  bool // the reader runs inline
	Batched bool // Batching is active, and the input is that of a quiet client, or acknowledges such input
}

// Record counts a read. If it returns false, the connection is better served by its own goroutine.
func (a *Activity) Record(l *Load, r Read) bool {
	if r.Inline {
		r.Size += int(a.inline)
		a.inline = uint16(min(r.Size, smallRead))
	}
	if r.Size <= smallRead && !r.Batched {
		l.countSender(r.Now, a)
	}
	isRapid := a.countRapid(r)
	needsOwnPace := isRapid && !r.Batched && !l.isBusy(r.Now)
	if r.Size > smallRead || needsOwnPace || !l.Inline(r.Now) {
		a.Reset()
		return false
	}
	a.smallReads = min(a.smallReads+1, readsToJoin)
	return r.Inline || a.PrefersLoop()
}

// countRapid reports whether the connection sends without pause.
func (a *Activity) countRapid(r Read) bool {
	if r.Silence < rapidGap {
		a.rapid = min(a.rapid+1, rapidLead)
	} else {
		a.rapid = max(a.rapid-1, 0)
	}
	return a.rapid == rapidLead || (a.rapid > 0 && !r.Inline)
}

// BeginEvent is called before the reader runs inline.
func (a *Activity) BeginEvent() { a.inline = 0 }

// PrefersLoop reports whether the connection should be parked even though it is active.
func (a *Activity) PrefersLoop() bool { return a.smallReads == readsToJoin }

// Reset makes PrefersLoop false for the next few reads.
func (a *Activity) Reset() { a.smallReads = min(a.smallReads, 0) }

// Stalled makes PrefersLoop false for many reads, because the reader has blocked the loop.
func (a *Activity) Stalled() { a.smallReads = -readsAfterStall }
