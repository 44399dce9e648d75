package mqtt

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
)

// heldCommits delays the commit for a QoS 1 message, if that is likely to save a sync:
//
//   - Its only durable receiver has been quick to acknowledge. It may then need no write; see store_held_skip.go.
//   - Many quiet clients send (see socket.Batching). Their messages then share a sync, and in a cluster a Raft entry.
//   - Its client rarely sends, and Options.SyncDelay allows a longer wait.
//
// The PUBACK waits for the commit as always, and the delivery does not.
//
// To the rest of the server, a held commit looks like a publisher that is slow to commit. All are submitted together,
// in order, at the first of these events:
//
//   - One has been held for holdTime, or for Options.SyncDelay.
//   - One of their clients sends more, or its connection ends. So a client's commits keep their order.
//   - Another publication, or a call of Server.await, needs a write anyway.
//   - A durable session is deleted.
type heldCommits struct {
	server       *Server
	batching     socket.Batching
	timer        socket.Timer // runs while list is not empty
	any          atomic.Bool  // list is not empty, or is being submitted
	acknowledged atomic.Bool  // a receiver may have made a write unnecessary
	nextLog      atomic.Int64 // the instant from which logActive logs again

	mu   sync.Mutex   // held while commits are submitted, so that no later one overtakes them
	list []heldCommit // in the order of submission, and of due
}

const (
	// holdTime and holdSlack leave room for a busy event loop and a late timer in the 5 ms that a PUBACK may be delayed.
	holdTime  = 3 * time.Millisecond
	holdSlack = 500 * time.Microsecond
	// holdSilence is the pause after which a client's commit may be held. A client that sends as soon as it has a reply
	// would lose throughput.
	holdSilence = 5 * time.Millisecond
)

type heldCommit struct {
	tx      StoreTx         // nil if the write is skipped
	settled bool            // it is skipped, and no earlier write has yet to reach level
	only    durableDelivery // see commitEffects.onlyDelivery
	commit  *commit         // not valid after tx is submitted
	acks    *ackQueue
	level   StoreLevel
	due     instant
}

func (h *heldCommits) init(s *Server) {
	h.server, h.batching.Mode = s, socket.ForcedBatching()
	h.timer.Expired = h.releaseDue
}

// commitOrHold commits the transaction of a PUBLISH, whose acknowledgment has been deferred.
func (in *inbound) commitOrHold(pub *publication) {
	hold := in.holdFor(pub)
	if hold == 0 {
		in.commit(pub.durability.level(), in.acks, 1)
		return
	}
	tx, c := in.takeTx(in.acks, 1)
	in.server.held.add(heldCommit{tx: tx, only: c.onlyDelivery(), commit: c, acks: in.acks, level: pub.durability.level(), due: in.now + instant(hold)})
	in.server.stats.writesBatched.Add(1)
}

// logActive tells the operator that commits are held, at most once per hour.
func (h *heldCommits) logActive(now instant) {
	if next := h.nextLog.Load(); int64(now) >= next && h.nextLog.CompareAndSwap(next, int64(now)+int64(time.Hour)) {
		h.server.log.Info("batching the writes of quiet clients", "delay", holdTime)
	}
}

// holdFor returns how long the commit of a PUBLISH is held, or 0.
func (in *inbound) holdFor(pub *publication) time.Duration {
	switch {
	case !in.mayHold && in.syncDelay == 0, pub.sentQoS != 1, pub.qos != 1, in.acks.len() != 1:
		return 0
	case in.syncDelay > 0 && pub.durability == DurabilityFsync:
		return max(in.syncDelay, holdTime)
	case in.mayHold && in.shouldHold():
		return holdTime
	}
	return 0
}

// shouldHold counts a commit that can be held for holdTime, and reports whether that is likely to save a sync.
func (in *inbound) shouldHold() bool {
	h, now := &in.server.held, time.Duration(in.now)
	if in.quiet {
		h.batching.Count(now)
	}
	if in.quiet && h.batching.Active(now) {
		h.logActive(in.now)
		return true
	}
	receiver := in.txn.onlyDelivery().session
	return receiver != nil && (receiver.backlog.isQuick() || h.batching.Mode == socket.BatchingNever)
}

func (h *heldCommits) add(e heldCommit) {
	h.mu.Lock()
	defer h.mu.Unlock()
	e.acks.held.Store(true)
	i := len(h.list)
	for ; i > 0 && h.list[i-1].due > e.due; i-- { // the earlier ones are submitted with it
		h.list[i-1].due = e.due
	}
	if h.list = append(h.list, e); i == 0 {
		h.scheduleLocked()
	}
}

// scheduleLocked is called when the first of the list has changed.
func (h *heldCommits) scheduleLocked() {
	h.any.Store(len(h.list) > 0)
	if len(h.list) == 0 {
		h.timer.Stop()
		return
	}
	due := time.Duration(h.list[0].due)
	h.timer.Set(time.Duration(h.server.clock.Now()), due, due+holdSlack)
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
	h.scheduleLocked()
}

// releaseDue is called when the timer has expired. That may have been for commits that are already submitted.
func (h *heldCommits) releaseDue() {
	h.skipAcknowledged()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.releaseSkippedLocked()
	now := h.server.clock.Now()
	if len(h.list) > 0 && h.list[0].due > now {
		h.scheduleLocked()
		return
	}
	for _, e := range h.list {
		if e.due <= now && e.only.session != nil {
			e.only.session.backlog.quickAcks.Store(0)
		}
	}
	h.releaseLocked()
}
