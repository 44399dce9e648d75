package mqtt

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// The User Properties of a link's CONNECT.
const (
	linkVersionKey = "linnet-members"
	linkVersion    = "1"
	linkToKey      = "linnet-to"    // the name of the member that was dialed
	linkSeenKey    = "linnet-seen"  // also in the CONNACK; see hello
	linkFlagsKey   = "linnet-flags" // also in the CONNACK
)

// hello is the information that each side sends in its CONNECT or CONNACK.
type hello struct {
	fresh            bool   // see session.isFresh
	degradedReceived uint64 // sequence number of the last degraded copy that the sender received
	flags            bool   // the sender supports linkFlags; release 0.3.0 does not
}

func (g hello) properties() []packets.UserProperty {
	all := []packets.UserProperty{{Key: linkFlagsKey, Value: "1"}}
	if g.degradedReceived != 0 {
		all = append(all, packets.UserProperty{Key: linkSeenKey, Value: strconv.FormatUint(g.degradedReceived, 10)})
	}
	return all
}

func helloOf(fresh bool, properties []packets.UserProperty) hello {
	g := hello{fresh: fresh}
	for _, p := range properties {
		switch p.Key {
		case linkFlagsKey:
			g.flags = true
		case linkSeenKey:
			g.degradedReceived, _ = strconv.ParseUint(p.Value, 10, 48) // on an error, some messages are delivered twice
		}
	}
	return g
}

// ServeDialed serves the link to a member on a connection that the caller has dialed. When the link ends, it
// closes the connection and returns the reason; the caller should then dial again. For TLS, wrap the
// underlying connection with listeners.Beneath.
func (m *Members) ServeDialed(name string, conn net.Conn) error {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(peerTimeout)) // an error surfaces at the next read
	return m.serve(name, conn, true, func(ours hello) (theirs hello, err error) {
		pk := &packets.Connect{Version: packets.V5, ClientID: MemberPrefix + m.name, CleanStart: ours.fresh}
		pk.Properties.User = append(ours.properties(),
			packets.UserProperty{Key: linkVersionKey, Value: linkVersion}, packets.UserProperty{Key: linkToKey, Value: name})
		if err := writeHello(conn, pk); err != nil {
			return theirs, err
		}
		ack, err := readHello[*packets.Connack](conn)
		if err != nil {
			return theirs, err
		}
		if ack.Code.Failed() {
			return theirs, fmt.Errorf("it refuses the link: %s", truncateReason(ack.Properties.ReasonString))
		}
		return helloOf(!ack.SessionPresent, ack.Properties.User), nil
	})
}

// ServeAccepted is like ServeDialed, for a connection that another member has dialed. admit is called with
// the name that the other side claims, and returns an error if the connection does not prove that identity.
// If admit is nil, any name is accepted. A new link replaces an existing one.
func (m *Members) ServeAccepted(conn net.Conn, admit func(name string) error) error {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(peerTimeout)) // an error surfaces at the next read
	pk, err := readHello[*packets.Connect](conn)
	if err != nil {
		return fmt.Errorf("link from %s: %w", conn.RemoteAddr(), err)
	}
	name, err := m.checkHello(pk, admit)
	if err != nil {
		ack := &packets.Connack{Code: packets.ErrNotAuthorized}
		ack.Properties.ReasonString = truncateReason(sanitizeString(err.Error(), maximumStringSize))
		_ = writeHello(conn, ack) // the rejection is the error to return
		return fmt.Errorf("link from %s: %w", conn.RemoteAddr(), err)
	}
	return m.serve(name, conn, false, func(ours hello) (hello, error) {
		ack := &packets.Connack{SessionPresent: !ours.fresh}
		ack.Properties.User = ours.properties()
		return helloOf(pk.CleanStart, pk.Properties.User), writeHello(conn, ack)
	})
}

// checkHello returns the name of the member that sent a CONNECT, or the reason for rejecting it.
func (m *Members) checkHello(pk *packets.Connect, admit func(name string) error) (string, error) {
	has := func(key, value string) bool {
		return slices.Contains(pk.Properties.User, packets.UserProperty{Key: key, Value: value})
	}
	name, ok := strings.CutPrefix(pk.ClientID, MemberPrefix)
	if !ok || ValidMemberName(name) != nil {
		return "", errors.New("this port is for members, not for clients")
	}
	if admit != nil {
		if err := admit(name); err != nil {
			return "", err
		}
	}
	switch {
	case !has(linkVersionKey, linkVersion):
		return "", fmt.Errorf("member %s needs version %s of the link: upgrade the older of the two", m.name, linkVersion)
	case !has(linkToKey, m.name):
		return "", fmt.Errorf("this is member %s, not the one that was dialed: check the addresses", m.name)
	case m.configuredPeer(name) == nil:
		return "", fmt.Errorf("%s is %w for %s: add it there", name, ErrNoMember, m.name)
	}
	return name, nil
}

func writeHello(conn net.Conn, pk packets.Packet) error {
	b, err := pk.Append(nil, packets.V5)
	if err == nil {
		_, err = conn.Write(b)
	}
	return err
}

// maximumHello limits the size of a link's CONNECT and CONNACK, in bytes.
const maximumHello = 4 << 10

// readHello reads the first packet of a link without reading past its end.
func readHello[P packets.Packet](conn net.Conn) (pk P, err error) {
	var head [5]byte
	first, n, size := byte(0), 0, 0
	for read := 0; n == 0 && read < len(head); read++ {
		if _, err := io.ReadFull(conn, head[read:read+1]); err != nil {
			return pk, fmt.Errorf("no greeting: %w", err)
		}
		if first, n, size, err = packets.ScanHeader(head[:read+1]); err != nil {
			return pk, fmt.Errorf("%w: %w", errNoHello, err)
		}
	}
	if packets.Type(first>>4) != pk.Type() || size > maximumHello {
		return pk, errNoHello
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(conn, body); err != nil {
		return pk, fmt.Errorf("no greeting: %w", err)
	}
	decoded, err := packets.Decode(first, body, packets.V5)
	if err != nil {
		return pk, fmt.Errorf("%w: %w", errNoHello, err)
	}
	pk, _ = decoded.(P) // the type was checked above
	return pk, nil
}

var errNoHello = errors.New("the other end does not greet as a member")

// serve runs a link until it ends. handshake exchanges CONNECT and CONNACK.
func (m *Members) serve(name string, conn net.Conn, dialed bool, handshake func(hello) (hello, error)) error {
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

func (p *peer) serve(conn net.Conn, dialed bool, handshake func(hello) (hello, error)) error {
	s := p.members.server
	if err := p.acquireLinkSlot(errors.New("a new link replaces it")); err != nil {
		return err
	}
	ours := hello{fresh: p.session.isFresh(), degradedReceived: p.degradedReceived.Load()}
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
	timer := time.NewTimer(peerTimeout)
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
		return errors.New("the link before it has not ended: the store or a hook hangs")
	}
}

// isFresh reports whether none of the session's messages can have been sent before. In that case the peer
// discards the packet identifiers of unfinished QoS 2 flows, which belong to a previous process whose queue
// was lost.
func (s *session) isFresh() bool {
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
