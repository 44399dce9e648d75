package mqtt

import (
	"math"

	"github.com/linnetmq/linnet/internal/buffer"
)

// Backlogs may fill the memory budget, and no message is removed to make room: a stored queue continues on disk, and any other
// queue counts as full (but see server_memory_largest.go). Two allowances beyond the budget keep the other subscribers served:
//
//   - A session may use the reserve while it holds less than is left of it, so none gets more than half.
//   - A connected session always has guaranteedBytes for its queue, and as much for what it has sent.
//
// The limits apply from the first check of the budget on, and so not to what is restored at startup.
const (
	reserveShare    = 8 // the reserve is one part in this many of the budget
	guaranteedBytes = buffer.Large

	// A session that holds one part in largeSessionShare of the budget is limited without waiting for the next check.
	largeSessionShare = 32
)

// roomFor returns how many more bytes a session may have if it holds own bytes of the total held.
func (mb *memoryBudget) roomFor(own, held int64) int64 {
	free := mb.limit() - held
	return max(0, free, free+mb.limit()/reserveShare-own)
}

// limitSessions updates the limits after a check, which found held bytes in total, and largestBuffer of them in one
// outbound buffer.
func (mb *memoryBudget) limitSessions(held, largestBuffer int64) {
	large := mb.limit() / largeSessionShare
	mb.largeSession.Store(large)
	var limit int64
	switch {
	case !mb.exhausted.Load():
		limit = max(large, largestBuffer+mb.limit()-held)
	case mb.server.tenants == nil:
		limit = min(large, mb.roomFor(0, held)/2)
	}
	mb.bufferLimit.Store(max(limit, guaranteedBytes))
}

// unlimitedRoom leaves room for adding a queue's size.
const unlimitedRoom = math.MaxInt64 / 2

// memoryRoom returns how many more bytes the session may hold in memory, apart from guaranteedBytes. It uses current
// counts, since a fast publisher can fill a small budget between two checks. s.mu is held.
func (s *session) memoryRoom() int64 {
	mb := &s.server.memory
	large := mb.largeSession.Load()
	if large == 0 {
		return unlimitedRoom
	}
	own := s.heldBytes()
	if own >= large && s.endsAtBudget() {
		mb.large.update(s, own)
	}
	switch hasTenants := s.server.tenants != nil; {
	case hasTenants && s.outOfMemory():
		return 0
	case hasTenants: // what other tenants hold must not limit it
		return mb.roomFor(own, own)
	case own < large && !mb.exhausted.Load():
		return unlimitedRoom
	}
	return mb.roomFor(own, max(own, mb.inQueues()+mb.inBuffers.Load())+mb.elsewhere.Load())
}

// sentBytes returns the memory of the session's window and outbound buffer. s.mu is held.
func (s *session) sentBytes() int64 {
	if s.client == nil {
		return s.inflightBytes
	}
	return s.inflightBytes + s.client.out.pendingHint.Load()
}

// queueRoom returns how many more bytes may be queued in memory only. s.mu is held.
func (s *session) queueRoom() int64 {
	if s.client == nil && s.groupQueue() == nil {
		return s.memoryRoom()
	}
	return max(s.memoryRoom(), guaranteedBytes-s.ownedBytes())
}

// withMemoryRoom lowers the limits for a message that would be queued in memory only. s.mu is held.
func (s *session) withMemoryRoom(limits queueLimits) queueLimits {
	limits.bytes = min(limits.bytes, s.queuedBytes()+s.queueRoom())
	return limits
}

// needsSlowerPublisher reports whether d uses up scarce memory. Throttling its publisher lets a slow subscriber catch up
// without a loss. A stopped one soon has no room, and then throttles nobody. s.mu is held.
func (s *session) needsSlowerPublisher(d *delivery, limits queueLimits) bool {
	hasUnstoredBacklog := s.backlog == nil && !s.borrows(d) && s.ownedBytes() >= guaranteedBytes/4
	return hasUnstoredBacklog && s.server.memory.shortFor(s.tenant()) && limits.allow(s.queue.len, s.queue.bytes, d.msg.size())
}

// windowLacksMemory reports whether a window with messages in flight on c must stop growing. s.mu is held.
func (s *session) windowLacksMemory(c *Client) bool {
	return s.inflightBytes+c.out.pendingHint.Load() >= guaranteedBytes && s.largeWindowLacksMemory()
}

// largeWindowLacksMemory is separate so that windowLacksMemory is inlined.
func (s *session) largeWindowLacksMemory() bool {
	const copies = 3 // the next message in the window and in the buffer, and the one that an empty queue always accepts
	room := s.memoryRoom()
	return room != unlimitedRoom && room < copies*s.sentBytes()/int64(s.outstanding)
}

// mustSpill reports whether the session should load as little of its backlog as it can. s.mu is held.
func (s *session) mustSpill() bool {
	return s.server.memory.mustSpill() || s.memoryRoom() < maximumLoadedBytes
}
