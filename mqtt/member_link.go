package mqtt

import (
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/pause"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/mqtt/internal/interest"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/mqtt/internal/migration"
	"github.com/linnetmq/linnet/packets"
)

// A link is the single connection between two members. It speaks MQTT 5.0, and each side acts as the other's
// client. Each member has a durable session for the other (peer.session), so queuing, the in-flight window,
// retransmission and QoS 2 are handled by the same code that serves clients.
//
// MQTT packets have these meanings on a link:
//
//   - SUBSCRIBE and UNSUBSCRIBE advertise the sender's filters (package interest).
//   - PINGREQ detects a dead link, and its PINGRESP grants a lease on the advertised filters. Without a
//     lease, every message is forwarded.
//   - PUBLISH forwards a message (member_route.go). Its Subscription Identifiers carry metadata
//     (package linkproto).
//   - A QoS 0 PUBLISH under $SYS/member/ is a control message; see link.control.
//
// A message crosses at most one link. Access control and hooks run at the member where it was published, and
// the receiving member only delivers it to its own clients.
//
// A link starts with a handshake (member_handshake.go). Then link.serve reads it, and other goroutines send
// control traffic, until either side closes it or nothing arrives for linkproto.PeerTimeout. State that must outlive a
// link belongs to the peer.

const (
	// pingInterval is the time between two PINGREQs on a link.
	pingInterval = 500 * time.Millisecond
	// linkWindow is the maximum number of unacknowledged messages on a link.
	linkWindow = 1 << 15
	// linkListener is the listener name that a link's Client reports.
	linkListener = "members"
)

// link is one connection to a peer. Its reader handles all incoming packets. Everything other than forwarded
// messages is sent by controlLoop, syncRetained, sendDegradedCopies and package migration, each in its own
// goroutine.
type link struct {
	*peer
	client    *Client
	startedAt instant
	number    uint32        // increases with each new link
	wake      chan struct{} // capacity 1; wakes controlLoop
	done      chan struct{} // closed when the reader has ended

	stalled    atomic.Bool
	digests    chan digestRequest // capacity 1
	fullQueues fullQueues
	history    historyRequests
	recv       receiveState // owned by the reader

	pings         interest.Pings
	advertiser    *interest.Advertiser // set by up
	migrationLink *migration.Link      // the coordinator's state for this link; set by up
}

func (p *peer) newLink(conn net.Conn) (*link, error) {
	s := p.members.server
	c := s.newClient(conn, linkListener)
	c.clientID, c.inline, c.parkable = p.session.clientID, true, false
	c.version, c.frameVersion = packets.V5, packets.V5
	c.receiveMaximum, c.maximumPacketSize, c.sessionExpiry = linkWindow, maxPacketSize, expiryNever
	c.lastReceived.Store(int64(s.clock.Now()))
	c.session.Store(p.session)
	if t, ok := c.transport.(socket.Parkable); ok {
		if err := t.Unpark(); err != nil {
			return nil, errors.Join(err, c.conn.Close())
		}
	}
	if err := s.trackLink(c); err != nil {
		return nil, errors.Join(err, c.conn.Close())
	}
	return &link{
		peer: p, client: c, startedAt: s.clock.Now(),
		wake: make(chan struct{}, 1), done: make(chan struct{}), digests: make(chan digestRequest, 1),
	}, nil
}

// trackLink registers a link's connection. It fails unless the server is serving.
func (s *Server) trackLink(c *Client) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state != stateServing {
		return ErrServerClosed
	}
	s.clients[c] = struct{}{}
	return nil
}

// isLink reports whether the other end is a member.
func (c *Client) isLink() bool {
	if !c.inline {
		return false
	}
	sess := c.session.Load()
	return sess != nil && sess.peer != nil
}

// fewMessages is the number of messages per receiver up to which the write system calls dominate the cost of
// delivery.
const fewMessages = 8

// offloadsWrites reports whether the router lets other cores write to its many receivers. A link's reader
// does, because all messages from the peer pass through that one goroutine.
func (r *router) offloadsWrites() bool {
	return r.self != nil && r.self.peer != nil && int(r.traffic.matched) <= fewMessages*len(r.touched)
}

// forLinks returns the hooks that run for a link. Hooks that authorize, modify or count a message have
// already run at the member where it was published.
func (set *hookSet) forLinks() *hookSet {
	return &hookSet{generation: set.generation, onSelectSubscribers: set.onSelectSubscribers, onRetainMessage: set.onRetainMessage}
}

var errLinkPanic = errors.New("a hook, the logger or the store panicked")

// serve reads the link until it ends. It releases the peer's linkSlot, even after a panic.
func (l *link) serve(dialed bool, ours, theirs linkproto.Hello) {
	c, s := l.client, l.members.server
	defer func() {
		<-l.linkSlot
		c.closeAndDrain(lingerTime)
		_ = c.conn.Close() // all output has been flushed
		s.untrack(c)
	}()
	defer l.down()
	defer c.setEnding(errLinkPanic) // only the first reason is kept
	in := s.newInbound(c)
	in.link, in.handle, in.maximumPacketSize = l, l.handle, maxPacketSize
	if theirs.Fresh {
		in.discardReceived()
		l.degradedReceived.Store(0)
	}
	l.session.mu.Lock()
	if l.degradedSent = 0; !ours.Fresh && l.session.backlog != nil {
		l.degradedSent = theirs.DegradedReceived
	}
	l.paused = theirs.Flags && (l.session.hasQueued() || l.session.window.used > 0)
	l.session.mu.Unlock()
	l.session.attach(c, expiryNever)
	l.up(theirs.Flags)
	s.spawn(l.controlLoop)
	s.spawn(func() { l.syncRetained(dialed) })
	l.startCatchingUp()
	l.session.startSending(c)
	c.flush()

	c.setEnding(in.run())
	in.flush()
	buffer.Release(in.buf)
	in.recycle()
}

func (l *link) up(hasFlags bool) {
	m := l.members
	l.advertiser = l.filters.LinkUp(l.wakeControlLoop)
	l.migrationLink = l.migrationPeer.LinkUp(migrationConn{l}, hasFlags)
	m.mu.Lock()
	m.linkCount++
	l.number = m.linkCount
	l.link, l.since, l.err = l, m.server.clock.Now(), nil
	configured := l.configured
	m.mu.Unlock()
	if !configured {
		l.client.kill(errMemberRemoved)
		return
	}
	m.server.log.Info("member linked", "member", l.name, "remote", l.client.conn.RemoteAddr().String())
}

func (l *link) down() {
	m, c, sess := l.members, l.client, l.session
	close(l.done)
	l.lease.Store(nil)
	l.fullFilters.Store(new(fullFilters))
	sess.beginDetach(c)
	sess.mu.Lock()
	sess.forPeer().storePassThrough()
	l.passThrough.degraded = false
	sess.unlock()
	sess.detach(c, nil)
	if l.migrationLink != nil { // nil after a panic before up
		l.advertiser.Close()
		l.migrationLink.Down()
	}
	reason := c.endingReason()
	m.mu.Lock()
	l.link, l.since, l.err = nil, m.server.clock.Now(), reason
	m.mu.Unlock()
	m.requestResync(l.peer) // the peer may have sent retained messages to only some members
	m.recheckReady()
	select {
	case <-m.server.stopping:
	default:
		m.server.log.Warn("member link closed; queuing messages for the member", "member", l.name, "err", reason)
	}
}

// consumeUndecoded handles the packets at the start of b that need not be decoded one by one, and returns the
// number of bytes consumed.
func (l *link) consumeUndecoded(in *inbound, b []byte) (used int) {
	switch t := packets.Type(b[0] >> 4); {
	case t == packets.TypePuback && len(in.ackBatch) == 0:
		return l.consumePubacks(in, b)
	case t == packets.TypePublish && len(l.recv.batch.list) > 0:
		used = l.recv.batch.extend(b)
		in.traffic.in[t].bytes += int32(used)
	}
	return used
}

// handle processes one packet. Acknowledgments take the same path as a client's.
func (l *link) handle(in *inbound, first byte, body, frame []byte) error {
	t := packets.Type(first >> 4)
	if t != packets.TypePublish {
		l.finishMessages(in)
	}
	switch t {
	case packets.TypePuback, packets.TypePubrec, packets.TypePubrel, packets.TypePubcomp:
		return in.handleConnected(first, body, frame)
	case packets.TypePublish:
		in.handleAckBatch()
		in.traffic.in[t].packets-- // counted where it was published, so that the members' statistics add up
		if err := in.publish.Decode(first&15, body, packets.V5); err != nil {
			return err
		}
		if in.publish.QoS == 0 && isSystemTopic(in.publish.Topic) {
			l.finishMessages(in)
			return l.control(&in.publish)
		}
		return l.receive(in, &in.publish, frame)
	default:
		pk, err := packets.Decode(first, body, packets.V5)
		if err != nil {
			return err
		}
		return l.dispatch(in, pk)
	}
}

func (l *link) dispatch(in *inbound, pk packets.Packet) error {
	switch pk := pk.(type) {
	case *packets.Subscribe:
		return l.subscribe(pk)
	case *packets.Unsubscribe:
		return l.unsubscribe(pk)
	case *packets.Suback, *packets.Unsuback:
		return l.advertiser.HandleAck()
	case *packets.Pingreq:
		l.advertiser.HandlePing(in.now)
		return nil
	case *packets.Pingresp:
		return l.renewLease()
	case *packets.Disconnect:
		l.client.kill(errors.New("closed by the other member: " + pk.Code.Error()))
		return nil
	}
	return linkproto.Unexpected(pk.Type().String())
}

// control handles a control message. Unknown topics, from later releases, are ignored.
func (l *link) control(pk *packets.Publish) error {
	flag, body, ok := linkproto.DecodeControl(pk.Payload)
	if !ok {
		return nil
	}
	switch pk.Topic {
	case linkproto.TopicDigest:
		return l.handleDigest(body, flag)
	case linkproto.TopicRetainedSynced:
		l.handleRetainedSynced()
	case linkproto.TopicFull:
		return l.handleQueueFull(body, flag)
	case linkproto.TopicDegraded:
		if flag {
			return l.handleDegraded(body)
		}
		l.degradedReceived.Store(0)
	case linkproto.TopicHistory:
		l.handleHistory(body, flag)
	default:
		return l.migrationLink.HandleControl(pk.Topic, flag, body)
	}
	return nil
}

// sendControl queues a control message. The caller flushes.
func (l *link) sendControl(topic string, flag bool, body []byte) {
	l.client.appendPublish(&outgoing{topic: topic, payload: linkproto.EncodeControl(flag, body)}, nil)
}

func (l *link) wakeControlLoop() { signal(l.wake) }

// controlLoop sends filters, conflict records, flags and pings until the link ends.
func (l *link) controlLoop() {
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	var silence pause.Silence
	l.ping()
	for {
		l.migrationLink.SendPending()
		l.advertise() // last, so that a PINGRESP follows everything that was known when its PINGREQ arrived
		l.client.flush()
		select {
		case <-l.done:
			return
		case <-l.wake:
		case due := <-ticker.C:
			l.checkHealth(&silence, due)
			l.reportDrained()
			l.ping()
		}
	}
}

// checkHealth closes a link that is silent or must be restarted, and keeps publishers from waiting for a slow
// peer. due is when the check should have run.
func (l *link) checkHealth(silence *pause.Silence, due time.Time) {
	c, s := l.client, l.members.server
	now := s.clock.Now()
	switch {
	case silence.Exceeds(time.Duration(now-instant(c.lastReceived.Load())), linkproto.PeerTimeout, due):
		c.kill(fmt.Errorf("no data received for %s", linkproto.PeerTimeout))
	case !l.recv.degraded.Load():
	case s.storeRefuses():
		s.storeTotals() // only a write reveals that there is space again
	default:
		c.kill(errors.New("the store has recovered; reconnecting to receive the messages that could not be stored"))
	}
	l.migrationLink.Tick(now)
	l.checkAcks(now)
}

// delaysShutdown reports whether a stopping server should keep the link open, for the Will Messages of its
// clients and for messages in flight.
func (c *Client) delaysShutdown(since instant) bool {
	s := c.server
	return !c.Ending() && s.clock.Now()-since < instant(linkproto.PeerTimeout) &&
		(s.stats.connected.Load() > 0 || c.hasUndelivered())
}

// isLink reports whether the session is the queue for a peer.
func (s *session) isLink() bool { return s.peer != nil }
