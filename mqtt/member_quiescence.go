package mqtt

import (
	"maps"
	"slices"
	"time"
)

// After a merge, the target session keeps its dedup set until no duplicate can arrive. To find out, we send a
// barrier to every peer and ask whether it still has sessions to merge into ours. One round in which all say
// no proves that all transfers have arrived. A second proves the same for messages that other peers had
// queued for either session.

// quiescenceInterval is how often dedup sets are checked for whether they are still needed.
const quiescenceInterval = 5 * time.Second

// quiescenceCheck tracks those rounds by their barrier numbers. 0 means none.
type quiescenceCheck struct {
	current   uint64 // the round in progress
	clean     uint64 // the previous round, if it found no provisional session
	quiescent uint64 // no duplicate can still arrive for merges that started before this round
}

// closeDedupSets closes the dedup sets that are no longer needed. It is started by Serve and ends with the
// server.
func (m *Members) closeDedupSets() {
	var x quiescenceCheck
	for m.server.wait(quiescenceInterval) {
		m.mu.Lock()
		x.finishRound(*m.peers.Load())
		all := slices.Collect(maps.Keys(m.dedupSessions))
		m.mu.Unlock()
		needed := false
		for _, sess := range all {
			needed = sess.closeDedupSetIfDone(x.quiescent) || needed
		}
		if needed {
			m.sendQuiescenceCheck(&x)
		}
	}
}

// finishRound ends the current round if all peers have answered. Members.mu is held.
func (x *quiescenceCheck) finishRound(peers []*peer) {
	if x.current == 0 || slices.ContainsFunc(peers, func(p *peer) bool { return p.ackedBarrier < x.current }) {
		return
	}
	if slices.ContainsFunc(peers, func(p *peer) bool { return p.hadProvisional }) {
		x.clean = 0
	} else {
		x.quiescent, x.clean = max(x.quiescent, x.clean), x.current
	}
	x.current = 0
}

// sendQuiescenceCheck starts a round, or repeats it for the peers that have not answered. It does nothing
// while a peer is unreachable.
func (m *Members) sendQuiescenceCheck(x *quiescenceCheck) {
	peers := *m.peers.Load()
	if slices.ContainsFunc(peers, (*peer).isUnreachable) {
		return
	}
	if x.current == 0 {
		x.current = m.nextBarrier()
	}
	for _, p := range peers {
		if !p.hasAckedBarrier(x.current) {
			_ = p.enqueue(&transferRecord{Barrier: x.current, Quiescence: true}) // retried in the next interval
		}
	}
}

// hasProvisionalSessions reports whether a local session is being merged into one of the peer's, or may be
// later.
func (l *link) hasProvisionalSessions() bool {
	return !l.allResolved() || l.hasMerges() // in this order, because a resolution starts the merge
}

// closeDedupSetIfDone closes the session's dedup set if it is no longer needed, and reports whether that
// decision needs another quiescence check.
func (s *session) closeDedupSetIfDone(calm uint64) (needsCensus bool) {
	s.mu.Lock()
	defer s.unlock()
	m, x := s.server.members, s.dedup
	switch x.quiescent = x.barrier < calm; {
	case s.ended:
	case m.isInConflict(s.clientID):
		return false
	case !x.IsTarget:
	case !x.quiescent:
		return true
	case !s.hasDrainedDuplicates():
		return false
	}
	s.clearDedupSet()
	s.dedup = nil
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.dedupSessions, s)
	return false
}

// awaitsMerge reports whether data from a provisional session may still arrive for this session.
func (s *session) awaitsMerge() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dedup != nil && s.dedup.IsTarget && !s.dedup.quiescent
}

// isInConflict reports whether the session with a ClientID may still be merged into another.
func (m *Members) isInConflict(clientID string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.merging[clientID] != nil || slices.ContainsFunc(*m.peers.Load(), func(p *peer) bool { return p.conflicts.get(clientID) != nil })
}

// hasDrainedDuplicates reports whether the session has delivered everything that it held when this method was
// first called. s.mu is held.
func (s *session) hasDrainedDuplicates() bool {
	x, b := s.dedup, s.backlog
	if s.openQueueLocked() != nil || len(x.flows) > 0 || len(s.resend) > 0 || s.client == nil && s.window.used > 0 {
		return false
	}
	if b == nil || !s.hasQueued() {
		return !s.hasQueued()
	}
	if x.until == 0 {
		x.until = b.next
	}
	if next := b.loaded.peek(); next != nil {
		return next.seq >= x.until
	}
	return b.from >= x.until
}
