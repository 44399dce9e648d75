package migration

import (
	"encoding/json"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// ClaimTimeout is how long a CONNECT waits for the peers' answers.
const ClaimTimeout = 2 * time.Second

// Claim is the lookup of one ClientID at all peers, shared by concurrent CONNECTs. Until it is released, this
// member tells its peers that it has the session. Its methods may be called once AwaitClaims has returned.
type Claim struct {
	clientID string
	refs     int
	done     chan struct{} // closed when the claim is decided
	decided  bool
	waiting  uint32 // the peers whose answers are outstanding

	owner        *Peer // the peer that has the session, or nil
	ownerDetails answerDetails
	answers      Answers
}

// Answers summarizes the answers of the peers that have no session for a ClientID.
type Answers struct {
	unanswered uint32         // the peers that have not answered
	haveWills  uint32         // the peers with a pending Will, which must be notified if the client is accepted
	discard    pendingChanges // the latest discard that any of them knows of
}

// answerDetails is the body of an answer, as JSON. It is omitted if empty.
type answerDetails struct {
	// In a positive answer.
	Exists  bool   `json:"exists,omitempty"` // the session exists, rather than only a claim
	User    string `json:"user,omitempty"`   // its owner
	Unknown bool   `json:"-"`                // the peer runs release 0.3.0, which sends no details

	// In a negative answer.
	HasWill bool `json:"has_will,omitempty"`
	pendingChanges
}

// Owner returns the name of the peer that has the session, or "".
func (cl *Claim) Owner() string {
	if cl.owner == nil {
		return ""
	}
	return cl.owner.name
}

// Answers returns what SessionOpened needs to know about the claim.
func (cl *Claim) Answers() Answers { return cl.answers }

// Complete reports whether every peer has answered.
func (a Answers) Complete() bool { return a.unanswered == 0 }

// HasReturned reports whether a claim found a session that shows that a user's client has connected to a peer.
func (c *Coordinator) HasReturned(cl *Claim, user string) bool {
	return cl.ownerDetails.Unknown || cl.ownerDetails.Exists && c.IsOpenTo(user, cl.ownerDetails.User)
}

// decideLocked records the result and wakes the waiting CONNECTs.
func (cl *Claim) decideLocked(owner *Peer) {
	if !cl.decided {
		cl.decided, cl.owner = true, owner
		close(cl.done)
	}
}

// stopWaitingLocked records that a peer has no session, or will not answer.
func (cl *Claim) stopWaitingLocked(p *Peer) {
	cl.waiting &^= p.bit
	if cl.waiting == 0 {
		cl.decideLocked(nil)
	}
}

// Claim claims a ClientID, or joins the existing claim. The caller must Release the result.
func (c *Coordinator) Claim(clientID string) *Claim {
	var room [linkproto.MaximumMembers]Conn
	asked := room[:0]
	c.mu.Lock()
	cl := c.claims[clientID]
	if cl == nil {
		cl = &Claim{clientID: clientID, done: make(chan struct{})}
		c.claims[clientID] = cl
		for _, p := range c.peers {
			cl.answers.unanswered |= p.bit
			if l := p.link; l != nil {
				cl.waiting |= p.bit
				l.claims, asked = append(l.claims, cl), append(asked, l.conn)
				l.conn.Send(linkproto.TopicClaim, true, []byte(clientID))
			}
		}
		if cl.waiting == 0 {
			cl.decideLocked(nil)
		}
	}
	cl.refs++
	c.mu.Unlock()
	for _, conn := range asked {
		conn.Flush()
	}
	return cl
}

// AwaitClaims waits until the claims are decided. After ClaimTimeout, it decides the remaining ones as having
// no owner.
func (c *Coordinator) AwaitClaims(claims ...*Claim) {
	timer := time.NewTimer(ClaimTimeout)
	defer timer.Stop()
	for _, cl := range claims {
		select {
		case <-cl.done:
		case <-timer.C:
			c.mu.Lock()
			defer c.mu.Unlock()
			for _, cl := range claims {
				cl.decideLocked(nil)
			}
			return
		}
	}
}

// Release drops one reference to a claim.
func (c *Coordinator) Release(cl *Claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl.refs--
	if cl.refs == 0 {
		delete(c.claims, cl.clientID)
	}
}

// answerClaim answers the peer's claim of a ClientID.
func (l *Link) answerClaim(clientID string) {
	var details answerDetails
	c, has := l.c, l.hasSession(clientID)
	if !has {
		details.HasWill = c.host.ExpectReturn(clientID)
		details.pendingChanges = c.lastDiscard(clientID)
	} else if sess := c.liveSession(clientID); sess != nil {
		details.Exists, details.User = true, sess.State().Owner
	}
	var body []byte
	if details.Exists || details.HasWill || details.DiscardedAt != 0 {
		body = encode(details)
	}
	l.conn.Send(linkproto.TopicClaimAnswer, has, body)
}

// hasSession reports whether this member has or is creating the session of a ClientID. Claims are checked
// first, because a claim is held until its session exists.
func (l *Link) hasSession(clientID string) bool {
	c := l.c
	c.mu.Lock()
	cl := c.claims[clientID]
	if cl != nil && l.peer.name < c.config.Name {
		cl.decideLocked(l.peer)
	}
	claimed, d := cl != nil && cl.owner == nil, c.merging[clientID]
	moves := d != nil && d.Leaves && d.Member != l.peer.name // the target may have been created after its member answered
	c.mu.Unlock()
	return claimed || moves || c.HasSession(clientID)
}

// handleClaimAnswer handles the answer to the oldest outstanding claim.
func (l *Link) handleClaimAnswer(has bool, body []byte) error {
	var details answerDetails
	if len(body) > 0 && json.Unmarshal(body, &details) != nil {
		return linkproto.Unexpected("answer")
	}
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if len(l.claims) == 0 {
		return linkproto.Unexpected("answer")
	}
	cl := l.claims[0]
	l.claims[0], l.claims = nil, l.claims[1:]
	if len(l.claims) == 0 {
		l.claims = nil // an empty slice would keep the array alive
	}
	switch {
	case cl.decided:
	case has:
		details.Unknown = !l.hasFlags
		cl.ownerDetails = details
		cl.decideLocked(l.peer)
	default:
		cl.answers.unanswered &^= l.peer.bit
		if details.HasWill {
			cl.answers.haveWills |= l.peer.bit
		}
		if details.DiscardedAt > cl.answers.discard.DiscardedAt {
			cl.answers.discard = details.pendingChanges
		}
		cl.stopWaitingLocked(l.peer)
	}
	return nil
}
