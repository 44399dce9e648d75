package mqtt

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/packets"
)

// ServeDialed serves the link to a member on a connection that the caller has dialed. When the link ends, it
// closes the connection and returns the reason; the caller should then dial again. For TLS, wrap the
// underlying connection with listeners.Beneath.
func (m *Members) ServeDialed(name string, conn net.Conn) error {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(linkproto.PeerTimeout)) // an error surfaces at the next read
	return m.serve(name, conn, true, func(ours linkproto.Hello) (theirs linkproto.Hello, err error) {
		if err := linkproto.WriteHello(conn, ours.Connect(MemberPrefix+m.name, name)); err != nil {
			return theirs, err
		}
		ack, err := linkproto.ReadHello[*packets.Connack](conn)
		if err != nil {
			return theirs, err
		}
		if ack.Code.Failed() {
			return theirs, fmt.Errorf("the member refused the link: %s", truncateReason(ack.Properties.ReasonString))
		}
		return linkproto.HelloOfConnack(ack), nil
	})
}

// ServeAccepted is like ServeDialed, for a connection that another member has dialed. admit is called with
// the name that the other side claims, and returns an error if the connection does not prove that identity.
// If admit is nil, any name is accepted. A new link replaces an existing one.
func (m *Members) ServeAccepted(conn net.Conn, admit func(name string) error) error {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(linkproto.PeerTimeout)) // an error surfaces at the next read
	pk, err := linkproto.ReadHello[*packets.Connect](conn)
	if err != nil {
		return fmt.Errorf("link from %s: %w", conn.RemoteAddr(), err)
	}
	name, err := m.checkHello(pk, admit)
	if err != nil {
		ack := &packets.Connack{Code: packets.ErrNotAuthorized}
		ack.Properties.ReasonString = truncateReason(sanitizeString(err.Error(), maximumStringSize))
		_ = linkproto.WriteHello(conn, ack) // the rejection is the error to return
		return fmt.Errorf("link from %s: %w", conn.RemoteAddr(), err)
	}
	return m.serve(name, conn, false, func(ours linkproto.Hello) (linkproto.Hello, error) {
		return linkproto.HelloOfConnect(pk), linkproto.WriteHello(conn, ours.Connack())
	})
}

// checkHello returns the name of the member that sent a CONNECT, or the reason for rejecting it.
func (m *Members) checkHello(pk *packets.Connect, admit func(name string) error) (string, error) {
	name, ok := strings.CutPrefix(pk.ClientID, MemberPrefix)
	if !ok || ValidMemberName(name) != nil {
		return "", errors.New("this port is for members, not for clients")
	}
	if admit != nil {
		if err := admit(name); err != nil {
			return "", err
		}
	}
	if err := linkproto.CheckConnect(pk, m.name); err != nil {
		return "", err
	}
	if m.configuredPeer(name) == nil {
		return "", fmt.Errorf("%s is %w according to %s; add it to that member's configuration", name, ErrNoMember, m.name)
	}
	return name, nil
}

// serve runs a link until it ends. handshake exchanges CONNECT and CONNACK.
func (m *Members) serve(name string, conn net.Conn, dialed bool, handshake func(linkproto.Hello) (linkproto.Hello, error)) error {
	select {
	case <-m.server.stopping:
		return ErrServerClosed
	default:
	}
	peers := *m.peers.Load()
	i := slices.IndexFunc(peers, func(p *peer) bool { return p.name == name })
	if i < 0 {
		return fmt.Errorf("link to %s: %w", name, ErrNoMember)
	}
	return fmt.Errorf("link to %s: %w", name, peers[i].serve(conn, dialed, handshake))
}

func (p *peer) serve(conn net.Conn, dialed bool, handshake func(linkproto.Hello) (linkproto.Hello, error)) error {
	s := p.members.server
	if err := p.acquireLinkSlot(errors.New("replaced by a new link")); err != nil {
		return err
	}
	ours := linkproto.Hello{Fresh: p.session.forPeer().isFresh(), DegradedReceived: p.degradedReceived.Load()}
	theirs, err := handshake(ours)
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	var l *link
	if err == nil {
		l, err = p.newLink(conn)
	}
	if err != nil {
		p.members.mu.Lock()
		p.err = err
		p.members.mu.Unlock()
		<-p.linkSlot
		return err
	}
	ended := make(chan struct{})
	if !s.spawn(func() {
		defer close(ended)
		l.serve(dialed, ours, theirs)
	}) {
		s.untrack(l.client)
		<-p.linkSlot
		return ErrServerClosed
	}
	<-ended
	return l.client.endingReason()
}

// acquireLinkSlot closes the current link, if any, and acquires p.linkSlot once that link has ended.
func (p *peer) acquireLinkSlot(reason error) error {
	timer := time.NewTimer(linkproto.PeerTimeout)
	defer timer.Stop()
	p.members.mu.Lock()
	old := p.link
	p.members.mu.Unlock()
	if old != nil {
		old.client.kill(reason)
	}
	select {
	case p.linkSlot <- struct{}{}:
		return nil
	case <-timer.C:
		return errors.New("the previous link has not closed; the store or a hook is blocked")
	}
}

// isFresh reports whether none of the session's messages can have been sent before. In that case the peer
// discards the packet identifiers of unfinished QoS 2 flows, which belong to a previous process whose queue
// was lost.
func (s peerSession) isFresh() bool {
	s.mu.Lock()
	defer s.unlock()
	b := s.backlog
	switch {
	case s.window.used > 0 || s.openQueueLocked() != nil:
		return false
	case b == nil || b.idle():
		return true
	case b.loaded.len > 0:
		return b.loaded.peek().seq >= b.sentBefore
	}
	return b.from >= b.sentBefore
}
