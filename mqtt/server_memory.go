package mqtt

import (
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// watchMemory compares, a few times a second, what clients' queues and buffers
// hold with the budget. It is started by Serve and ends with the server.
func (s *Server) watchMemory() {
	timer := time.NewTimer(memoryInterval)
	defer timer.Stop()
	for {
		select {
		case <-s.done:
			return
		case <-timer.C:
		}
		begin := s.clock.now()
		s.checkMemory()
		took := time.Duration(s.clock.now() - begin)
		timer.Reset(pauseAfter(memoryInterval, took))
	}
}

// pauseAfter is how long to pause after periodic work that took a while, as it does
// with a million connections, so that it takes a twentieth of a core at most.
func pauseAfter(least, took time.Duration) time.Duration { return max(least, 20*took) }

const (
	memoryInterval = 100 * time.Millisecond
	slowReading    = 10 * time.Millisecond
)

// checkMemory counts what is held: a message once for each receiver, the bytes
// that wait for each connection, retained messages, what hooks have counted,
// and large packets being handled.
func (s *Server) checkMemory() {
	held := s.queueMemory() + s.longLivedMemory() + s.delayed.memoryUsage() + s.histories.tailBytes.Load()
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

// maximumQueueMemory is how many bytes of queues may be in memory before durable sessions
// leave all they can to the store: each then has one message, or minimumLoadedBytes of
// messages, in flight and none waiting in memory. Other sessions count too, but have
// nowhere else to keep theirs.
const maximumQueueMemory = 256 << 20

// queuesFillMemory reports whether all queues together have as much in memory as they should.
func (s *Server) queuesFillMemory() bool { return s.queueMemory() >= maximumQueueMemory }

// queueMemory is what queues and windows have in memory, a message once for each receiver.
func (s *Server) queueMemory() int64 {
	held := s.stats.queuedBytes.Load()
	for i := range s.stats.shards {
		held += s.stats.shards[i].inflightBytes.Load()
	}
	return held
}

// queuesFull reports whether the queues of all sessions hold as much as they may
// together. The log reports this once, and not again until usage has dropped to
// half.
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

// allQueued leaves out what waits for other members: that has limits of its own.
func (s *Server) allQueued() int64 {
	return s.stats.queued.Load() + s.stats.spilled.Load() - s.members.queued()
}

// errNoRoomRetained refuses a message that would be retained beyond the budget.
var errNoRoomRetained = protocolErrorf(packets.ErrQuotaExceeded, "there is no memory for another retained message")

// mayRetain reports whether the memory budget lets m become its topic's retained
// message. Such messages may take three quarters of it, so that they alone do
// not shut clients out, and may grow only while memory is not short.
func (s *Server) mayRetain(m *Message) bool {
	if s.options.MemoryBudget == 0 || len(m.Payload) == 0 {
		return true
	}
	growth := m.size() - s.retained.sizeOf(m.Topic)
	return growth <= 0 || !s.memoryTight.Load() && s.longLivedMemory()+growth <= s.options.MemoryBudget/4*3
}

// pendingLimit is how many bytes may wait for a connection before QoS 0 messages to
// it are dropped.
func (s *Server) pendingLimit() int {
	limit := int(s.options.Capabilities.MaximumClientWritesPending)
	if s.memoryExhausted.Load() {
		return min(limit, buffer.Large)
	}
	return limit
}

// throttle makes a reader wait a little while memory is short.
func (s *Server) throttle() {
	s.awaitPending()
	if !s.memoryTight.Load() {
		return
	}
	s.wait(slowReading)
}
