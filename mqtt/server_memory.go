package mqtt

import (
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// watchMemory compares memory use with the budget several times a second. Serve starts it, and it exits when
// the server stops.
func (s *Server) watchMemory() {
	timer := time.NewTimer(memoryInterval)
	defer timer.Stop()
	for {
		select {
		case <-s.done:
			return
		case <-timer.C:
		}
		begin := s.clock.Now()
		s.checkMemory()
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

// checkMemory sums the accounted memory and updates the pressure flags. It counts each message once per
// receiver, outbound buffers, retained messages, memory charged by hooks, and large packets being handled.
func (s *Server) checkMemory() {
	held := s.queueMemory() + s.longLivedMemory() + s.delayed.Memory() + s.histories.Memory()
	for _, c := range s.connections() {
		held += c.out.pendingHint.Load()
	}
	s.stats.held.Store(held)
	held += s.stats.reading.Load()
	s.memoryExhausted.Store(held >= s.options.MemoryBudget)
	tight := held >= s.options.MemoryBudget/8*7
	if tight != s.memoryTight.Swap(tight) {
		if tight {
			s.log.Warn("the memory budget is nearly spent: new connections and large packets are refused, publishers slowed down",
				"held_bytes", held, "budget_bytes", s.options.MemoryBudget)
		} else {
			s.log.Info("memory is back within the budget", "held_bytes", held)
		}
	}
}

// maximumQueueMemory is the total queue memory at which durable sessions spill as much as they can. Each then
// has one message, or minimumLoadedBytes of messages, in flight and none queued in memory. Other sessions
// count toward the total, but cannot spill.
const maximumQueueMemory = 256 << 20

// queuesFillMemory reports whether the queues together have reached maximumQueueMemory.
func (s *Server) queuesFillMemory() bool { return s.queueMemory() >= maximumQueueMemory }

// queueMemory returns the bytes in all queues and in-flight windows, counting a message once per receiver.
func (s *Server) queueMemory() int64 {
	held := s.stats.queuedBytes.Load()
	for i := range s.stats.shards {
		held += s.stats.shards[i].inflightBytes.Load()
	}
	return held
}

// queuesFull reports whether all queues together have reached MaximumQueuedMessages. It logs that once, and
// again only after usage has dropped to half.
func (s *Server) queuesFull() bool {
	full := s.atMaximumQueued()
	switch limit := s.options.Capabilities.MaximumQueuedMessages; {
	case full && !s.warnedFull.Swap(true):
		s.log.Warn("the queues of all sessions together are full", "maximum", limit)
	case !full && s.warnedFull.Load():
		s.warnedFull.Store(s.allQueued() > limit/2)
	}
	return full
}

func (s *Server) atMaximumQueued() bool {
	limit := s.options.Capabilities.MaximumQueuedMessages
	return limit > 0 && s.allQueued() >= limit
}

// allQueued returns the number of queued messages, excluding those for peers, which have their own limits.
func (s *Server) allQueued() int64 {
	return s.stats.queued.Load() + s.stats.spilled.Load() - s.members.queued()
}

// errNoRoomRetained rejects a retained message that would exceed the memory budget.
var errNoRoomRetained = protocolErrorf(packets.ErrQuotaExceeded, "there is no memory for another retained message")

// mayRetain reports whether the memory budget allows retaining m. Retained messages may use three quarters of
// the budget, so that they alone cannot lock clients out, and may not grow while memory is tight.
func (s *Server) mayRetain(m *Message) bool {
	if s.options.MemoryBudget == 0 || len(m.Payload) == 0 {
		return true
	}
	growth := m.size() - s.retained.sizeOf(m.Topic)
	return growth <= 0 || !s.memoryTight.Load() && s.longLivedMemory()+growth <= s.options.MemoryBudget/4*3
}

// pendingLimit returns the outbound buffer size above which QoS 0 messages to a connection are dropped.
func (s *Server) pendingLimit() int {
	limit := int(s.options.Capabilities.MaximumClientWritesPending)
	if s.memoryExhausted.Load() {
		return min(limit, buffer.Large)
	}
	return limit
}

// throttle delays a reader while the store is behind or memory is tight.
func (s *Server) throttle() {
	s.awaitPending()
	if !s.memoryTight.Load() {
		return
	}
	s.wait(slowReading)
}
