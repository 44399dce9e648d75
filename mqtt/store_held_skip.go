package mqtt

import "slices"

// If the only durable receiver of a held message has acknowledged it, the message would be written only to be deleted.
// Its transaction is then replaced by an empty one, which leaves the store in the same state.
//
// The publisher's PUBACK still waits for that empty commit. It costs no I/O unless earlier commits have yet to be
// synced, and those include the deletions of the receiver's earlier messages. Without it, a crash could bring back an
// old message but not the newer one, and the receiver would be left with an outdated value.

// onlyDelivery returns the delivery that a PUBLISH's commit stores if it stores nothing else, or else the zero value.
func (c *commit) onlyDelivery() durableDelivery {
	if len(c.deliveries) != 1 || c.deliveries[0].session.collector != nil && c.deliveries[0].session.groupQueue() == nil || c.changes != nil || c.records != nil || c.err != nil {
		return durableDelivery{}
	}
	return c.deliveries[0]
}

// markAcknowledged records that a successful PUBACK has removed a delivery, if its commit is pending.
func (s *seqStates) markAcknowledged(seq uint64) {
	if until, removed := s.removed[seq]; removed && until == untilCommitDone {
		s.removed[seq] = acknowledgedEarly
	}
}

// needsNoWrite reports whether a pending delivery is acknowledged, all earlier ones have settled, and no later one
// waits for its commit.
func (b *backlog) needsNoWrite(seq uint64) bool {
	return b.removed[seq] == acknowledgedEarly && seq == b.stable && len(b.uncertain) == 0 && len(b.moving)+len(b.leaving) == 0 && b.idle()
}

// skipAcknowledged discards the held transactions that need no write. Only the completer calls it.
func (h *heldCommits) skipAcknowledged() {
	h.mu.Lock()
	for _, e := range h.list {
		h.candidates = append(h.candidates, e.only)
	}
	h.mu.Unlock()
	if s := h.server; s.repair.isClean() && s.options.checkLease() == nil { // an empty commit does not find out that another node leads
		for i, d := range h.candidates {
			if d.session != nil {
				h.skip(i, d)
			}
		}
	}
	clear(h.candidates)
	h.candidates = h.candidates[:0]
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
	e.tx.Dequeue(s.backlog.sessionID, d.seq) // for a store that counts both
	e.tx.Discard()
	h.server.stats.writesSkipped.Add(1)
	e.tx, e.commit.deliveries = nil, e.commit.deliveries[:0]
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
