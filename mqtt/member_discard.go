package mqtt

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// A client can discard its session while the member that has it is unreachable. The conflict record therefore outlives
// the provisional session, and carries the time of the discard. It ends only a session that has not been used since.

// maximumEndedConflicts limits, for each peer, the conflict records whose provisional sessions have ended.
const maximumEndedConflicts = 100_000

// recordSessionEnd records that a session has ended with its connection, as its client asked. That also
// discards the older session which the client meant to resume [MQTT-3.1.2-23]. m may be nil.
func (m *Members) recordSessionEnd(c *Client) {
	if m == nil || c.cleanStart || c.mayReturn() || errors.Is(c.endingReason(), errSessionElsewhere) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range *m.peers.Load() {
		if old := p.conflicts.get(c.clientID); old != nil {
			d := *old // a resolution of the old record no longer applies
			d.DiscardedAt, d.sent = clock.Microseconds(c.connectedAt), false
			p.conflicts.unsent[c.clientID] = &d
			m.storeConflict(&d, nil)
		}
	}
}

// lastDiscardLocked returns the latest discard of a ClientID that an unreachable member has yet to learn of. m.mu is held.
func (m *Members) lastDiscardLocked(clientID string) (last pendingChanges) {
	for _, p := range *m.peers.Load() {
		if d := p.conflicts.get(clientID); d != nil && d.DiscardedAt > last.DiscardedAt {
			last = pendingChanges{Owner: d.Owner, DiscardedAt: d.DiscardedAt}
		}
	}
	return last
}

// isDiscardedBy reports whether the session's client has discarded it at another member. If both sessions were created
// during a partition, a tie discards neither.
func (s *session) isDiscardedBy(theirs *sessionInfo, provisional bool) bool {
	if theirs.DiscardedAt == 0 || !s.server.members.isOpenTo(s.owner(), theirs.Owner) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.connectedAt < theirs.DiscardedAt || s.connectedAt == theirs.DiscardedAt && !provisional
}

// pruneConflicts drops the oldest records of ended sessions that exceed the limit.
func (p *peer) pruneConflicts() {
	m, x := p.members, &p.conflicts
	m.mu.Lock()
	all := slices.Collect(maps.Values(x.unsent))
	m.mu.Unlock()
	ended := slices.DeleteFunc(all, func(d *conflict) bool { return m.liveSession(d.ClientID) != nil })
	if len(ended) <= maximumEndedConflicts {
		return
	}
	slices.SortFunc(ended, func(a, b *conflict) int { return cmp.Compare(a.Since, b.Since) })
	excess := ended[:len(ended)-maximumEndedConflicts]
	for _, d := range excess {
		m.mu.Lock()
		if x.unsent[d.ClientID] == d {
			delete(x.unsent, d.ClientID)
			m.unstoreConflict(d)
			x.pruned--
		}
		m.mu.Unlock()
	}
	m.server.log.Warn("too many clients have come and gone while a member is unreachable: it may keep sessions that the earliest of them discarded, "+
		"and publish their wills; restart or remove the member", "member", p.name, "clients", len(excess), "limit", maximumEndedConflicts)
}
