package mqtt

import (
	"crypto/sha256"
	"encoding/json"
	"math/rand/v2"
	"slices"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// A session that is created while a peer cannot be asked is provisional, and gets a conflict record. The
// record is sent to the peer when its link is up again. If the peer also has a session for the ClientID, its
// resolution decides which of the two survives. member_merge.go has the overview.

const (
	// conflictWindow is the maximum number of conflict records that await a resolution on one link.
	conflictWindow = 1024
	// conflictsNotebook stores the conflict records as JSON.
	conflictsNotebook = "members/doubts"
)

// conflict records that a local session may have a counterpart at one peer.
type conflict struct {
	Member   string `json:"member"`
	ClientID string `json:"client_id"`
	Since    int64  `json:"since,omitempty"`  // when the session was created, in microseconds since 1970; 0 if unknown
	Leaves   bool   `json:"leaves,omitempty"` // this member is leaving, and asks the peer to create a target session
	// ConnectedAt is the time of the CONNECT that created this record, in microseconds since 1970; 0 if
	// release 0.3.0 wrote it.
	ConnectedAt int64 `json:"connected_at,omitempty"`
	// Target describes the peer's session. It is nil before the resolution.
	Target     *sessionInfo     `json:"heir,omitempty"`
	Merges     bool             `json:"merges,omitempty"`  // the session is being merged into Target
	TransferID uint64           `json:"bequest,omitempty"` // identifies the transfer of in-flight state
	Will       *transferredWill `json:"will,omitempty"`
	// Awaits lists the third members whose messages are all that the merge still has to move.
	Awaits []string `json:"awaits,omitempty"`

	pendingChanges

	stored bool
	sent   bool // sent on the current link

	stateDueSince instant // when the transfer of in-flight state was scheduled
	stateSentOn   *link   // the link on which the in-flight state was sent; nil while it is pending
}

// sessionInfo describes a session in a conflict record or a resolution that is sent to a peer.
type sessionInfo struct {
	ClientID string   `json:"client_id"`
	Number   uint64   `json:"number,omitempty"` // distinguishes it from later sessions with the same ClientID
	Owner    string   `json:"owner,omitempty"`
	Expiry   uint32   `json:"expiry,omitempty"`  // Session Expiry Interval
	Filters  []string `json:"filters,omitempty"` // only in a resolution: the queueingFilters that are older than the other session

	// Only in a conflict record.
	Since        int64           `json:"since,omitempty"`
	Unsubscribed unsubscribed    `json:"unsubscribed,omitempty"`
	Leaves       bool            `json:"leaves,omitempty"`
	Version      packets.Version `json:"version,omitempty"`
	ConnectedAt  int64           `json:"connected_at,omitempty"` // time of the client's last CONNECT, in microseconds since 1970
	DiscardedAt  int64           `json:"discarded_at,omitempty"` // see pendingChanges
	Ended        bool            `json:"ended,omitempty"`        // the session no longer exists
}

func (s *session) facts() *sessionInfo {
	return &sessionInfo{ClientID: s.clientID, Number: s.number(), Owner: s.owner(), Expiry: s.expiry.Load()}
}

func (s *session) number() uint64 {
	if s.backlog != nil {
		return s.backlog.sessionID
	}
	return s.key
}

// asJSON encodes one of the plain structs that members exchange.
func asJSON(v any) []byte {
	b, _ := json.Marshal(v) // cannot fail for strings and numbers
	return b
}

// conflictSet holds the conflict records for one peer, by ClientID. It is guarded by Members.mu.
type conflictSet struct {
	unsent, awaiting map[string]*conflict
	pruned           int // the number of records left after the last pruning
}

// get returns the latest record for a ClientID, or nil.
func (x *conflictSet) get(clientID string) *conflict {
	if d := x.unsent[clientID]; d != nil {
		return d
	}
	return x.awaiting[clientID]
}

func (x *conflictSet) len() int { return len(x.unsent) + len(x.awaiting) }

func (x *conflictSet) markUnsent() {
	for clientID := range x.awaiting {
		x.unsent[clientID] = x.get(clientID)
		x.unsent[clientID].sent = false
	}
	clear(x.awaiting)
}

// recordConflicts creates the conflict records for the session that a client has just been given, before that
// session is stored. m may be nil.
func (m *Members) recordConflicts(c *Client, a *attachment, answers claimAnswers, changes *storeChanges) {
	if m == nil {
		return
	}
	unasked := answers.unanswered | answers.haveWills
	var crowded []*peer
	owner, conflicted := a.session.owner(), false
	m.mu.Lock()
	resumed := m.merging[c.clientID]
	delete(m.merging, c.clientID)
	for _, p := range *m.peers.Load() {
		x := &p.conflicts
		old := x.get(c.clientID)
		switch {
		case resumed != nil && resumed.Member == p.name:
			old = resumed
		case unasked&p.bit == 0 && (old == nil || a.present && old.Owner == owner):
			continue
		}
		d := &conflict{
			Member: p.name, ClientID: c.clientID, ConnectedAt: clock.Microseconds(c.connectedAt),
			pendingChanges: pendingChanges{Owner: owner, Clean: c.cleanStart}, stored: m.server.options.Store != nil,
		}
		switch {
		case !a.present:
			d.Since, d.DiscardedAt = clock.Microseconds(m.server.clock.WallNow()), answers.discard.forOwner(owner).DiscardedAt
			if c.cleanStart {
				d.DiscardedAt = d.ConnectedAt
			} else if old != nil {
				d.DiscardedAt = max(d.DiscardedAt, old.forOwner(owner).DiscardedAt)
			}
		case old != nil:
			d.Since, d.pendingChanges = old.Since, old.forOwner(owner)
		}
		conflicted = true
		m.storeConflict(d, changes)
		if x.unsent[c.clientID] = d; len(x.unsent) > 2*x.pruned+conflictWindow {
			x.pruned, crowded = len(x.unsent), append(crowded, p)
		}
	}
	if conflicted {
		m.updateAssignIDsLocked()
		m.wakeLinksLocked()
	}
	m.mu.Unlock()
	if conflicted {
		a.session.enableDedup(false)
		if !a.present {
			a.session.offsetPacketIDs()
		}
	}
	for _, p := range crowded {
		p.pruneConflicts()
	}
}

// dropConflicts drops the conflict records and unfinished merges of a member that was removed. Their sessions
// stay here.
func (p *peer) dropConflicts() {
	m := p.members
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, all := range []map[string]*conflict{m.merging, p.conflicts.unsent, p.conflicts.awaiting} {
		for clientID, d := range all {
			if d.Member == p.name {
				delete(all, clientID)
				m.unstoreConflict(d)
			}
		}
	}
	m.updateAssignIDsLocked()
}

// storeConflict writes a conflict record, if there is a store. Members.mu is held.
func (m *Members) storeConflict(d *conflict, changes *storeChanges) {
	if d.stored {
		m.putHashedRecord(conflictsNotebook, d.Member+"/"+d.ClientID, asJSON(d), changes)
	}
}

// unstoreConflict deletes a stored conflict record. d may be nil. Members.mu is held.
func (m *Members) unstoreConflict(d *conflict) {
	if d != nil && d.stored {
		m.putHashedRecord(conflictsNotebook, d.Member+"/"+d.ClientID, nil, nil)
	}
}

// putHashedRecord commits a record under the hash of its name, because a name may exceed the maximum key
// length.
func (m *Members) putHashedRecord(notebook, name string, value []byte, changes *storeChanges) {
	tx := m.server.options.Store.Begin()
	if notes, ok := tx.(NoteTx); ok {
		key := sha256.Sum256([]byte(name))
		notes.PutNote(notebook, Note{Key: string(key[:16]), Value: value})
	}
	m.server.commitChange(tx, changes, nil)
}

// loadConflicts reads the conflict records of an earlier run, and deletes those for former members.
func (m *Members) loadConflicts() {
	var all []*conflict
	err := m.server.Notebook(conflictsNotebook).Range("", "", func(_ string, value []byte) bool {
		if d := (&conflict{stored: true}); json.Unmarshal(value, d) == nil {
			all = append(all, d)
		}
		return true
	})
	if err != nil {
		m.server.log.Error("cannot read which sessions were made while a member was away: two members may keep one client identifier", "err", err)
	}
	for _, d := range all {
		if sess := m.server.registry.find(d.ClientID); sess != nil {
			sess.enableDedup(false)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range all {
		switch p := m.byName[d.Member]; {
		case p == nil || !p.configured:
			m.unstoreConflict(d)
		case d.Merges && d.Target != nil:
			m.merging[d.ClientID] = d
		default:
			p.conflicts.unsent[d.ClientID] = d
		}
	}
}

// sendConflicts sends unsent conflict records to the peer, as far as conflictWindow allows.
func (l *link) sendConflicts() {
	m, x := l.members, &l.conflicts
	var next []*conflict
	m.mu.Lock()
	for clientID, d := range x.unsent {
		if len(x.awaiting) >= conflictWindow || l.link != l {
			break
		}
		if x.awaiting[clientID] == nil {
			x.awaiting[clientID], next = d, append(next, d)
			delete(x.unsent, clientID)
		}
	}
	m.mu.Unlock()
	for _, d := range next {
		if sess := m.liveSession(d.ClientID); sess != nil {
			l.sendConflict(d, sess.infoFor(d))
		} else if l.hasFlags && !d.Leaves { // release 0.3.0 would treat it as an existing session
			l.sendConflict(d, &sessionInfo{
				ClientID: d.ClientID, Owner: d.Owner, Since: d.Since, ConnectedAt: d.ConnectedAt, DiscardedAt: d.DiscardedAt, Ended: true,
			})
		} else {
			l.handleResolution(&sessionInfo{ClientID: d.ClientID}, false)
		}
	}
}

// sendConflict queues a conflict record, unless it was already sent or must wait for the resolution of an
// earlier one.
func (l *link) sendConflict(d *conflict, info *sessionInfo) {
	x, b := &l.conflicts, asJSON(info)
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	if x.awaiting[d.ClientID] == nil && x.unsent[d.ClientID] == d && l.link == l {
		x.awaiting[d.ClientID] = d
		delete(x.unsent, d.ClientID)
	}
	if x.awaiting[d.ClientID] == d && !d.sent && l.link == l {
		d.sent = true
		l.sendControl(topicConflict, d.forOwner(info.Owner).Clean, b)
	}
}

// decodeSessionInfo passes a conflict record or a resolution to its handler. Malformed ones are ignored.
func decodeSessionInfo(b []byte, yes bool, handle func(*sessionInfo, bool)) {
	if info := new(sessionInfo); json.Unmarshal(b, info) == nil {
		handle(info, yes)
	}
}

func (l *link) handleConflict(theirs *sessionInfo, clean bool) {
	if theirs.Leaves && theirs.Expiry > 0 {
		l.acceptOffer(theirs)
	} else {
		l.answerConflict(theirs, clean)
	}
}

// answerConflict applies a client's connection at the peer to its local Will and session, and replies with a
// resolution.
func (l *link) answerConflict(theirs *sessionInfo, clean bool) {
	m := l.members
	sess := m.liveSession(theirs.ClientID)
	m.mu.Lock()
	own := l.conflicts.get(theirs.ClientID)
	m.mu.Unlock()
	if own != nil && sess != nil {
		l.sendConflict(own, sess.infoFor(own)) // before the resolution removes the peer's record, so that both sides apply the same rule
	}
	switch canceled := l.cancelWills(theirs); {
	case sess != nil && sess.isDiscardedBy(theirs, own != nil):
		l.resolveWhenStored(theirs.ClientID, l.evict(sess))
	case sess != nil && !theirs.Ended:
		l.resolve(sess, own, theirs, clean)
	case canceled:
		l.resolveWhenStored(theirs.ClientID, func() {})
	default:
		l.sendControl(topicResolution, false, asJSON(&sessionInfo{ClientID: theirs.ClientID}))
	}
}

// resolve decides between the peer's provisional session and a local one. The local session is older, and
// survives if the client can resume it. If both are provisional, a durable session wins, and otherwise the
// member whose name sorts first.
func (l *link) resolve(sess *session, own *conflict, theirs *sessionInfo, clean bool) {
	m, ours := l.members, sess.facts()
	open := m.isOpenTo(ours.Owner, theirs.Owner)
	stays := !clean && ours.Expiry > 0 || !open
	if own != nil {
		if stays = m.name < l.name; (ours.Expiry > 0) != (theirs.Expiry > 0) {
			stays = ours.Expiry > 0
		}
	}
	switch {
	case stays && open:
		sess.enableDedup(true) // now, while the session still has the time at which its client left
		sess.renew(theirs)
		l.prepareTarget(sess, theirs)
		if !sess.hasOverflowed() { // otherwise it lacks some messages that its filters match, so the merge must move everything
			ours.Filters = sess.queueingFiltersSince(m.server.clock.AtMicroseconds(theirs.Since))
		}
	case !stays && own == nil: // otherwise the resolution of our own record ends the session
		l.yield(sess)
	}
	l.sendControl(topicResolution, stays, asJSON(ours))
}

// resolveWhenStored makes a change and, once it is stored, replies that there is no conflicting session. The
// peer then drops its record, so a crash must not bring back a discarded session or a canceled Will.
func (l *link) resolveWhenStored(clientID string, change func()) {
	s := l.members.server
	s.spawn(func() {
		s.guard(change)
		if s.options.Store != nil {
			_ = s.await(new(storeChanges), DurabilityFsync) // the store repair retries failed deletions
		}
		l.sendControl(topicResolution, false, asJSON(&sessionInfo{ClientID: clientID}))
		l.client.flush()
	})
}

// isOpenTo reports whether a user may resume a session that has the given owner.
func (m *Members) isOpenTo(owner, user string) bool {
	return owner == "" || owner == user || m.server.options.SessionsOpenToAnyUser
}

// assignOwner makes a user the owner of a session that has none, as the user's CONNECT would. A client that
// is connected without a user name gets no more messages and is disconnected. It reports whether the session
// may receive that user's subscriptions and messages. Those of an anonymous client may go to any session.
func (s *session) assignOwner(user string) bool {
	if user == "" {
		return true
	}
	sh := s.server.registry.shard(s.clientID)
	sh.mu.Lock()
	s.mu.Lock()
	defer s.unlock()
	if s.username != "" {
		sh.mu.Unlock()
		return s.username == user || s.server.options.SessionsOpenToAnyUser
	}
	s.username = user
	s.hookCache.Store(nil)
	sh.mu.Unlock()
	s.disconnectForPeer()
	s.save(nil)
	return true
}

// disconnectForPeer disconnects the session's client, if any, as if a connection at another member had taken
// over. s.mu is held.
func (s *session) disconnectForPeer() {
	if c := s.client; c != nil {
		s.setOnline(nil)
		s.later(func() { s.server.spawn(func() { c.stop(errSessionElsewhere) }) })
	}
}

// renew applies the effects of a connection at another member to the session: it gets an owner, and its
// expiry interval restarts.
func (s *session) renew(by *sessionInfo) {
	if !s.assignOwner(by.Owner) {
		return
	}
	s.mu.Lock()
	defer s.unlock()
	s.connectedAt = max(s.connectedAt, by.ConnectedAt)
	s.saveConnectTime()
	if c := s.client; c != nil && c.username == "" && by.Owner != "" { // the client is being disconnected
		s.expiry.Store(max(s.expiry.Load(), by.Expiry))
	}
	if s.client == nil && !s.ended && !s.ending {
		s.expiry.Store(max(s.expiry.Load(), by.Expiry))
		s.disconnectedAt = s.server.clock.Now()
		s.expiresAt = s.expiryFrom(s.disconnectedAt)
		s.scheduleLocked()
		if s.backlog != nil {
			s.backlog.disconnectedAt = s.server.lastSeen()
			_ = s.openQueueLocked() // otherwise the record would mark all future messages as possibly sent
		}
	}
	s.save(nil)
}

// handleResolution handles the peer's answer to a conflict record. peerWins means that the peer keeps its own
// session.
func (l *link) handleResolution(theirs *sessionInfo, stays bool) {
	m, x := l.members, &l.conflicts
	sess := m.liveSession(theirs.ClientID)
	stays = stays && sess != nil
	resumable := stays && theirs.Expiry > 0 && m.isOpenTo(theirs.Owner, sess.owner())
	merges := resumable && sess.durable()
	m.mu.Lock()
	d := x.awaiting[theirs.ClientID]
	delete(x.awaiting, theirs.ClientID)
	switch {
	case d == nil || x.unsent[theirs.ClientID] != nil: // the client has connected since, so the next resolution applies
		stays = false
	case merges && m.merging[d.ClientID] == nil:
		d.Merges, d.Target, d.TransferID = true, theirs, rand.Uint64()|1
		m.merging[d.ClientID] = d
		m.storeConflict(d, nil)
		l.scheduleInflightState(d)
	default:
		m.unstoreConflict(d)
	}
	m.mu.Unlock()
	signal(l.wake)
	switch {
	case !stays:
	case !merges:
		if resumable {
			l.forwardWill(sess, theirs)
		}
		l.yield(sess)
	default:
		if c := sess.current(); c != nil {
			m.server.spawn(func() { c.stop(errMerging) })
		}
	}
}

func (x *sessionInfo) has(filter string) bool {
	_, has := slices.BinarySearch(x.Filters, filter)
	return has
}

// errSessionElsewhere ends a connection whose session is at another member. The client reconnects and is
// proxied there.
var errSessionElsewhere = protocolErrorf(packets.ErrSessionTakenOver, "another member has a session with this client identifier")

// errMerging ends a connection whose session is merged into another member's. Its Will Message is delayed so
// that the client can return.
var errMerging = protocolErrorf(packets.ErrSessionTakenOver, "the session moves to another member: connect again")

// yield ends a local session in favor of the peer's.
func (l *link) yield(sess *session) { l.members.server.spawn(l.evict(sess)) }

// evict makes a session unavailable to clients, and returns a function that ends it. That function runs
// hooks, so it may block.
func (l *link) evict(sess *session) (end func()) {
	s := l.members.server
	if s.limitedInfo.allows() {
		s.log.Info("session ended: another member has one with this client identifier", "client_id", sess.clientID, "member", l.name)
	}
	s.registry.remove(sess)
	return func() { s.deleteSession(sess, errSessionElsewhere) }
}
