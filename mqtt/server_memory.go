package mqtt

import (
	"cmp"
	"sync/atomic"
	"time"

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

	// These are set by each check; the limits are 0 without a budget. See session_memory.go.
	largeSession atomic.Int64 // the bytes from which a session is large
	bufferLimit  atomic.Int64 // the most bytes for one outbound buffer
	inBuffers    atomic.Int64 // the bytes in all outbound buffers
	elsewhere    atomic.Int64 // the bytes that belong to no session
	discount     atomic.Int64 // the bytes of backlogs that do not count against other uses

	largeInput atomic.Int64 // the read buffers of large packets that are being handled, or wait for the store

	// restrictions specifies whom the flags apply to; nil means everybody. See tenant_memory.go.
	restrictions  atomic.Pointer[memoryRestrictions]
	crowdedChecks int // consecutive checks in which the largest tenant was not the only one restricted
}

// run compares memory use with the budget several times a second. Serve starts it, and it exits when
// the server stops.
func (mb *memoryBudget) run() {
	s := mb.server
	timer := time.NewTimer(memoryInterval)
	defer timer.Stop()
	for {
		if s.current.Load().MemoryBudget == 0 {
			mb.short.Store(false)
			mb.tight.Store(false)
			mb.overloaded.Store(false)
			mb.discount.Store(0)
			mb.exhausted.Store(false)
			mb.largeSession.Store(0)
			mb.bufferLimit.Store(0)
			s.stats.held.Store(0)
			s.awaitOptions(func(o *Options) bool { return o.MemoryBudget > 0 })
		}
		select {
		case <-s.done:
			return
		case <-timer.C:
		}
		begin := s.clock.Now()
		mb.check()
		took := time.Duration(s.clock.Now() - begin)
		timer.Reset(pauseAfter(memoryInterval, took))
	}
}

// pauseAfter returns the pause after periodic work, so that the work uses at most a twentieth of a core even
// with a million connections.
func pauseAfter(least, took time.Duration) time.Duration { return max(least, 20*took) }

const (
	memoryInterval = 100 * time.Millisecond
	slowReading    = 10 * time.Millisecond
)

// check sums the accounted memory and updates the pressure flags. It counts each message once per
// receiver, outbound buffers, retained messages, memory charged by hooks, and large packets being handled.
func (mb *memoryBudget) check() {
	s := mb.server
	var inBuffers, largestBuffer int64
	connections := s.connections()
	for _, c := range connections {
		pending := c.out.pendingHint.Load()
		inBuffers, largestBuffer = inBuffers+pending, max(largestBuffer, pending)
	}
	elsewhere := mb.longLived() + s.delayed.Memory() + s.histories.Memory()
	backlogs := mb.inQueues() + inBuffers
	held := backlogs + elsewhere + s.stats.reading.Load()
	exhausted := held >= mb.limit()
	if s.tenants == nil {
		mb.discount.Store(min(backlogs, mb.limit()/2))
	} else {
		exhausted = mb.restrictLargest(held, connections) || exhausted
	}
	mb.inBuffers.Store(inBuffers)
	mb.elsewhere.Store(elsewhere)
	s.stats.held.Store(backlogs + elsewhere)
	mb.exhausted.Store(exhausted)
	mb.limitSessions(held, largestBuffer)
	mb.setPressure(held, backlogs)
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

// limit returns the budget. Without one, it returns a limit that is never reached, since SetOptions can remove the budget
// at any time.
func (mb *memoryBudget) limit() int64 { return cmp.Or(mb.server.current.Load().MemoryBudget, 1<<56) }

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

// inQueues returns the bytes in all queues and in-flight windows, counting a message once per receiver.
func (mb *memoryBudget) inQueues() int64 {
	s := mb.server
	held := s.stats.queuedBytes.Load()
	for i := range s.stats.shards {
		held += s.stats.shards[i].inflightBytes.Load()
	}
	return held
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
// and those in member queues.
func (mb *memoryBudget) allQueued() int64 {
	s := mb.server
	return s.stats.queued.Load() + s.stats.spilled.Load() - s.consumers.queued.Load() - s.inMemberQueues.Load()
}

// errNoRoomRetained rejects a retained message that would exceed the memory budget.
var errNoRoomRetained = protocolErrorf(packets.ErrQuotaExceeded, "not enough memory for another retained message")

// mayRetain reports whether the memory budget allows retaining m. Retained messages may use three quarters of
// the budget, so that they alone cannot lock clients out, and may not grow while memory is tight. owner is as for mayHold.
func (mb *memoryBudget) mayRetain(m *Message, owner *Tenant) bool {
	s := mb.server
	if s.current.Load().MemoryBudget == 0 || len(m.Payload) == 0 {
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

// pendingLimit returns the outbound buffer size above which QoS 0 messages to a connection are dropped, unless
// isExempt.
func (mb *memoryBudget) pendingLimit() int {
	if limit := mb.bufferLimit.Load(); limit > 0 {
		return int(min(int64(mb.maximumPending()), limit))
	}
	return mb.maximumPending()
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
	return mb.server.retained.bytes.Load() + mb.server.collectors.memory.Load()
}
