package mqtt

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// One ClientID has one session among all members. A CONNECT that finds none here claims the ClientID and
// asks the others; of two claims at the same time that of the first name in the alphabet wins. A member
// that does not answer leaves a doubt, which is settled when it is back.

// askTime is how long a CONNECT waits for the members' answers.
const askTime = 2 * time.Second

// claim is the question of the CONNECTs with one ClientID. It is guarded by Members.mu until it is decided.
type claim struct {
	clientID string
	users    int
	done     chan struct{} // closed when it is decided
	decided  bool
	waiting  uint32 // the members that are to answer
	owner    *peer  // the member that has the session, nil if none does
	claimAnswers
	ownerDetails answerDetails // of its answer
}

// claimAnswers is what the other members have answered about a ClientID for which they have no session.
type claimAnswers struct {
	unanswered uint32 // the members that have not answered
	haveWills  uint32 // those with a pending Will, which must be told if the client is accepted
	discard    deeds  // the latest discard that one of them knows of
}

// answerDetails follows an answer as JSON, unless it is empty.
type answerDetails struct {
	// In a positive answer.
	Exists  bool   `json:"exists,omitempty"` // the session, and not just a claim
	User    string `json:"user,omitempty"`   // its owner
	Unknown bool   `json:"-"`                // the member runs release 0.3.0, which sends no details

	// In a negative answer.
	HasWill bool `json:"has_will,omitempty"`
	deeds
}

// decide ends the wait. Members.mu is held.
func (x *claim) decide(owner *peer) {
	if !x.decided {
		x.decided, x.owner = true, owner
		close(x.done)
	}
}

// elsewhere is the error of a CONNECT whose session another member has.
type elsewhere struct {
	member string
	read   []byte
}

// Error names the member.
func (e *elsewhere) Error() string { return "member " + e.member + " has the session" }

// claimSession waits until the server is ready, and returns an *elsewhere if another member has the
// session. The claim, which may be nil, holds until it is released.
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
	if m.handOn == nil || pk.ClientID == "" {
		return nil, nil
	}
	if m.isAbandoned(c) {
		return nil, errAbandoned
	}
	if m.liveSession(c.clientID) != nil {
		if !pk.CleanStart {
			m.awaitBequests(c.clientID)
		}
		if m.liveSession(c.clientID) != nil { // else it has lost meanwhile
			return nil, nil
		}
	}
	x := m.ask(c.clientID)
	m.awaitAnswers(x)
	in.claimed = x.claimAnswers
	if x.owner != nil {
		return x, &elsewhere{x.owner.name, bytes.Clone(in.buf)}
	}
	m.endLingering(x)
	return x, m.mayMake(x, !pk.CleanStart, in.server.sessionExpiry(c, pk) > 0)
}

// mayMake returns why a client whose claim has found no session gets none, nil if it does.
func (m *Members) mayMake(x *claim, resumes, durable bool) error {
	switch {
	case durable && m.leaves.Load():
		return protocolErrorf(packets.ErrServerUnavailable, "this member is leaving: connect to another one")
	case (durable || resumes) && x.unanswered != 0 && m.refuses.Load():
		return protocolErrorf(packets.ErrServerUnavailable, "a member that may have the session of this client identifier is away")
	}
	return nil
}

// liveSession returns the session of a ClientID, nil if there is none or it is about to end or to be merged.
func (m *Members) liveSession(clientID string) *session {
	sess := m.server.registry.find(clientID)
	if sess == nil || sess.peer != nil || sess.collector != nil || sess.isOver() {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.merging[clientID] != nil {
		return nil
	}
	return sess
}

// ask claims a ClientID, or joins the claim that there is.
func (m *Members) ask(clientID string) *claim {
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
				l.asks, asked = append(l.asks, x), append(asked, l.client)
				l.say(topicAsk, true, []byte(clientID))
			}
		}
		if x.waiting == 0 {
			x.decide(nil)
		}
	}
	x.users++
	m.mu.Unlock()
	for _, c := range asked {
		c.flush()
	}
	return x
}

// awaitAnswers waits until the claims are decided. It decides those that are still open after askTime.
func (m *Members) awaitAnswers(claims ...*claim) {
	timer := time.NewTimer(askTime)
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

// releaseClaim ends a CONNECT's part in a claim, which may be nil.
func (in *inbound) releaseClaim(x *claim) {
	if x != nil {
		in.server.members.release(x)
	}
}

func (m *Members) release(x *claim) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if x.users--; x.users == 0 {
		delete(m.claims, x.clientID)
	}
}

// answer answers the member's question.
func (l *link) answer(clientID string) {
	var x answerDetails
	m, has := l.members, l.hasSession(clientID)
	if !has {
		x.HasWill = m.server.expectReturn(clientID)
		m.mu.Lock()
		x.deeds = m.lastDiscardLocked(clientID)
		m.mu.Unlock()
	} else if sess := m.liveSession(clientID); sess != nil {
		x.Exists, x.User = true, sess.owner()
	}
	var details []byte
	if x.Exists || x.HasWill || x.DiscardedAt != 0 {
		details = asJSON(x)
	}
	l.say(topicAnswer, has, details)
}

// hasSession reports whether this member has or is creating the session of a ClientID. Claims are looked at first: they outlast the making of
// their session.
func (l *link) hasSession(clientID string) bool {
	m := l.members
	m.mu.Lock()
	x := m.claims[clientID]
	if x != nil && l.name < m.name {
		x.decide(l.peer)
	}
	claimed, d := x != nil && x.owner == nil, m.merging[clientID]
	moves := d != nil && d.Leaves && d.Member != l.name // the heir may be younger than the answer of its member
	m.mu.Unlock()
	return claimed || moves || m.liveSession(clientID) != nil
}

// answered handles the answer to the oldest question.
func (l *link) answered(has bool, b []byte) error {
	var details answerDetails
	if len(b) > 0 && json.Unmarshal(b, &details) != nil {
		return errUnexpected("answer")
	}
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	if len(l.asks) == 0 {
		return errUnexpected("answer")
	}
	x := shift(&l.asks)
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
		x.discard = details.deeds
	}
	if x.waiting &^= l.bit; x.waiting == 0 {
		x.decide(nil)
	}
	return nil
}

// abandonAsks lets those go on that wait for a link which has ended. Members.mu is held.
func (l *link) abandonAsks() {
	for _, x := range l.asks {
		if x.waiting &^= l.bit; x.waiting == 0 {
			x.decide(nil)
		}
	}
	l.asks = nil
	l.doubts.tellAgain()
}

// handOn gives the connection to the program until it is over. It is no longer one of the server's.
func (in *inbound) handOn(to *elsewhere) {
	c, s := in.client, in.server
	s.deadlines.retire(&c.deadline)
	buffer.GiveBack(in.buf)
	in.releaseEarly()
	in.done()
	if c.parkable {
		s.parker.Load().forget(c)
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
		_ = c.conn.Close() // that ends the relay
	})
	if !closes || c.conn.SetReadDeadline(time.Time{}) != nil {
		_ = c.conn.Close() // the server has stopped, or the client has gone
		return
	}
	var err error
	if s.guard(func() { err = s.members.handOn(to.member, c, to.read) }); err == nil {
		return
	}
	if s.limitedWarnings.allows() {
		s.log.Warn("cannot hand a client on to the member that has its session", "client_id", c.clientID, "member", to.member, "err", err)
	}
	if b, err := (&packets.Connack{Code: packets.ErrServerUnavailable}).Append(nil, c.version); err == nil {
		_ = c.conn.SetWriteDeadline(time.Now().Add(lingerTime)) // an error shows at the write
		_, _ = c.conn.Write(b)                                  // nothing more can be done for the client
	}
}
