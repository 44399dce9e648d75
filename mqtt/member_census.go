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
const censusInterval = 5 * time.Second

// quiescenceCheck tracks those rounds by their barrier numbers. 0 means none.
type census struct {
	asked uint64 // the round in progress
	clean uint64 // the previous round, if it found no provisional session
	calm  uint64 // no duplicate can still arrive for merges that started before this round
}

// closeDedupSets closes the dedup sets that are no longer needed. It is started by Serve and ends with the
// server.
func (m *Members) closeLedgers() {
	var x census
	for m.server.wait(censusInterval) {
		m.mu.Lock()
		x.count(*m.peers.Load())
		all := slices.Collect(maps.Keys(m.ledgers))
		m.mu.Unlock()
		needed := false
		for _, sess := range all {
			needed = sess.tendLedger(x.calm) || needed
		}
		if needed {
			m.askCensus(&x)
		}
	}
}

// finishRound ends the current round if all peers have answered. Members.mu is held.
func (x *census) count(peers []*peer) {
	if x.asked == 0 || slices.ContainsFunc(peers, func(p *peer) bool { return p.echoed < x.asked }) {
		return
	}
	if slices.ContainsFunc(peers, func(p *peer) bool { return p.hadStandIns }) {
		x.clean = 0
	} else {
		x.calm, x.clean = max(x.calm, x.clean), x.asked
	}
	x.asked = 0
}

// sendQuiescenceCheck starts a round, or repeats it for the peers that have not answered. It does nothing
// while a peer is unreachable.
func (m *Members) askCensus(x *census) {
	peers := *m.peers.Load()
	if slices.ContainsFunc(peers, (*peer).isAway) {
		return
	}
	if x.asked == 0 {
		x.asked = m.nextEcho()
	}
	for _, p := range peers {
		if !p.hasEchoed(x.asked) {
			_ = p.post(&parcel{Echo: x.asked, Census: true}) // retried in the next interval
		}
	}
}

// hasProvisionalSessions reports whether a local session is being merged into one of the peer's, or may be
// later.
func (l *link) hasStandIns() bool {
	return !l.allRuled() || l.hasMergers() // in this order, because a resolution starts the merge
}

// closeDedupSetIfDone closes the session's dedup set if it is no longer needed, and reports whether that
// decision needs another quiescence check.
func (s *session) tendLedger(calm uint64) (needsCensus bool) {
	s.mu.Lock()
	defer s.unlock()
	m, x := s.server.members, s.ledger
	switch x.calm = x.echoes < calm; {
	case s.ended:
	case m.isInDoubt(s.clientID):
		return false
	case !x.Heir:
	case !x.calm:
		return true
	case !s.hasSentCopies():
		return false
	}
	s.emptyLedger()
	s.ledger = nil
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.ledgers, s)
	return false
}

// awaitsMerge reports whether data from a provisional session may still arrive for this session.
func (s *session) mayInherit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ledger != nil && s.ledger.Heir && !s.ledger.calm
}

// isInConflict reports whether the session with a ClientID may still be merged into another.
func (m *Members) isInDoubt(clientID string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.merging[clientID] != nil || slices.ContainsFunc(*m.peers.Load(), func(p *peer) bool { return p.doubts.get(clientID) != nil })
}

// hasDrainedDuplicates reports whether the session has delivered everything that it held when this method was
// first called. s.mu is held.
func (s *session) hasSentCopies() bool {
	x, b := s.ledger, s.backlog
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
		return next.place >= x.until
	}
	return b.from >= x.until
}
