package mqtt

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// A leaving member treats each of its durable sessions as provisional. The conflict record asks a peer to
// create an empty target session, and an ordinary merge does the rest.

const (
	// leaveBatch is the number of sessions that move at a time. Their clients wait for the move, and messages
	// published during it may arrive out of order.
	leaveBatch = 256
	// leaveRetryInterval is the pause before the remaining sessions are offered to the next peer.
	leaveRetryInterval = time.Second
)

// Leave starts moving all durable sessions to the other members, with their subscriptions and their QoS 1 and
// 2 messages. Delayed messages and the queues of collectors are not moved. Each session's client is
// disconnected once. From now on, a client that would get a new durable session here is rejected.
//
// The member may be stopped and removed when Leaving counts no sessions, Status shows no queued or in-flight
// messages, and no other member is Copying. A restart cancels leaving, but moves that have started continue.
// Calling Leave twice has no effect.
func (m *Members) Leave() error {
	if m.proxy == nil {
		return errors.New("leave: without MembersOptions.HandOn no client would find its session")
	}
	if len(*m.peers.Load()) == 0 {
		return fmt.Errorf("leave: %w: there is no other one", ErrMemberAway)
	}
	if name := m.anyUnlinked(); name != "" && !m.leaving.Load() {
		return fmt.Errorf("leave: %w: wait until %s is linked, or remove it", ErrMemberAway, name)
	}
	if !m.leaving.Swap(true) {
		m.server.log.Info("leaving: the durable sessions move to the other members")
		m.server.spawn(m.moveSessions)
	}
	return nil
}

// Leaving reports whether Leave was called and, if so, how many durable client sessions remain. It scans all
// sessions.
func (m *Members) Leaving() (leaving bool, sessions int) {
	if !m.leaving.Load() {
		return false, 0
	}
	return true, len(m.durableSessions())
}

// Copying reports whether the server is fetching the retained messages or histories of a member whose link
// has just come up. A leaving member must not be stopped while another member is copying.
func (m *Members) Copying() bool {
	behind := m.server.histories.links.isBehind()
	m.mu.Lock()
	defer m.mu.Unlock()
	return behind || slices.ContainsFunc(*m.peers.Load(), func(p *peer) bool { return p.link != nil && !p.retainedSynced })
}

func (m *Members) durableSessions() (all []*session) {
	m.server.registry.each(func(sess *session) bool {
		if sess.peer == nil && sess.collector == nil && sess.durable() {
			all = append(all, sess)
		}
		return true
	})
	return all
}

// moveSessions runs until the server stops, because a connected client can still make its session durable.
func (m *Members) moveSessions() {
	for round := uint64(0); ; round++ {
		for batch := range slices.Chunk(m.durableSessions(), leaveBatch) {
			offered := m.offer(batch, round)
			for slices.ContainsFunc(offered, func(d *conflict) bool { return m.isInConflict(d.ClientID) }) {
				if !m.server.wait(mergePollInterval) {
					return
				}
			}
		}
		if !m.server.wait(leaveRetryInterval) {
			return
		}
	}
}

// offer creates the conflict records that start moving sessions, skipping sessions that are already part of a
// merge. The records are stored before they are sent. Otherwise a crash could leave a target session that no
// record refers to, which would remain a duplicate forever.
func (m *Members) offer(batch []*session, round uint64) (offered []*conflict) {
	peers, changes := *m.peers.Load(), new(storeChanges)
	for _, sess := range batch {
		if len(peers) == 0 || m.liveSession(sess.clientID) != sess || m.isInConflict(sess.clientID) || sess.awaitsMerge() {
			continue
		}
		to := peers[(stableHash(sess.clientID)+round)%uint64(len(peers))]
		d := &conflict{Member: to.name, ClientID: sess.clientID, Leaves: true, pendingChanges: pendingChanges{Owner: sess.owner()}, stored: sess.backlog != nil}
		m.mu.Lock()
		m.storeConflict(d, changes)
		m.mu.Unlock()
		offered = append(offered, d)
	}
	stored := m.server.options.Store == nil || m.server.await(changes, DurabilityFsync) == nil
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range offered {
		p := m.byName[d.Member]
		if p == nil || !stored {
			m.unstoreConflict(d)
		} else if p.conflicts.get(d.ClientID) == nil {
			if p.conflicts.unsent[d.ClientID] = d; p.link != nil {
				signal(p.link.wake)
			}
		}
	}
	return offered
}

// acceptOffer creates and stores a target session for a leaving peer, and then answers its conflict record.
// If no target can be created, the resolution says that there is no session here, and the peer tries another
// member.
func (l *link) acceptOffer(theirs *sessionInfo) {
	m, s, changes := l.members, l.members.server, new(storeChanges)
	sess, made := m.liveSession(theirs.ClientID), false
	if sess == nil && !m.leaving.Load() && !s.memoryTight.Load() && !s.storeRefuses() {
		sess, made = l.createTarget(theirs, changes), true
	}
	s.spawn(func() {
		if sess != nil && sess.backlog != nil {
			sess.mu.Lock()
			sess.save(changes)
			sess.unlock()
			if s.await(changes, DurabilityFsync) != nil && made {
				s.deleteSession(sess, errSessionElsewhere)
			}
		}
		l.answerConflict(theirs, false)
		l.client.flush()
	})
}

// createTarget creates an empty target session. It returns nil if the ClientID already has a session.
func (l *link) createTarget(theirs *sessionInfo, changes *storeChanges) *session {
	m, s := l.members, l.members.server
	var b *backlog
	if s.options.Store != nil {
		s.retryErase(theirs.ClientID, changes)
		b = newBacklog(s.lastSessionID.Add(1))
		b.disconnectedAt = s.lastSeen()
	}
	m.mu.Lock()
	l.stateTransfers.expect(theirs.ClientID) // before a client can find the session
	m.mu.Unlock()
	from := &StoredClient{ClientID: theirs.ClientID, Username: theirs.Owner, Version: theirs.Version, SessionExpiryInterval: theirs.Expiry}
	sess := s.restoreOffline(from, b, false)
	if sess != nil {
		sess.mu.Lock()
		sess.connectedAt = cmp.Or(theirs.ConnectedAt, sess.connectedAt)
		sess.openDedupSet(true).lastPacketAt = math.MinInt64
		sess.storeDedupRecord(headerRecord, 0, asJSON(&sess.dedup.dedupHeader))
		sess.unlock()
	}
	return sess
}
