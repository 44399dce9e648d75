package migration

import (
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// A barrier is a round trip through the queues of two members. Its acknowledgment proves that the peer has
// processed everything that was enqueued before the barrier, and that everything the peer had queued for this
// member by then has arrived.

// barrierRetryInterval is the time after which an unanswered barrier is sent again.
const barrierRetryInterval = 5 * time.Second

// barrier sends a barrier to the given peers and waits for their acknowledgments. It returns the unreachable
// third members that it stopped waiting for, and whether the link is still up.
func (l *Link) barrier(peers []*Peer) (missing []string, ok bool) {
	c := l.c
	c.mu.Lock()
	number := c.nextBarrierLocked()
	c.mu.Unlock()
	var retryAt [linkproto.MaximumMembers]clock.Instant
	for {
		done, now := true, c.now()
		missing = missing[:0]
		for i, p := range peers {
			c.mu.Lock()
			acked, unreachable := p.ackedBarrier >= number, p.isUnreachableLocked()
			c.mu.Unlock()
			switch {
			case acked:
			case unreachable && p != l.peer && now-l.startedAt >= clock.Instant(mergeTimeout):
				missing = append(missing, p.name)
			case unreachable || now < retryAt[i]:
				done = false
			default:
				done, retryAt[i] = false, now+clock.Instant(barrierRetryInterval)
				_ = p.queue.Enqueue(&TransferRecord{Barrier: number}) // retried after barrierRetryInterval
			}
		}
		if done || !l.conn.Pause(pollInterval) {
			return missing, done
		}
	}
}

// nextBarrierLocked returns a number higher than all previous ones, including those of earlier runs.
func (c *Coordinator) nextBarrierLocked() uint64 {
	c.lastBarrier = max(c.lastBarrier+1, uint64(linkproto.VersionAt(c.wallNow())))
	return c.lastBarrier
}

// isUnreachableLocked reports whether the peer cannot answer a barrier, because its link is down or stalled.
func (p *Peer) isUnreachableLocked() bool { return p.link == nil || p.link.conn.Stalled() }

func (l *Link) answerBarrier(number uint64) {
	if !l.conn.AwaitRouted() {
		return
	}
	provisional := !l.allResolved() || l.hasMerges()                                           // in this order, because a resolution starts the merge
	_ = l.peer.queue.Enqueue(&TransferRecord{BarrierAck: number, HasProvisional: provisional}) // the peer repeats an unanswered barrier
}

func (l *Link) handleBarrierAck(r *TransferRecord) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if p := l.peer; r.BarrierAck > p.ackedBarrier {
		p.ackedBarrier, p.hadProvisional = r.BarrierAck, r.HasProvisional
	}
}

// After a merge, the target session keeps its dedup set until no duplicate can arrive. To find out, we send a
// barrier to every peer and ask whether it still has sessions to merge into ours. One round in which all say no
// proves that all transfers have arrived. A second proves the same for messages that other peers had queued for
// either session.

// quiescenceCheck tracks those rounds by their barrier numbers. 0 means none.
type quiescenceCheck struct {
	current   uint64 // the round in progress
	clean     uint64 // the previous round, if it found no provisional session
	quiescent uint64 // no duplicate can still arrive for merges that started before this round
}

// LastBarrier returns the number of the last barrier sent. A target session records it when a merge starts.
func (c *Coordinator) LastBarrier() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastBarrier
}

// Quiescent finishes the current round if all peers have answered. No duplicate can arrive for a merge whose
// LastBarrier is less than the result.
func (c *Coordinator) Quiescent() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	q := &c.quiescence
	if q.current == 0 || slices.ContainsFunc(c.peers, func(p *Peer) bool { return p.ackedBarrier < q.current }) {
		return q.quiescent
	}
	if slices.ContainsFunc(c.peers, func(p *Peer) bool { return p.hadProvisional }) {
		q.clean = 0
	} else {
		q.quiescent, q.clean = max(q.quiescent, q.clean), q.current
	}
	q.current = 0
	return q.quiescent
}

// CheckQuiescence starts a round, or repeats it for the peers that have not answered. It does nothing while a
// peer is unreachable.
func (c *Coordinator) CheckQuiescence() {
	c.mu.Lock()
	if slices.ContainsFunc(c.peers, (*Peer).isUnreachableLocked) {
		c.mu.Unlock()
		return
	}
	if c.quiescence.current == 0 {
		c.quiescence.current = c.nextBarrierLocked()
	}
	number := c.quiescence.current
	unanswered := slices.DeleteFunc(slices.Clone(c.peers), func(p *Peer) bool { return p.ackedBarrier >= number })
	c.mu.Unlock()
	for _, p := range unanswered {
		_ = p.queue.Enqueue(&TransferRecord{Barrier: number, Quiescence: true}) // retried by the next call
	}
}
