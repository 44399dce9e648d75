package migration

import (
	"encoding/json"
	"slices"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// flags is the body of a linkproto.TopicFlags message, which is sent whenever it changes. Together the flags
// ensure that, after a merge, a client does not receive again what it acknowledged in its provisional session.
type flags byte

const (
	// flagWantsIDs means that the sender has unresolved session conflicts, so QoS 1 messages need IDs.
	flagWantsIDs flags = 1 << iota
	// flagSettled means that the sender has reported every client that connected while the receiver was
	// unreachable, and has sent the dedup sets of their sessions.
	flagSettled
	// flagResume asks the receiver to send its backlog. It is never cleared on a link.
	flagResume
)

// Link is the protocol's state on one connection to a peer.
type Link struct {
	c          *Coordinator
	peer       *Peer
	conn       Conn
	hasFlags   bool // false if the peer runs release 0.3.0
	startedAt  clock.Instant
	wakeMerges chan struct{} // capacity 1; wakes mergeSessions

	claims    []*Claim // unanswered, oldest first
	transfers stateTransfers
	sentFlags flags
	peerFlags flags
}

// LinkUp starts the protocol on a new connection, with two goroutines that end when conn is done. hasFlags is
// linkproto.Hello.Flags. The caller must call Down before the peer's next link comes up.
func (p *Peer) LinkUp(conn Conn, hasFlags bool) *Link {
	c := p.c
	l := &Link{
		c: c, peer: p, conn: conn, hasFlags: hasFlags, startedAt: c.now(), wakeMerges: make(chan struct{}, 1),
		transfers: stateTransfers{wake: make(chan struct{}, 1), allKnown: make(chan struct{})},
	}
	c.mu.Lock()
	if !slices.ContainsFunc(c.peers, func(p *Peer) bool { return p.link != nil }) {
		c.rejoinedAt = l.startedAt
	}
	p.link = l
	c.mu.Unlock()
	c.config.Go(l.sendInflightStates)
	c.config.Go(l.mergeSessions)
	return l
}

// Down releases everything that waits for a link that has ended. Its unresolved conflict records are sent
// again on the next link.
func (l *Link) Down() {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	l.peer.link = nil
	for _, claim := range l.claims {
		claim.stopWaitingLocked(l.peer)
	}
	l.claims = nil
	l.peer.conflicts.markUnsent()
	l.transfers.releaseWaiters()
	l.c.updateAssignIDsLocked()
}

// HandleControl handles a control message, and ignores topics that do not belong to this package. An error
// must end the link. The caller flushes.
func (l *Link) HandleControl(topic string, flag bool, body []byte) error {
	switch topic {
	case linkproto.TopicClaim:
		l.answerClaim(string(body))
	case linkproto.TopicClaimAnswer:
		return l.handleClaimAnswer(flag, body)
	case linkproto.TopicFlags:
		l.handleFlags(body)
	case linkproto.TopicConflict:
		if theirs := new(SessionInfo); json.Unmarshal(body, theirs) == nil {
			l.handleConflict(theirs, flag)
		}
	case linkproto.TopicResolution:
		if theirs := new(SessionInfo); json.Unmarshal(body, theirs) == nil {
			l.handleResolution(theirs, flag)
		}
	case linkproto.TopicInflightState:
		l.handleInflightState(body, flag)
	}
	return nil
}

// SendPending queues unsent conflict records and changed flags. The caller flushes.
func (l *Link) SendPending() {
	l.sendConflicts()
	l.sendFlags()
}

// Tick handles timeouts. It is called about twice a second.
func (l *Link) Tick(now clock.Instant) {
	if now-l.startedAt >= clock.Instant(mergeTimeout) {
		l.conn.ResumeBacklog()
	}
	l.expireTargets(now)
}

// PingAnswered records a PINGRESP. The peer sends its conflict records before it, so if there are no more, it
// has reported every client that connected before the PINGREQ was sent.
func (l *Link) PingAnswered(sentAt clock.Instant) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if l.isSettledLocked() {
		l.peer.reportedUntil = sentAt + 1
	}
}

func (l *Link) sendFlags() {
	c := l.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.updateAssignIDsLocked()
	f := l.sentFlags & flagResume
	if c.hasConflicts {
		f |= flagWantsIDs
	}
	if l.peer.conflicts.len() == 0 && len(l.transfers.due) == 0 && l.transfers.idle {
		f |= flagSettled
	}
	if c.readyForBacklogsLocked() {
		f |= flagResume
	}
	if l.hasFlags && f != l.sentFlags {
		l.sentFlags = f
		l.conn.Send(linkproto.TopicFlags, true, []byte{byte(f)})
	}
}

func (l *Link) handleFlags(body []byte) {
	if len(body) == 0 {
		return
	}
	c, f := l.c, flags(body[0])
	c.mu.Lock()
	l.peerFlags = f
	c.updateAssignIDsLocked()
	c.wakeLinksLocked()
	c.mu.Unlock()
	if f&flagResume != 0 {
		l.conn.ResumeBacklog()
	}
}

// isSettledLocked reports whether the peer has nothing more to report about clients that connected to it.
func (l *Link) isSettledLocked() bool {
	if !l.hasFlags {
		return l.transfers.allKnown == nil
	}
	return l.peerFlags&flagSettled != 0
}

// readyForBacklogsLocked reports whether the local sessions know what their clients have acknowledged at other
// members. A backlog that arrived earlier would fill their queues with those messages. After a restart or an
// isolation, members that are not linked yet get linkproto.PeerTimeout to appear.
func (c *Coordinator) readyForBacklogsLocked() bool {
	late := c.now()-c.rejoinedAt >= clock.Instant(linkproto.PeerTimeout)
	for _, p := range c.peers {
		if p.link == nil && !late || p.link != nil && !p.link.isSettledLocked() {
			return false
		}
	}
	return true
}
