package mqtt

import (
	"slices"
	"time"
)

// If the only durable receiver of a held message has acknowledged it, the message would be written only to be deleted.
// Its transaction is then replaced by an empty one, which leaves the store in the same state.
//
// The publisher's PUBACK still waits for that empty commit. It costs no I/O unless earlier commits have yet to be
// synced, and those include the deletions of the receiver's earlier messages. Without it, a crash could bring back an
// old message but not the newer one, and the receiver would be left with an outdated value. If the store reports that it
// has no such commits, the receiver's reader sends the PUBACK itself, so that no other goroutine is woken.

// quickAcksToHold is how many consecutive messages a receiver must have acknowledged within holdTime to count as quick.
const quickAcksToHold = 4

// isQuick reports whether the receiver is likely to acknowledge the next message within holdTime. It needs no lock.
func (b *backlog) isQuick() bool { return b.quickAcks.Load() >= quickAcksToHold }

// onlyDelivery returns the delivery that a PUBLISH's commit stores if it stores nothing else, or else the zero value.
func (c *commitEffects) onlyDelivery() durableDelivery {
	if len(c.deliveries) != 1 || c.deliveries[0].session.collector != nil && c.deliveries[0].session.groupQueue() == nil ||
		c.changes != nil || c.seals || c.records != nil || c.err != nil {
		return durableDelivery{}
	}
	return c.deliveries[0]
}

// markAcknowledged records that a successful PUBACK has removed a delivery from the backlog, and how long after the
// message's arrival. s.mu is held.
func (s *session) markAcknowledged(seq uint64, took instant) {
	b, h := s.backlog, &s.server.held
	switch {
	case time.Duration(took) >= holdTime, b.isLeaving(seq): // an outcome needs the write
		b.quickAcks.Store(0)
	case !b.isQuick():
		b.quickAcks.Add(1)
	}
	if !h.any.Load() {
		return
	}
	if until, removed := b.removed[seq]; removed && until == untilCommitDone {
		b.removed[seq] = acknowledgedEarly
		h.acknowledged.Store(true)
	}
}

// needsNoWrite reports whether a pending delivery is acknowledged, all earlier ones have settled, and no later one
// waits for its commit.
func (b *backlog) needsNoWrite(seq uint64) bool {
	return b.removed[seq] == acknowledgedEarly && seq == b.stable && len(b.uncertain) == 0 && len(b.moving)+len(b.leaving) == 0 && b.idle()
}

// finishAcknowledged is called by every reader after a batch of packets, with no session locked.
func (h *heldCommits) finishAcknowledged() {
	if !h.acknowledged.Load() || !h.acknowledged.Swap(false) {
		return
	}
	h.skipAcknowledged()
	h.server.completer.completeNow(h.takeSettled)
	if !h.any.Load() || h.batching.Active(time.Duration(h.server.clock.Now())) { // the others then share the next sync
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.releaseSkippedLocked()
	h.scheduleLocked()
}

// takeSettled removes the commits that have nothing to wait for, and appends them to list.
func (h *heldCommits) takeSettled(list []*commit) []*commit {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.list = slices.DeleteFunc(h.list, func(e heldCommit) bool {
		if e.settled {
			list = append(list, e.commit)
			e.acks.held.Store(false)
		}
		return e.settled
	})
	h.scheduleLocked()
	return list
}

// skipAcknowledged discards the held transactions that need no write.
func (h *heldCommits) skipAcknowledged() {
	if s := h.server; !h.any.Load() || !s.repair.isClean() || s.options.checkLease() != nil { // an empty commit does not find out that another node leads
		return
	}
	candidates := make([]durableDelivery, 0, 64)
	h.mu.Lock()
	for _, e := range h.list {
		candidates = append(candidates, e.only)
	}
	h.mu.Unlock()
	for i, d := range candidates {
		if d.session != nil {
			h.skip(i, d)
		}
	}
}

// skip discards the transaction of h.list[i] if that is still the one for d, and needs no write.
func (h *heldCommits) skip(i int, d durableDelivery) {
	s := d.session
	s.mu.Lock()
	defer s.unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	if i >= len(h.list) || h.list[i].only != d || s.ending || s.ended || !s.backlog.needsNoWrite(d.seq) {
		return
	}
	s.backlog.finishCommit(d.seq)
	e := &h.list[i]
	tx, ok := e.tx.(SettledReporter)
	e.settled = ok && tx.StoreIsSettled(e.level)
	e.tx.Dequeue(s.backlog.sessionID, d.seq) // for a store that counts both
	e.tx.Discard()
	h.server.stats.writesSkipped.Add(1)
	e.tx, e.only, e.commit.deliveries = nil, durableDelivery{}, e.commit.deliveries[:0]
}

func (e heldCommit) isSkipped() bool { return e.tx == nil }

// releaseSkippedLocked submits one empty commit for all discarded transactions.
func (h *heldCommits) releaseSkippedLocked() {
	if !slices.ContainsFunc(h.list, heldCommit.isSkipped) {
		return
	}
	commits, level := make([]*commit, 0, len(h.list)), StoreLazy
	for _, e := range h.list {
		if e.isSkipped() {
			commits, level = append(commits, e.commit), min(level, e.level)
		}
	}
	h.server.options.Store.Begin().Commit(level, func(err error) {
		for _, c := range commits {
			c.done(err)
		}
	})
	for _, e := range h.list {
		e.acks.held.Store(!e.isSkipped())
	}
	h.list = slices.DeleteFunc(h.list, heldCommit.isSkipped)
}
