package mqtt

import (
	"maps"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// While a client has two sessions, an UNSUBSCRIBE at either must hold for the one that stays. Those at
// the stand-in go to the heir with the doubt. Those at the heir are remembered until the merge is over.

const (
	// maximumUnsubscribed bounds what is remembered of one client's UNSUBSCRIBEs, in bytes.
	maximumUnsubscribed = 32 << 10
	// heirTime is how long a linked member has said nothing about merges when they count as over. It must
	// be longer than mergePatience.
	heirTime = 15 * time.Second
)

// deeds are what the clients of a stand-in have done that takes something from the older session.
type deeds struct {
	Owner        string       `json:"owner,omitempty"` // of the stand-in at that time
	Clean        bool         `json:"clean,omitempty"` // Clean Start
	Unsubscribed unsubscribed `json:"unsubscribed,omitempty"`
	// DiscardedAt is when the client last discarded a session, in microseconds since 1970. Unlike Clean, it also
	// applies after the provisional session has ended or been replaced.
	DiscardedAt int64 `json:"discarded_at,omitempty"`
}

// of returns the deeds that count while a user owns the stand-in. Those from before it had an owner do not:
// the older session may be that user's, and would have refused their client.
func (x deeds) of(owner string) deeds {
	if x.Owner != owner {
		return deeds{Owner: owner}
	}
	return x
}

// unsubscribed says when a client has unsubscribed from filters, in microseconds since 1970. It is immutable.
type unsubscribed map[string]int64

// with returns a copy with more filters, as far as there is room.
func (x unsubscribed) with(filters []string, at time.Time) unsubscribed {
	size := 0
	for filter := range x {
		size += toldSize(filter)
	}
	more := make(unsubscribed, len(x)+1)
	maps.Copy(more, x)
	for _, filter := range filters {
		if _, known := more[filter]; !known {
			if size+toldSize(filter) > maximumUnsubscribed || topics.ValidFilter(filter) != nil {
				continue
			}
			size += toldSize(filter)
		}
		more[filter] = microsecondsOf(at)
	}
	return more
}

// heirs are the sessions here into which another member may be merging its own. They are guarded by Members.mu.
type heirs struct {
	byID    map[string]unsubscribed
	heardAt instant // of the last doubt or parcel
}

// noteUnsubscribed notes an UNSUBSCRIBE of a client that may have a second session; m may be nil.
func (m *Members) noteUnsubscribed(clientID string, filters []string, changes *storeChanges) {
	if m == nil {
		return
	}
	now := m.server.clock.lasting()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range *m.peers.Load() {
		if before, is := p.heirs.byID[clientID]; is {
			p.heirs.byID[clientID] = before.with(filters, now)
		}
		if old := p.doubts.get(clientID); old != nil {
			d := *old // a ruling on the old one does not count any more
			d.Unsubscribed, d.said = old.Unsubscribed.with(filters, now), false
			p.doubts.untold[clientID] = &d
			m.storeDoubt(&d, changes)
		}
	}
}

// factsFor returns what a doubt says about its session.
func (s *session) factsFor(d *doubt) *sessionFacts {
	facts := s.facts()
	facts.Since, facts.Leaves, facts.Unsubscribed = d.Since, d.Leaves, maps.Clone(d.of(facts.Owner).Unsubscribed)
	facts.DiscardedAt = d.of(facts.Owner).DiscardedAt
	s.mu.Lock()
	facts.Version, facts.ConnectedAt = s.version, s.connectedAt
	s.mu.Unlock()
	maps.DeleteFunc(facts.Unsubscribed, func(filter string, _ int64) bool { return s.subscriptionTo(filter) != nil })
	return facts
}

// inherit prepares a session for the merge of the member's: it loses the subscriptions that its client has
// ended there, unless the client has made them again here.
func (l *link) inherit(sess *session, from *sessionFacts) {
	m, s := l.members, l.members.server
	for filter, at := range from.Unsubscribed {
		if sub := sess.subscriptionTo(filter); sub != nil && sub.at <= s.clock.atMicroseconds(at) {
			s.unsubscribe(sess, filter, nil)
		}
	}
	if from.Expiry == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.heirs.byID == nil {
		l.heirs.byID = make(map[string]unsubscribed)
	}
	if _, is := l.heirs.byID[sess.clientID]; !is {
		l.heirs.byID[sess.clientID] = nil
	}
	l.heirs.heardAt = s.clock.now()
	if sess.durable() {
		l.bequests.expect(sess.clientID)
	}
}

// hasOverflowed reports whether the session's queue is full, or was and has not drained since.
func (s *session) hasOverflowed() bool {
	full := s.full(1, false)
	s.mu.Lock()
	defer s.mu.Unlock()
	return full || s.warnedFull
}

// parcelCame notes that the member is still merging, and returns what the client has unsubscribed from meanwhile.
func (l *link) parcelCame(clientID string, now instant) unsubscribed {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	l.heirs.heardAt = now
	return l.heirs.byID[clientID]
}

// forgetHeirs does so when the member's merges are over.
func (l *link) forgetHeirs(now instant) {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	if now-max(l.heirs.heardAt, l.began) >= instant(heirTime) {
		l.heirs.byID = nil
		l.bequests.giveUp()
	}
}

// isHeir reports whether a linked member may be merging a session into the one here. m.mu is held.
func (m *Members) isHeir(clientID string) bool {
	for _, p := range *m.peers.Load() {
		if _, is := p.heirs.byID[clientID]; is && p.link != nil {
			return true
		}
	}
	return false
}
