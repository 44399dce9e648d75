package mqtt

import (
	"maps"
	"slices"
	"time"
)

// An heir needs its ledger until no second copy can come. A census is an echo that also tells whether a member
// has stand-ins for this one. After one without any, all parcels are here; after the next, so is all that third
// members had queued for both sessions.

// censusInterval is how often ledgers are looked at.
const censusInterval = 5 * time.Second

// census has numbers of echoes; 0 is none.
type census struct {
	asked uint64 // the one that is under way
	clean uint64 // the last one, if it found no stand-in
	calm  uint64 // no second copy is still to come for what happened before this one
}

// closeLedgers closes those that are of no use any more. It is started by Serve and ends with the server.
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

// count ends the census if all members have answered. Members.mu is held.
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

// askCensus begins one, or asks again who has not answered, unless a member is away.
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
			_ = p.post(&parcel{Echo: x.asked, Census: true}) // it is asked for again
		}
	}
}

// hasStandIns reports whether a session here is being merged into one of the member, or may be later.
func (l *link) hasStandIns() bool {
	return !l.allRuled() || l.hasMergers() // in this order: a ruling begins the merge
}

// tendLedger closes the ledger if it may, and reports whether that takes another census.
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

// mayInherit reports whether something of a stand-in may still come for the session.
func (s *session) mayInherit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ledger != nil && s.ledger.Heir && !s.ledger.calm
}

// isInDoubt reports whether the session with a ClientID may still be merged into another.
func (m *Members) isInDoubt(clientID string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.merging[clientID] != nil || slices.ContainsFunc(*m.peers.Load(), func(p *peer) bool { return p.doubts.get(clientID) != nil })
}

// hasSentCopies reports whether the session is through with all that it had when this was first asked. s.mu is held.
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
