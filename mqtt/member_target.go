package mqtt

import (
	"maps"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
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
	mergeIdleTimeout = 15 * time.Second
)

// pendingChanges records a Clean Start or UNSUBSCRIBE made on the provisional session. They are applied to
// the original session when the conflict is resolved.
type pendingChanges struct {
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
func (x pendingChanges) forOwner(owner string) pendingChanges {
	if x.Owner != owner {
		return pendingChanges{Owner: owner}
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
		size += advertisedSize(filter)
	}
	more := make(unsubscribed, len(x)+1)
	maps.Copy(more, x)
	for _, filter := range filters {
		if _, known := more[filter]; !known {
			if size+advertisedSize(filter) > maximumUnsubscribed || topics.ValidFilter(filter) != nil {
				continue
			}
			size += advertisedSize(filter)
		}
		more[filter] = clock.Microseconds(at)
	}
	return more
}

// mergeTargets holds the local sessions into which a peer may be merging its own. It is guarded by
// Members.mu.
type mergeTargets struct {
	byID         map[string]unsubscribed
	lastActivity instant // when the last conflict record or transfer record arrived
}

// recordUnsubscribe records an UNSUBSCRIBE from a client that may have a second session. m may be nil.
func (m *Members) recordUnsubscribe(clientID string, filters []string, changes *storeChanges) {
	if m == nil {
		return
	}
	now := m.server.clock.WallNow()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range *m.peers.Load() {
		if before, is := p.mergeTargets.byID[clientID]; is {
			p.mergeTargets.byID[clientID] = before.with(filters, now)
		}
		if old := p.conflicts.get(clientID); old != nil {
			d := *old // a resolution of the old record no longer applies
			d.Unsubscribed, d.sent = old.Unsubscribed.with(filters, now), false
			p.conflicts.unsent[clientID] = &d
			m.storeConflict(&d, changes)
		}
	}
}

// infoFor returns the description of the session to send with a conflict record.
func (s *session) infoFor(d *conflict) *sessionInfo {
	info := s.facts()
	info.Since, info.Leaves, info.Unsubscribed = d.Since, d.Leaves, maps.Clone(d.forOwner(info.Owner).Unsubscribed)
	info.DiscardedAt = d.forOwner(info.Owner).DiscardedAt
	s.mu.Lock()
	info.Version, info.ConnectedAt = s.version, s.connectedAt
	s.mu.Unlock()
	maps.DeleteFunc(info.Unsubscribed, func(filter string, _ int64) bool { return s.subscriptionTo(filter) != nil })
	return info
}

// prepareTarget prepares a session to receive a merge from the peer. It removes the subscriptions that the
// client ended there, unless the client has since made them again here.
func (l *link) prepareTarget(sess *session, from *sessionInfo) {
	m, s := l.members, l.members.server
	for filter, at := range from.Unsubscribed {
		if sub := sess.subscriptionTo(filter); sub != nil && sub.at <= s.clock.AtMicroseconds(at) {
			s.unsubscribe(sess, filter, nil)
		}
	}
	if from.Expiry == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.mergeTargets.byID == nil {
		l.mergeTargets.byID = make(map[string]unsubscribed)
	}
	if _, is := l.mergeTargets.byID[sess.clientID]; !is {
		l.mergeTargets.byID[sess.clientID] = nil
	}
	l.mergeTargets.lastActivity = s.clock.Now()
	if sess.durable() {
		l.stateTransfers.expect(sess.clientID)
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
func (l *link) recordTransfer(clientID string, now instant) unsubscribed {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	l.mergeTargets.lastActivity = now
	return l.mergeTargets.byID[clientID]
}

// expireTargets forgets the merge targets after mergeIdleTimeout.
func (l *link) expireTargets(now instant) {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	if now-max(l.mergeTargets.lastActivity, l.startedAt) >= instant(mergeIdleTimeout) {
		l.mergeTargets.byID = nil
		l.stateTransfers.releaseWaiters()
	}
}

// isMergeTarget reports whether a linked peer may be merging a session into the local one. m.mu is held.
func (m *Members) isMergeTarget(clientID string) bool {
	for _, p := range *m.peers.Load() {
		if _, is := p.mergeTargets.byID[clientID]; is && p.link != nil {
			return true
		}
	}
	return false
}
