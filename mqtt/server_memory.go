package mqtt

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/usage"
	"github.com/linnetmq/linnet/packets"
)

// memoryBudget enforces the server-wide limits on memory and on queued messages.
type memoryBudget struct {
	server *Server

	short      atomic.Bool // Options.MemoryBudget is nearly exhausted: publishers that add to backlogs are throttled
	tight      atomic.Bool // even without the discount: large packets and new long-lived memory are refused
	overloaded atomic.Bool // even without any backlog: new connections are refused, and readers are throttled
	exhausted  atomic.Bool // the budget is exhausted for somebody, whose queues and buffers are limited
	warnedFull atomic.Bool // the warning that all queues together are full has been logged

	// These are set by each check; before the first, there are no limits. See session_memory.go.
	largeSession atomic.Int64 // the bytes from which a session is large
	bufferLimit  atomic.Int64 // the most bytes for one outbound buffer
	inBuffers    atomic.Int64 // the bytes in all outbound buffers
	elsewhere    atomic.Int64 // the bytes that belong to no session
	discount     atomic.Int64 // the bytes of backlogs that do not count against other uses

	largeInput atomic.Int64 // the read buffers of large packets that are being handled, or wait for the store

	borrowed, borrowedBytes atomic.Int64 // the QoS 0 messages in the queues of clients; see session_qos0.go
	writers                 blockedWriters
	shared                  sharedPayloads
	large                   largeBacklogs

	asleep atomic.Bool   // no check is due until wake is called
	woken  chan struct{} // capacity 1

	// restrictions specifies whom the flags apply to; nil means everybody. See tenant_memory.go.
	restrictions  atomic.Pointer[memoryRestrictions]
	crowdedChecks int // consecutive checks in which the largest tenant was not the only one restricted
}

func (mb *memoryBudget) init(s *Server) {
	mb.server, mb.woken = s, make(chan struct{}, 1)
	mb.bufferLimit.Store(math.MaxInt64)
}

// run compares memory use with the budget several times a second, except while the server is idle and uses little. Serve
// starts it, and it exits when the server stops.
func (mb *memoryBudget) run() {
	s := mb.server
	for pause := memoryInterval; clock.Sleep(s.done, pause); {
		options, begin := s.current.Load(), s.clock.Now()
		mb.asleep.Store(true) // before the check, which may miss what happens meanwhile
		held := mb.check()
		mb.large.refresh()
		pause = pauseAfter(memoryInterval, time.Duration(s.clock.Now()-begin))
		if held < mb.limit()/idleShare {
			select {
			case <-mb.woken:
			case <-options.replaced:
			case <-s.done:
			}
		}
	}
}

// wake is called when memory use may have grown.
func (mb *memoryBudget) wake() {
	if mb.asleep.Load() {
		mb.wakeNow()
	}
}

// wakeNow is separate so that wake is inlined.
//
//go:noinline
func (mb *memoryBudget) wakeNow() {
	mb.asleep.Store(false)
	wakeup.Signal(mb.woken)
}

// pauseAfter returns the pause after periodic work, so that the work uses at most a twentieth of a core even
// with a million connections.
func pauseAfter(least, took time.Duration) time.Duration { return max(least, 20*took) }

const (
	memoryInterval = 100 * time.Millisecond
	slowReading    = 10 * time.Millisecond
	idleShare      = 16 // checks continue while one part in this many of the budget is used
)

// memoryUse is the accounted memory at one moment.
type memoryUse struct {
	writers                  []*Client // the connections with lasting output
	inBuffers, largestBuffer int64
	backlogs                 int64 // queues, windows and outbound buffers
	elsewhere                int64 // retained and delayed messages, history readers, and what hooks have charged
	held                     int64 // those two, and the large packets that are being handled
}

func (mb *memoryBudget) measure() memoryUse {
	s := mb.server
	u := memoryUse{writers: mb.writers.list(), elsewhere: mb.longLived() + s.delayed.Memory() + s.histories.Memory()}
	seen := make(map[payloadID]bool)
	for _, c := range u.writers {
		pending := c.out.pendingHint.Load()
		u.inBuffers, u.largestBuffer = u.inBuffers+max(0, pending-mb.repeatedInBuffer(c, seen)), max(u.largestBuffer, pending)
	}
	if !s.hasChosenBudget() { // what was stored when there was more memory must not lock clients out
		u.elsewhere = min(u.elsewhere, mb.limit()/2)
	}
	u.backlogs = mb.inQueues() + u.inBuffers
	u.held = u.backlogs + u.elsewhere + s.stats.reading.Load()
	return u
}

// check updates the pressure flags and the limits of sessions, and returns the accounted memory.
func (mb *memoryBudget) check() (held int64) {
	s, u := mb.server, mb.measure()
	exhausted := u.held >= mb.limit()
	if s.tenants == nil {
		mb.discount.Store(min(u.backlogs, mb.limit()/2))
	} else {
		exhausted = mb.restrictLargest(u.held, u.writers) || exhausted
	}
	mb.inBuffers.Store(u.inBuffers)
	mb.elsewhere.Store(u.elsewhere)
	s.stats.held.Store(u.backlogs + u.elsewhere)
	mb.exhausted.Store(exhausted)
	mb.limitSessions(u.held, u.largestBuffer)
	mb.setPressure(u.held, u.backlogs)
	mb.reclaimBorrowed(mb.limit() - u.held)
	return u.held
}

// setPressure sets the flags for a nearly exhausted budget. Backlogs have their own limits, so they never lock clients out.
func (mb *memoryBudget) setPressure(held, backlogs int64) {
	short, overloaded := held >= mb.tightAt(), held-backlogs >= mb.tightAt()
	wasShort, wasOverloaded := mb.short.Swap(short), mb.overloaded.Swap(overloaded)
	mb.tight.Store(held-mb.discount.Load() >= mb.tightAt())
	switch log := mb.server.log; {
	case short == wasShort && overloaded == wasOverloaded:
	case overloaded:
		log.Warn("memory budget nearly exhausted; refusing new connections and large packets, throttling publishers",
			"held_bytes", held, "budget_bytes", mb.limit())
	case short:
		log.Warn("memory budget nearly exhausted; limiting the backlogs of subscribers", "held_bytes", held, "budget_bytes", mb.limit())
	default:
		log.Info("memory usage back within budget", "held_bytes", held)
	}
}

// tightAt returns the usage at which the budget is nearly exhausted.
func (mb *memoryBudget) tightAt() int64 { return mb.limit() / 8 * 7 }

// limit returns the budget.
func (mb *memoryBudget) limit() int64 { return mb.server.current.Load().memoryBudget }

func (mb *memoryBudget) maximumPending() int {
	return int(mb.server.current.Load().Capabilities.MaximumClientWritesPending)
}

var errLowMemory = protocolErrorf(packets.ErrQuotaExceeded, "the server is low on memory")

// maximumQueueMemory is the total queue memory at which durable sessions spill as much as they can. Each then
// has one message, or minimumLoadedBytes of messages, in flight and none queued in memory. Other sessions
// count toward the total, but cannot spill.
const maximumQueueMemory = 256 << 20

// mustSpill reports whether the queues together have reached maximumQueueMemory.
func (mb *memoryBudget) mustSpill() bool { return mb.inQueues() >= maximumQueueMemory }

// inQueues returns the bytes in all queues and in-flight windows. It leaves out the borrowed ones, and counts a message
// once per receiver, except as in server_memory_shared.go.
func (mb *memoryBudget) inQueues() int64 {
	s := mb.server
	held := s.stats.queuedBytes.Load() - mb.borrowedBytes.Load()
	for i := range s.stats.shards {
		held += s.stats.shards[i].inflightBytes.Load()
	}
	return max(0, held-mb.shared.repeated.Load()) // a session adds to the shards only when it is unlocked
}

// queuesFull reports whether all queues together have reached MaximumQueuedMessages. It logs that once, and
// again only after usage has dropped to half.
func (mb *memoryBudget) queuesFull() bool {
	full := mb.atMaximumQueued()
	switch limit := mb.server.current.Load().Capabilities.MaximumQueuedMessages; {
	case full && !mb.warnedFull.Swap(true):
		mb.server.log.Warn("total queue limit for all sessions reached", "maximum", limit)
	case !full && mb.warnedFull.Load():
		mb.warnedFull.Store(mb.allQueued() > limit/2)
	}
	return full
}

func (mb *memoryBudget) atMaximumQueued() bool {
	limit := mb.server.current.Load().Capabilities.MaximumQueuedMessages
	return limit > 0 && mb.allQueued() >= limit
}

// allQueued returns the number of queued messages, excluding those of consumer groups, which have their own limits,
// those in orphaned sessions, and those that borrow their room.
func (mb *memoryBudget) allQueued() int64 {
	s := mb.server
	n := s.stats.queued.Load() + s.stats.spilled.Load() - s.consumers.queued.Load() - s.collectors.orphaned.Load()
	if !s.countsQoS0() {
		n -= mb.borrowed.Load()
	}
	return n
}

// errNoRoomRetained rejects a retained message that would exceed the memory budget.
var errNoRoomRetained = protocolErrorf(packets.ErrQuotaExceeded, "not enough memory for another retained message")

// mayRetain reports whether the memory budget allows retaining m. Retained messages may use three quarters of
// the budget, so that they alone cannot lock clients out, and may not grow while memory is tight. owner is as for mayHold.
// The default budget leaves them out, since an MQTT 3.x publisher cannot learn that its message was not retained.
func (mb *memoryBudget) mayRetain(m *Message, owner *Tenant) bool {
	s := mb.server
	if !s.hasChosenBudget() || len(m.Payload) == 0 {
		return true
	}
	growth := m.size() - s.retained.sizeOf(m.Topic)
	return growth <= 0 || mb.mayHold(owner, growth)
}

// mayHold reports whether the long-lived memory of a tenant, or with nil of the operators, may grow.
func (mb *memoryBudget) mayHold(t *Tenant, growth int64) bool {
	total, limit := mb.longLived()+growth, mb.limit()/4*3
	return !mb.tightFor(t) && total <= limit && (!t.competes() || !usage.ExceedsShare(t.longLivedMemory()+growth, total, limit))
}

// pendingLimit returns the outbound buffer size above which QoS 0 messages to a connection are queued, unless
// isExempt.
func (mb *memoryBudget) pendingLimit() int {
	return int(min(int64(mb.maximumPending()), mb.bufferLimit.Load()))
}

// throttle delays a reader while memory is short for its tenant or for the operators, whose queues every tenant can
// fill. t may be nil.
func (mb *memoryBudget) throttle(t *Tenant) {
	if !mb.shortFor(t) && !mb.shortFor(nil) {
		return
	}
	mb.server.wait(slowReading)
}

// longLived returns the memory that is not freed as clients read their messages.
func (mb *memoryBudget) longLived() int64 {
	if !mb.server.hasChosenBudget() {
		return mb.server.collectors.memory.Load()
	}
	return mb.server.retained.bytes.Load() + mb.server.collectors.memory.Load()
}
