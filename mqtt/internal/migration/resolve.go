package migration

import (
	"maps"
	"math/rand/v2"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// sendConflicts reports unsent conflict records to the peer, as far as conflictWindow allows.
func (l *Link) sendConflicts() {
	c, set := l.c, &l.peer.conflicts
	var next []*conflict
	c.mu.Lock()
	for clientID, d := range set.unsent {
		if len(set.awaiting) >= conflictWindow || l.peer.link != l {
			break
		}
		if set.awaiting[clientID] == nil {
			set.awaiting[clientID], next = d, append(next, d)
			delete(set.unsent, clientID)
		}
	}
	c.mu.Unlock()
	for _, d := range next {
		switch sess := c.liveSession(d.ClientID); {
		case sess != nil:
			l.sendConflict(d, d.report(sess))
		case l.hasFlags && !d.Leaves: // release 0.3.0 would treat it as an existing session
			l.sendConflict(d, &SessionInfo{
				ClientID: d.ClientID, Owner: d.Owner, Since: d.Since, ConnectedAt: d.ConnectedAt, DiscardedAt: d.DiscardedAt, Ended: true,
			})
		default:
			l.handleResolution(&SessionInfo{ClientID: d.ClientID}, false)
		}
	}
}

// report returns the description of a conflict record's session that is sent to the peer.
func (d *conflict) report(sess Session) *SessionInfo {
	state := sess.State()
	info, changes := state.info(d.ClientID), d.forOwner(state.Owner)
	info.Since, info.Leaves, info.Version, info.ConnectedAt = d.Since, d.Leaves, state.Version, state.ConnectedAt
	info.Unsubscribed, info.DiscardedAt = maps.Clone(changes.Unsubscribed), changes.DiscardedAt
	if len(info.Unsubscribed) > 0 {
		for _, sub := range sess.Subscriptions() { // the client has subscribed again
			delete(info.Unsubscribed, sub.Filter)
		}
	}
	return info
}

// sendConflict queues a report, unless it was already sent or must wait for the resolution of an earlier one.
func (l *Link) sendConflict(d *conflict, info *SessionInfo) {
	set, body := &l.peer.conflicts, encode(info)
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if l.peer.link != l {
		return
	}
	if set.awaiting[d.ClientID] == nil && set.unsent[d.ClientID] == d {
		set.awaiting[d.ClientID] = d
		delete(set.unsent, d.ClientID)
	}
	if set.awaiting[d.ClientID] == d && !d.sent {
		d.sent = true
		l.conn.Send(linkproto.TopicConflict, d.forOwner(info.Owner).Clean, body)
	}
}

func (l *Link) handleConflict(theirs *SessionInfo, clean bool) {
	if theirs.Leaves && theirs.Expiry > 0 {
		l.acceptOffer(theirs)
	} else {
		l.answerConflict(theirs, clean)
	}
}

// answerConflict applies a client's connection at the peer to its local Will and session, and replies with a
// resolution.
func (l *Link) answerConflict(theirs *SessionInfo, clean bool) {
	c := l.c
	sess := c.liveSession(theirs.ClientID)
	c.mu.Lock()
	own := l.peer.conflicts.get(theirs.ClientID)
	c.mu.Unlock()
	if own != nil && sess != nil {
		l.sendConflict(own, own.report(sess)) // before the resolution removes the peer's record, so that both sides apply the same rule
	}
	switch canceled := c.cancelWills(theirs); {
	case sess != nil && c.isDiscarded(sess.State(), own != nil, theirs):
		l.resolveWhenStored(theirs.ClientID, l.evict(theirs.ClientID, sess))
	case sess != nil && !theirs.Ended:
		l.resolve(sess, own != nil, theirs, clean)
	case canceled:
		l.resolveWhenStored(theirs.ClientID, func() {})
	default:
		l.sendResolution(&SessionInfo{ClientID: theirs.ClientID}, false)
	}
}

// cancelWills cancels the Wills of the connections that a client had here before it connected to the peer.
func (c *Coordinator) cancelWills(theirs *SessionInfo) (removedFromStore bool) {
	returnedAt := theirs.ConnectedAt
	if returnedAt == 0 { // release 0.3.0
		returnedAt = theirs.Since
	}
	return !theirs.Leaves && returnedAt != 0 && c.host.CancelWills(theirs.ClientID, theirs.Owner, returnedAt)
}

// isDiscarded reports whether a session's client has discarded it at the peer. If both sessions are
// provisional, a tie discards neither.
func (c *Coordinator) isDiscarded(ours State, provisional bool, theirs *SessionInfo) bool {
	if theirs.DiscardedAt == 0 || !c.IsOpenTo(ours.Owner, theirs.Owner) {
		return false
	}
	return ours.ConnectedAt < theirs.DiscardedAt || ours.ConnectedAt == theirs.DiscardedAt && !provisional
}

// resolve decides between the peer's provisional session and a local one. The local session is older, and
// survives if the client can resume it. If both are provisional, a durable session wins, and otherwise the
// member whose name sorts first.
func (l *Link) resolve(sess Session, provisional bool, theirs *SessionInfo, clean bool) {
	c, ours := l.c, sess.State().info(theirs.ClientID)
	open := c.IsOpenTo(ours.Owner, theirs.Owner)
	var wins bool
	switch durable := ours.Expiry > 0; {
	case !provisional:
		wins = !clean && durable || !open
	case durable != (theirs.Expiry > 0):
		wins = durable
	default:
		wins = c.config.Name < l.peer.name
	}
	switch {
	case wins && open:
		sess.BecomeTarget(theirs)
		l.addTarget(sess, theirs)
		ours.Filters = sess.CompleteFilters(theirs.Since)
	case !wins && !provisional: // otherwise the resolution of our own record ends the session
		c.config.Go(l.evict(theirs.ClientID, sess))
	}
	l.sendResolution(ours, wins)
}

func (l *Link) sendResolution(ours *SessionInfo, keepsSession bool) {
	l.conn.Send(linkproto.TopicResolution, keepsSession, encode(ours))
}

// resolveWhenStored makes a change and, once it is stored, replies that there is no conflicting session. The
// peer then drops its record, so a crash must not bring back a discarded session or a canceled Will.
func (l *Link) resolveWhenStored(clientID string, change func()) {
	l.c.config.Go(func() {
		_ = l.c.host.Commit(func(PutFunc) { change() }) // the store repair retries failed deletions
		l.sendResolution(&SessionInfo{ClientID: clientID}, false)
		l.conn.Flush()
	})
}

// evict hides a session that has lost to the peer's, and returns the function that ends it.
func (l *Link) evict(clientID string, sess Session) (end func()) {
	l.c.logSession("session discarded: another member has a session with this client ID", "client_id", clientID, "member", l.peer.name)
	return sess.Evict()
}

// handleResolution handles the peer's answer to a conflict report. peerWins means that the peer keeps its own
// session.
func (l *Link) handleResolution(theirs *SessionInfo, peerWins bool) {
	c, set := l.c, &l.peer.conflicts
	sess := c.liveSession(theirs.ClientID)
	var resumable, merges bool
	loses := peerWins && sess != nil
	if loses {
		ours := sess.State()
		resumable = theirs.Expiry > 0 && c.IsOpenTo(theirs.Owner, ours.Owner)
		merges = resumable && ours.Expiry > 0
	}
	c.mu.Lock()
	d := set.awaiting[theirs.ClientID]
	delete(set.awaiting, theirs.ClientID)
	switch {
	case d == nil || set.unsent[theirs.ClientID] != nil: // the client has connected since, so the next resolution applies
		loses = false
	case merges && c.merging[d.ClientID] == nil:
		d.Merges, d.Target, d.TransferID = true, theirs, newTransferID()
		c.merging[d.ClientID] = d
		c.storeLocked(d, nil)
		l.scheduleInflightStateLocked(d)
	default:
		c.unstoreLocked(d)
	}
	c.mu.Unlock()
	l.conn.Wake()
	switch {
	case !loses:
	case merges:
		sess.Disconnect()
	default:
		if resumable {
			l.forwardWill(sess, theirs)
		}
		c.config.Go(l.evict(theirs.ClientID, sess))
	}
}

// forwardWill gives the Will of a connected client to the durable session that it will resume at the peer. It
// is for a provisional session that is not durable, and therefore not merged.
func (l *Link) forwardWill(sess Session, target *SessionInfo) {
	if state := sess.ExportWill(); state != nil {
		state.Address, state.TransferID = target.addressFor(state.Owner), newTransferID()
		l.conn.Send(linkproto.TopicInflightState, true, encode(state))
	}
}

// newTransferID returns a random number other than 0.
func newTransferID() uint64 { return rand.Uint64() | 1 }
