package mqtt

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
)

// heldCommits delays the commits for the QoS 1 messages of quiet clients while there are many (see socket.Batching),
// so that they share a sync, and in a cluster a Raft entry. The PUBACK waits for the commit as always, and the delivery
// does not.
//
// To the rest of the server, a held commit looks like a publisher that is slow to commit. All are submitted together,
// in order, at the first of these events:
//
//   - The oldest has been held for holdTime.
//   - One of their clients sends more, or its connection ends. So a client's commits keep their order.
//   - Another publication, or a call of Server.await, needs a write anyway.
//   - A durable session is deleted.
type heldCommits struct {
	server   *Server
	batching socket.Batching
	timer    *time.Timer // runs while list is not empty; the completer waits for it
	any      atomic.Bool // list is not empty, or is being submitted

	candidates []durableDelivery // scratch space of skipAcknowledged
	nextLog    atomic.Int64      // the instant from which logActive logs again

	mu   sync.Mutex // held while commits are submitted, so that no later one overtakes them
	list []heldCommit
}

// holdTime leaves room for a round of the event loop and a late timer in the 5 ms that a PUBACK may be delayed.
const holdTime = 3 * time.Millisecond

type heldCommit struct {
	tx     StoreTx         // nil if the write is skipped; see store_held_skip.go
	only   durableDelivery // see commit.onlyDelivery
	commit *commit         // not valid after tx is submitted
	acks   *ackQueue
	level  StoreLevel
	due    instant
}

func (h *heldCommits) init(s *Server) {
	h.server, h.batching.Mode, h.timer = s, socket.ForcedBatching(), time.NewTimer(forever)
	h.timer.Stop()
}

// commitOrHold commits the transaction of a PUBLISH, whose acknowledgment has been deferred.
func (in *inbound) commitOrHold(pub *publication) {
	if !in.shouldHold(pub) {
		in.commit(pub.durability.level(), in.acks, 1)
		return
	}
	tx, c := in.takeTx(in.acks, 1)
	in.server.held.add(heldCommit{tx: tx, only: c.onlyDelivery(), commit: c, acks: in.acks, level: pub.durability.level(), due: in.now + instant(holdTime)})
	in.server.stats.writesBatched.Add(1)
	in.server.held.logActive(in.now)
}

// logActive tells the operator that commits are held, at most once per hour.
func (h *heldCommits) logActive(now instant) {
	if next := h.nextLog.Load(); int64(now) >= next && h.nextLog.CompareAndSwap(next, int64(now)+int64(time.Hour)) {
		h.server.log.Info("batching the writes of quiet clients", "delay", holdTime)
	}
}

// shouldHold counts a commit that can be held, and reports whether there are enough of them.
func (in *inbound) shouldHold(pub *publication) bool {
	if !in.mayHold || pub.sentQoS != 1 || pub.qos != 1 || in.server.usesAckGroups() || in.acks.len() != 1 {
		return false
	}
	b, now := &in.server.held.batching, time.Duration(in.now)
	b.Count(now)
	return b.Active(now)
}

func (h *heldCommits) add(e heldCommit) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.list) == 0 {
		h.any.Store(true)
		h.timer.Reset(holdTime)
	}
	e.acks.held.Store(true)
	h.list = append(h.list, e)
}

// releaseHeldCommit submits the held commits if one of them is the client's.
func (in *inbound) releaseHeldCommit() {
	if in.acks != nil && in.acks.held.Load() {
		in.server.held.release()
	}
}

// release submits all held commits.
func (h *heldCommits) release() {
	if !h.any.Load() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.releaseLocked()
}

func (h *heldCommits) releaseLocked() {
	h.releaseSkippedLocked()
	for _, e := range h.list {
		e.tx.Commit(e.level, e.commit.onDone)
		e.acks.held.Store(false)
	}
	clear(h.list)
	h.list = h.list[:0]
	h.timer.Stop()
	h.any.Store(false)
}

// releaseDue is called when the timer has expired. That may have been for commits that are already submitted.
func (h *heldCommits) releaseDue() {
	h.skipAcknowledged()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.releaseSkippedLocked()
	if now := h.server.clock.Now(); len(h.list) > 0 && h.list[0].due > now {
		h.timer.Reset(time.Duration(h.list[0].due - now))
		return
	}
	h.releaseLocked()
}
