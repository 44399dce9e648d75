package mqtt

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// In a cluster, a connection that another node has accepted can outlive the leader. The leader gives it a random number,
// stores that in the session's record before the CONNACK, and sends the node a ticket. The node repeats the CONNECT to the
// next leader, which authenticates it as usual, and attaches it only if the record still has that number. Whatever ends
// or replaces the connection rewrites the record, so the order of the commits decides every race.
//
//	client_keep.go           tickets, and leaving a connection to the next leader
//	client_resume.go         accepting a resumed connection, and its unfinished deliveries
//	session_awaited.go       sessions whose connection may still be open at another node
//	retained_refresh.go      retained messages that were lost with the last leader
//	retained_stored.go       retained messages that the client has published with QoS 0

// keptConnection is the state of a connection that has a ticket.
type keptConnection struct {
	client *Client
	ticket ticket // guarded by session.mu once the client is attached
	issued bool   // the node has been sent a ticket; guarded likewise

	// See retained_refresh.go.
	confirming atomic.Uint32
	acksStored atomic.Bool
	candidate  atomic.Uint64
	timer      clock.Timer

	// See retained_stored.go.
	retainedIn, retainedDone atomic.Uint32
	reporting                atomic.Bool
}

// ticket is what the next leader needs to know about a connection besides its CONNECT. Its encoding is sent between releases.
type ticket struct {
	connection  uint64 // the number in the session's record
	identity    uint64 // see Client.identityHash
	sentBefore  uint64 // earlier connections have been sent no delivery from this sequence number on
	retainedSeq uint64 // the node has the QoS 0 deliveries of the retained messages up to this one
	keepAlive   uint16
	assignedID  string // the ClientID, if the server has assigned it
}

const (
	ticketFormat = 1
	ticketSize   = 1 + 4*8 + 2 // without assignedID

	// connectionBit marks a connection's number in StoredSession.SentBefore. No sequence number is that high.
	connectionBit = 1 << 62
)

func (t *ticket) encode() []byte {
	b := append(make([]byte, 0, ticketSize+len(t.assignedID)), ticketFormat)
	for _, n := range [...]uint64{t.connection, t.identity, t.sentBefore, t.retainedSeq} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return append(binary.BigEndian.AppendUint16(b, t.keepAlive), t.assignedID...)
}

func decodeTicket(b []byte) (t ticket, ok bool) {
	if len(b) < ticketSize || b[0] != ticketFormat {
		return t, false
	}
	for i, n := range [...]*uint64{&t.connection, &t.identity, &t.sentBefore, &t.retainedSeq} {
		*n = binary.BigEndian.Uint64(b[1+8*i:])
	}
	t.keepAlive, t.assignedID = binary.BigEndian.Uint16(b[ticketSize-2:]), string(b[ticketSize:])
	return t, true
}

// keepsConnections reports whether the server is the leader of a cluster.
func (s *Server) keepsConnections() bool {
	return s.options.Lease != nil && s.options.Store != nil
}

// keepStream returns nil unless the client's connection is at another node.
func (c *Client) keepStream() resume.Stream {
	stream, _ := c.conn.(resume.Stream) // nil for other connections
	return stream
}

// kept returns nil unless the connection has a ticket, or is about to get one. c may be nil.
func (c *Client) kept() *keptConnection {
	if c != nil {
		if t, ok := c.transport.(*streamClient); ok {
			return t.kept.Load()
		}
	}
	return nil
}

// connectionNumber returns the number for the session's record, or 0.
func (c *Client) connectionNumber() uint64 {
	if k := c.kept(); k != nil {
		return k.ticket.connection
	}
	return 0
}

// mayBeKept reports whether an authenticated client can outlive this leader.
func (c *Client) mayBeKept() bool {
	s, stream := c.server, c.keepStream()
	if stream == nil || !s.keepsConnections() || c.authMethod != nil || c.durability() == DurabilityNone || c.isSparkplugNode() {
		return false
	}
	if c.sessionExpiry > 0 {
		return stream.KeepMode() != resume.None
	}
	return stream.KeepMode() == resume.All && (c.Resumed() || s.options.Store.Err() == nil && !s.storeRefuses())
}

// isSparkplugNode reports whether the client's Will Message is a death certificate. Its birth certificates have QoS 0, and
// it repeats them only when it reconnects.
func (c *Client) isSparkplugNode() bool {
	will := c.will.Load()
	return will != nil && strings.HasPrefix(will.Topic, sparkplugNamespace) && strings.Contains(will.Topic, "/NDEATH/")
}

// identityHash covers what must not change during a connection, and depends on the server's configuration.
func (c *Client) identityHash() uint64 {
	h, prefix := fnv.New64a(), ""
	if c.ns != nil {
		prefix = c.ns.prefix
	}
	_, _ = h.Write([]byte(c.clientID + "\x00" + c.username + "\x00" + c.tenant().ID() + "\x00" + prefix)) // it never fails
	return h.Sum64()
}

// planKeeping decides whether a new connection gets a ticket.
func (c *Client) planKeeping(pk *packets.Connect) {
	if !c.mayBeKept() {
		return
	}
	t := ticket{connection: connectionBit | rand.Uint64N(connectionBit), identity: c.identityHash(), keepAlive: c.keepAlive}
	if pk.ClientID == "" {
		t.assignedID = c.LocalID()
	}
	c.setTicket(t)
}

func (c *Client) setTicket(t ticket) {
	if stream, ok := c.transport.(*streamClient); ok {
		k := &keptConnection{client: c, ticket: t}
		k.timer.Owner = k
		stream.kept.Store(k)
	}
}

// issueTicket sends the ticket of a new connection, if it gets one. The session's record has been stored.
func (s *session) issueTicket(c *Client) {
	k := c.kept()
	if k == nil || s.backlog == nil { // a hook may have restored the session
		return
	}
	s.mu.Lock()
	defer s.unlock()
	k.ticket.sentBefore = s.sentBound()
	if len(s.cursors) > 0 || s.queue.qos0 > 0 {
		k.confirmRetainedAfter(confirmSubscribed)
	} else {
		k.ticket.retainedSeq = s.server.retained.lastSeq()
	}
	k.sendTicket()
}

// sendTicket sends the current ticket. session.mu is held.
func (k *keptConnection) sendTicket() {
	k.issued = true
	k.client.keepStream().SendTicket(k.ticket.encode())
}

// namesConnection reports whether a record allows a connection to be resumed.
func namesConnection(r *StoredSession) bool {
	return r.DisconnectedAt.IsZero() && r.SentBefore>>62 == 1
}

// namesAnother reports whether the next leader could resume an earlier connection, given that c's record was not stored.
func (s *session) namesAnother(c *Client) bool {
	return s.backlog != nil && s.backlog.resumable.Load() && !c.Resumed()
}

// revokeTicket removes an ending connection from the stored record, and waits for that. It precedes what a resume could
// not undo: the Will Message, and the end of a clean session. The node may never learn that the connection has ended. It
// returns false if this server is no longer the leader.
func (c *Client) revokeTicket() bool {
	s, sess := c.server, c.session.Load()
	if c.kept() == nil || sess.backlog == nil {
		return true
	}
	if reason := c.endingReason(); errors.Is(reason, errDisconnected) || errors.Is(reason, io.EOF) && !c.mayReturn() { // the node knows
		return true
	}
	sess.mu.Lock()
	b := sess.backlog
	named := b.resumable.Load() || b.connection != 0
	if sess.client == c {
		b.connection = 0
	}
	if named {
		sess.save(nil)
	}
	sess.unlock()
	return !named || s.await(new(storeChanges), DurabilityFsync) == nil || s.options.storeLost() == nil
}

// pauseTime is how long a shutdown waits for the input that nodes had forwarded before they learned of it. They then stop
// reading the connections that have tickets.
const pauseTime = 100 * time.Millisecond

// delaysHandOver reports whether a shutdown should wait longer than pauseTime for a client with a ticket. Only its QoS 0
// messages are not stored.
func (c *Client) delaysHandOver() bool {
	sess := c.session.Load()
	if sess == nil || c.Ending() {
		return false
	}
	hasInput := !c.hasNoInput() || c.kept().hasUnreported()
	return hasInput || sess.qos0Waits.Load() || !c.out.isDrained()
}

// handOverAll stops clients that have tickets, and returns when all are ending. Waking a reader for each would cost more than
// ending it, so a few goroutines take the readers' role for one parked client after another. One more is always about to
// start, and gets a core when another blocks, so a hook that waits delays no other client.
func (s *Server) handOverAll(clients []*Client) {
	var ending sync.WaitGroup
	ending.Add(len(clients))
	var taken atomic.Int64
	var hasSpare atomic.Bool
	var work func()
	work = func() {
		hasSpare.Store(false)
		for n := taken.Add(1); n <= int64(len(clients)); n = taken.Add(1) {
			if !hasSpare.Load() && !hasSpare.Swap(true) {
				s.spawn(work)
			}
			c := clients[n-1]
			isReader := c.parked.CompareAndSwap(true, false)
			s.guard(func() { c.stop(packets.ErrServerShuttingDown) })
			if ending.Done(); isReader {
				s.resumeReading(c, nil).serve()
			}
		}
	}
	s.spawn(work)
	ending.Wait()
}

// errHandedOver is the reason that hooks get for a connection that is left to the next leader.
var errHandedOver = protocolErrorf(packets.ErrServerShuttingDown, "the leader is changing; the client's node holds the connection for the next one")

// handOver reports whether the connection is ending only because this leader is. If so, it tells the client's node to
// keep the connection open.
func (c *Client) handOver() bool {
	if c.kept() == nil && !c.Resumed() || !c.server.isLeavingBecause(c.endingReason()) {
		return false
	}
	c.keepStream().HandOver()
	return true
}

// isLeavingBecause reports whether the reason for closing a connection is that the server stops, or is no longer the leader.
func (s *Server) isLeavingBecause(reason error) bool {
	code, _ := errors.AsType[packets.Code](reason)
	switch lost := s.options.storeLost() != nil; {
	case errors.Is(reason, ErrInterrupted):
		return false
	case errors.Is(reason, errServerReplaced):
		return true
	case lost && (code == packets.ErrUnspecified || code == packets.ErrServerUnavailable): // a commit has failed
		return true
	default:
		return (lost || s.isRestarting()) && (code == packets.ErrServerShuttingDown || errors.Is(reason, ErrServerClosed))
	}
}

// handedOver is disconnected for a connection that stays open. The session's record is left as a crash would leave it.
func (s *Server) handedOver(c *Client) {
	s.stats.connected.Add(-1)
	c.session.Load().beginDetach(c)
	for _, notify := range c.hooks().onDisconnect {
		notify(c, errHandedOver, false)
	}
}
