package mqtt

import (
	"maps"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// While a client has two sessions, an UNSUBSCRIBE on either must apply to the one that survives. Those on the
// provisional session travel with the conflict record. Those on the target session are remembered until the
// merge is complete.

const (
	// maximumUnsubscribed limits the remembered UNSUBSCRIBE filters of one client, in bytes.
	maximumUnsubscribed = 32 << 10
	// mergeIdleTimeout is how long a linked peer must send nothing about merges before they are considered
	// complete. It must be longer than mergeTimeout.
	heirTime = 15 * time.Second
)

// pendingChanges records a Clean Start or UNSUBSCRIBE made on the provisional session. They are applied to
// the original session when the conflict is resolved.
type deeds struct {
	Owner        string       `json:"owner,omitempty"` // the owner of the provisional session at that time
	Clean        bool         `json:"clean,omitempty"` // Clean Start
	Unsubscribed unsubscribed `json:"unsubscribed,omitempty"`
	// DiscardedAt is when the client last discarded a session, in microseconds since 1970. Unlike Clean, it also
	// applies after the provisional session has ended or been replaced.
	DiscardedAt int64 `json:"discarded_at,omitempty"`
}

// forOwner returns the changes that apply while the given user owns the provisional session. Changes from
// before it had an owner do not apply: the original session may belong to that user, and would have rejected
// the anonymous client.
func (x deeds) of(owner string) deeds {
	if x.Owner != owner {
		return deeds{Owner: owner}
	}
	return x
}

// unsubscribed maps filters to the time at which a client unsubscribed, in microseconds since 1970. It is
// immutable.
type unsubscribed map[string]int64

// with returns a copy with additional filters, up to maximumUnsubscribed.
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

// mergeTargets holds the local sessions into which a peer may be merging its own. It is guarded by
// Members.mu.
type heirs struct {
	byID    map[string]unsubscribed
	heardAt instant // when the last conflict record or transfer record arrived
}

// recordUnsubscribe records an UNSUBSCRIBE from a client that may have a second session. m may be nil.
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
			d := *old // a resolution of the old record no longer applies
			d.Unsubscribed, d.said = old.Unsubscribed.with(filters, now), false
			p.doubts.untold[clientID] = &d
			m.storeDoubt(&d, changes)
		}
	}
}

// infoFor returns the description of the session to send with a conflict record.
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

// prepareTarget prepares a session to receive a merge from the peer. It removes the subscriptions that the
// client ended there, unless the client has since made them again here.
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

// hasOverflowed reports whether the session's queue is full, or was full and has not drained since.
func (s *session) hasOverflowed() bool {
	full := s.full(1, false)
	s.mu.Lock()
	defer s.mu.Unlock()
	return full || s.warnedFull
}

// recordTransfer records that the peer is still merging, and returns the filters from which the client has
// unsubscribed in the meantime.
func (l *link) parcelCame(clientID string, now instant) unsubscribed {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	l.heirs.heardAt = now
	return l.heirs.byID[clientID]
}

// expireTargets forgets the merge targets after mergeIdleTimeout.
func (l *link) forgetHeirs(now instant) {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	if now-max(l.heirs.heardAt, l.began) >= instant(heirTime) {
		l.heirs.byID = nil
		l.bequests.giveUp()
	}
}

// isMergeTarget reports whether a linked peer may be merging a session into the local one. m.mu is held.
func (m *Members) isHeir(clientID string) bool {
	for _, p := range *m.peers.Load() {
		if _, is := p.heirs.byID[clientID]; is && p.link != nil {
			return true
		}
	}
	return false
}
