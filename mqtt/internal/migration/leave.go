package migration

import (
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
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

// Leave starts moving all durable sessions to the peers. Calling it twice has no effect.
func (c *Coordinator) Leave() {
	if !c.leaving.Swap(true) {
		c.config.Log.Info("leaving: moving durable sessions to the other members")
		c.config.Go(c.moveSessions)
	}
}

// Leaving reports whether Leave was called.
func (c *Coordinator) Leaving() bool { return c.leaving.Load() }

// moveSessions runs until the server stops, because a connected client can still make its session durable.
func (c *Coordinator) moveSessions() {
	for round := uint64(0); ; round++ {
		for batch := range slices.Chunk(c.host.DurableSessions(), leaveBatch) {
			offered := c.offer(batch, round)
			for slices.ContainsFunc(offered, func(d *conflict) bool { return c.InConflict(d.ClientID) }) {
				if !clock.Sleep(c.config.Done, pollInterval) {
					return
				}
			}
		}
		if !clock.Sleep(c.config.Done, leaveRetryInterval) {
			return
		}
	}
}

// offer creates the conflict records that start moving sessions, skipping sessions that are already part of a
// merge. The records are stored before they are sent. Otherwise a crash could leave a target session that no
// record refers to, which would remain a duplicate forever.
func (c *Coordinator) offer(clientIDs []string, round uint64) (offered []*conflict) {
	peers := c.listPeers()
	for _, clientID := range clientIDs {
		sess := c.liveSession(clientID)
		if len(peers) == 0 || sess == nil || c.InConflict(clientID) {
			continue
		}
		if state := sess.State(); state.Expiry > 0 && !state.AwaitsMerge {
			to := peers[(linkproto.Hash(clientID)+round)%uint64(len(peers))]
			offered = append(offered, &conflict{
				Member: to.name, ClientID: clientID, Leaves: true, pendingChanges: pendingChanges{Owner: state.Owner}, stored: state.Stored,
			})
		}
	}
	err := c.host.Commit(func(put PutFunc) {
		for _, d := range offered {
			c.mu.Lock()
			c.storeLocked(d, put)
			c.mu.Unlock()
		}
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range offered {
		switch p := c.peerLocked(d.Member); {
		case p == nil || err != nil:
			c.unstoreLocked(d)
		case p.conflicts.get(d.ClientID) == nil:
			p.conflicts.unsent[d.ClientID] = d
		}
	}
	c.wakeLinksLocked()
	return offered
}

// acceptOffer creates and stores a target session for a leaving peer, and then answers its conflict report. If
// no target can be created, the resolution says that there is no session here, and the peer tries another member.
func (l *Link) acceptOffer(theirs *SessionInfo) {
	c, store := l.c, func() {}
	if sess := c.liveSession(theirs.ClientID); sess != nil {
		store = sess.Store
	} else if !c.Leaving() {
		store = c.host.CreateTarget(theirs, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			l.transfers.expect(theirs.ClientID)
		})
	}
	c.config.Go(func() {
		store()
		l.answerConflict(theirs, false)
		l.conn.Flush()
	})
}
