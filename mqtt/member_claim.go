package mqtt

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// A ClientID has one session across all members. A CONNECT that finds no local session claims the ClientID
// and asks all peers. If one has the session, the client is proxied to it. Of two simultaneous claims, that
// of the member whose name sorts first wins. If a peer does not answer, the client gets a provisional
// session; member_merge.go describes how that is resolved.

// claimTimeout is how long a CONNECT waits for the peers' answers.
const claimTimeout = 2 * time.Second

// claim is the lookup of one ClientID at all peers, shared by concurrent CONNECTs. It is guarded by
// Members.mu until it is decided.
type claim struct {
	clientID string
	refs     int
	done     chan struct{} // closed when the claim is decided
	decided  bool
	waiting  uint32 // the peers whose answers are outstanding
	owner    *peer  // the peer that has the session, or nil
	claimAnswers
	ownerDetails answerDetails // from that peer's answer
}

// claimAnswers summarizes the answers of the peers that have no session for a ClientID.
type claimAnswers struct {
	unanswered uint32         // the peers that have not answered
	haveWills  uint32         // the peers with a pending Will, which must be notified if the client is accepted
	discard    pendingChanges // the latest discard that any of them knows of
}

// answerDetails is the JSON payload of an answer. It is omitted if empty.
type answerDetails struct {
	// In a positive answer.
	Exists  bool   `json:"exists,omitempty"` // the session exists, rather than only a claim
	User    string `json:"user,omitempty"`   // its owner
	Unknown bool   `json:"-"`                // the peer runs release 0.3.0, which sends no details

	// In a negative answer.
	HasWill bool `json:"has_will,omitempty"`
	pendingChanges
}

// decide records the result and wakes the waiting CONNECTs. Members.mu is held.
func (x *claim) decide(owner *peer) {
	if !x.decided {
		x.decided, x.owner = true, owner
		close(x.done)
	}
}

// proxyError is returned for a CONNECT whose session is at another member.
type proxyError struct {
	member string
	read   []byte
}

// Error names the member.
func (e *proxyError) Error() string { return "member " + e.member + " has the session" }

// claimSession waits until the server is ready, and returns a *proxyError if another member has the session.
// The returned claim may be nil; it holds until it is released.
func (in *inbound) claimSession(pk *packets.Connect) (*claim, error) {
	c, m := in.client, in.server.members
	if m == nil {
		return nil, nil
	}
	in.claimed = claimAnswers{}
	select {
	case <-m.ready:
	default:
		select {
		case <-m.ready:
		case <-c.Context().Done():
			return nil, protocolErrorf(packets.ErrServerUnavailable, "the server is still copying from other members")
		}
	}
	if m.proxy == nil || pk.ClientID == "" {
		return nil, nil
	}
	if m.isAbandoned(c) {
		return nil, errAbandoned
	}
	if m.liveSession(c.clientID) != nil {
		if !pk.CleanStart {
			m.awaitInflightState(c.clientID)
		}
		if m.liveSession(c.clientID) != nil { // otherwise it lost a conflict in the meantime
			return nil, nil
		}
	}
	x := m.startClaim(c.clientID)
	m.awaitAnswers(x)
	in.claimed = x.claimAnswers
	if x.owner != nil {
		return x, &proxyError{x.owner.name, bytes.Clone(in.buf)}
	}
	m.endDraining(x)
	return x, m.checkMayCreate(x, !pk.CleanStart, in.server.sessionExpiry(c, pk) > 0)
}

// checkMayCreate returns an error if a client whose claim found no session must not get a new one.
func (m *Members) checkMayCreate(x *claim, resumes, durable bool) error {
	switch {
	case durable && m.leaving.Load():
		return protocolErrorf(packets.ErrServerUnavailable, "this member is leaving: connect to another one")
	case (durable || resumes) && x.unanswered != 0 && m.refuseWhileDown.Load():
		return protocolErrorf(packets.ErrServerUnavailable, "a member that may have the session of this client identifier is away")
	}
	return nil
}

// liveSession returns the session of a ClientID, or nil if there is none or it is about to end or be merged.
func (m *Members) liveSession(clientID string) *session {
	sess := m.server.registry.find(clientID)
	if sess == nil || sess.peer != nil || sess.collector != nil || sess.isEnding() {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.merging[clientID] != nil {
		return nil
	}
	return sess
}

// startClaim claims a ClientID, or joins the existing claim.
func (m *Members) startClaim(clientID string) *claim {
	var room [MaximumMembers]*Client
	asked := room[:0]
	m.mu.Lock()
	x := m.claims[clientID]
	if x == nil {
		x = &claim{clientID: clientID, done: make(chan struct{})}
		m.claims[clientID] = x
		for _, p := range *m.peers.Load() {
			x.unanswered |= p.bit
			if l := p.link; l != nil {
				x.waiting |= p.bit
				l.claims, asked = append(l.claims, x), append(asked, l.client)
				l.sendControl(topicClaim, true, []byte(clientID))
			}
		}
		if x.waiting == 0 {
			x.decide(nil)
		}
	}
	x.refs++
	m.mu.Unlock()
	for _, c := range asked {
		c.flush()
	}
	return x
}

// awaitAnswers waits until the claims are decided. After claimTimeout, it decides the remaining ones as
// having no owner.
func (m *Members) awaitAnswers(claims ...*claim) {
	timer := time.NewTimer(claimTimeout)
	defer timer.Stop()
	for _, x := range claims {
		select {
		case <-x.done:
		case <-timer.C:
			m.mu.Lock()
			defer m.mu.Unlock()
			for _, x := range claims {
				x.decide(nil)
			}
			return
		}
	}
}

// releaseClaim drops a CONNECT's reference to a claim, which may be nil.
func (in *inbound) releaseClaim(x *claim) {
	if x != nil {
		in.server.members.release(x)
	}
}

func (m *Members) release(x *claim) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if x.refs--; x.refs == 0 {
		delete(m.claims, x.clientID)
	}
}

// answerClaim answers the peer's claim of a ClientID.
func (l *link) answerClaim(clientID string) {
	var x answerDetails
	m, has := l.members, l.hasSession(clientID)
	if !has {
		x.HasWill = m.server.expectReturn(clientID)
		m.mu.Lock()
		x.pendingChanges = m.lastDiscardLocked(clientID)
		m.mu.Unlock()
	} else if sess := m.liveSession(clientID); sess != nil {
		x.Exists, x.User = true, sess.owner()
	}
	var details []byte
	if x.Exists || x.HasWill || x.DiscardedAt != 0 {
		details = asJSON(x)
	}
	l.sendControl(topicClaimAnswer, has, details)
}

// hasSession reports whether this member has or is creating the session of a ClientID. Claims are checked
// first, because a claim is held until its session exists.
func (l *link) hasSession(clientID string) bool {
	m := l.members
	m.mu.Lock()
	x := m.claims[clientID]
	if x != nil && l.name < m.name {
		x.decide(l.peer)
	}
	claimed, d := x != nil && x.owner == nil, m.merging[clientID]
	moves := d != nil && d.Leaves && d.Member != l.name // the target may have been created after its member answered
	m.mu.Unlock()
	return claimed || moves || m.liveSession(clientID) != nil
}

// handleClaimAnswer handles the answer to the oldest outstanding claim.
func (l *link) handleClaimAnswer(has bool, b []byte) error {
	var details answerDetails
	if len(b) > 0 && json.Unmarshal(b, &details) != nil {
		return errUnexpected("answer")
	}
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	if len(l.claims) == 0 {
		return errUnexpected("answer")
	}
	x := shift(&l.claims)
	if x.decided {
		return nil
	}
	if has {
		x.ownerDetails, x.ownerDetails.Unknown = details, !l.hasFlags
		x.decide(l.peer)
		return nil
	}
	x.unanswered &^= l.bit
	if details.HasWill {
		x.haveWills |= l.bit
	}
	if details.DiscardedAt > x.discard.DiscardedAt {
		x.discard = details.pendingChanges
	}
	if x.waiting &^= l.bit; x.waiting == 0 {
		x.decide(nil)
	}
	return nil
}

// abandonClaims stops waiting for answers on a link that has ended, and marks its conflict records as unsent.
// Members.mu is held.
func (l *link) abandonClaims() {
	for _, x := range l.claims {
		if x.waiting &^= l.bit; x.waiting == 0 {
			x.decide(nil)
		}
	}
	l.claims = nil
	l.conflicts.markUnsent()
}

// proxy passes the connection to MembersOptions.HandOn, and returns when it has ended. The server stops
// tracking the connection.
func (in *inbound) proxy(to *proxyError) {
	c, s := in.client, in.server
	s.deadlines.Retire(&c.deadline)
	buffer.GiveBack(in.buf)
	in.releasePreConnect()
	in.recycle()
	if c.parkable {
		s.parker.Load().remove(c)
	}
	s.untrack(c)
	if t, layered := c.transport.(interface{ Block() }); layered {
		t.Block()
	}
	over := make(chan struct{})
	defer close(over)
	closes := s.spawn(func() {
		select {
		case <-over:
		case <-s.stopping:
		}
		_ = c.conn.Close() // ends the proxying
	})
	if !closes || c.conn.SetReadDeadline(time.Time{}) != nil {
		_ = c.conn.Close() // the server has stopped, or the client has gone
		return
	}
	var err error
	if s.guard(func() { err = s.members.proxy(to.member, c, to.read) }); err == nil {
		return
	}
	if s.limitedWarnings.allows() {
		s.log.Warn("cannot hand a client on to the member that has its session", "client_id", c.clientID, "member", to.member, "err", err)
	}
	if b, err := (&packets.Connack{Code: packets.ErrServerUnavailable}).Append(nil, c.version); err == nil {
		_ = c.conn.SetWriteDeadline(time.Now().Add(lingerTime)) // an error surfaces at the write
		_, _ = c.conn.Write(b)                                  // nothing more can be done for the client
	}
}
