// Package steady has clients that stay connected while the leader of a cluster changes, and a workload for them. They
// record everything that MQTT does not allow on one Network Connection. It works with real and fake time, and is for this
// project's tests only.
package steady

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Client acknowledges each delivery after a delay, so that some are always in flight.
type Client struct {
	connect  *packets.Connect
	ackDelay time.Duration
	wg       sync.WaitGroup

	mu          sync.Mutex
	conn        net.Conn
	out         chan outgoing
	open        bool
	reconnected bool // the broker may then resend packets
	lastID      uint16
	requests    map[uint16]request
	pings       int
	flows       map[uint16]packets.Type // the next packet of each delivery on this connection
	received    map[uint16]bool         // QoS 2 deliveries without a PUBREL, which outlast a connection
	aliases     map[uint16]string
	messages    []*packets.Publish
	faults      []string
}

type request struct {
	answer packets.Type
	done   func() // called with mu held; may be nil
}

// outgoing is a packet that is written at a given time.
type outgoing struct {
	at     time.Time
	packet packets.Packet
	before func() // called with mu held; may be nil
}

const (
	// connectTimeout exceeds the time for which a node holds a new client.
	connectTimeout = 20 * time.Second
	// maxOutgoing is more than any test has unwritten.
	maxOutgoing = 1 << 12
)

// Dial connects a client, which then owns conn. The caller must call Close unless there is an error.
func Dial(conn net.Conn, connect *packets.Connect, ackDelay time.Duration) (*Client, error) {
	c := &Client{connect: connect, ackDelay: ackDelay, received: map[uint16]bool{}}
	return c, c.start(conn)
}

// Reconnect abandons the connection, and continues the session on another. The client must not be publishing.
func (c *Client) Reconnect(conn net.Conn) error {
	c.Close()
	c.mu.Lock()
	c.reconnected = true
	c.mu.Unlock()
	return c.start(conn)
}

func (c *Client) start(conn net.Conn) error {
	r := packets.NewReader(conn, 0)
	r.SetVersion(c.connect.Version)
	if err := c.handshake(conn, r); err != nil {
		_ = conn.Close()
		return fmt.Errorf("connect %s: %w", c.connect.ClientID, err)
	}
	out, ended := make(chan outgoing, maxOutgoing), make(chan struct{})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conn, c.out, c.open, c.pings = conn, out, true, 0
	c.requests, c.flows, c.aliases = map[uint16]request{}, map[uint16]packets.Type{}, map[uint16]string{}
	c.wg.Go(func() { c.write(conn, out, ended) })
	c.wg.Go(func() {
		defer close(ended)
		for pk, err := r.ReadPacket(); c.handle(pk, err); pk, err = r.ReadPacket() {
		}
	})
	return nil
}

func (c *Client) handshake(conn net.Conn, r *packets.Reader) error {
	b, err := c.connect.Append(nil, c.connect.Version)
	if err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Now().Add(connectTimeout)) // the write reports a closed connection
	if _, err := conn.Write(b); err != nil {
		return err
	}
	pk, err := r.ReadPacket()
	if err != nil {
		return err
	}
	if ack, ok := pk.(*packets.Connack); !ok || ack.Code != packets.CodeSuccess {
		return fmt.Errorf("got %+v", pk)
	}
	return conn.SetDeadline(time.Time{})
}

func (c *Client) write(conn net.Conn, out <-chan outgoing, ended <-chan struct{}) {
	for {
		var next outgoing
		select {
		case next = <-out:
		case <-ended:
			return
		}
		if delay := time.Until(next.at); delay > 0 { // see faketime.Wait
			select {
			case <-time.After(delay):
			case <-ended:
				return
			}
		}
		if next.before != nil {
			c.mu.Lock()
			next.before()
			c.mu.Unlock()
		}
		b, _ := next.packet.Append(nil, c.connect.Version) // the broker reports a malformed packet
		_, _ = conn.Write(b)                               // the reader notices the end
	}
}

// Close closes the connection without a DISCONNECT.
func (c *Client) Close() {
	c.mu.Lock()
	_ = c.conn.Close()
	c.mu.Unlock()
	c.wg.Wait()
}

// ID returns the ClientID of the CONNECT.
func (c *Client) ID() string { return c.connect.ClientID }

// IsOpen reports whether the connection is open.
func (c *Client) IsOpen() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open
}

// Unfinished returns the number of exchanges that an open connection has not completed, in both directions.
func (c *Client) Unfinished() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.open {
		return 0
	}
	return len(c.requests) + c.pings + len(c.flows) + len(c.received)
}

// Messages returns the messages so far, without the QoS 2 duplicates that a client must discard.
func (c *Client) Messages() []*packets.Publish {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clip(c.messages)
}

// Faults returns the broker's violations of the protocol.
func (c *Client) Faults() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clip(c.faults)
}

// Send sends a packet without waiting. It assigns the packet identifier, and calls done, which may be nil, when the
// broker has acknowledged the packet.
func (c *Client) Send(pk packets.Packet, done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.open {
		return
	}
	await := func(answer packets.Type) uint16 {
		c.lastID = c.lastID%0xffff + 1
		if c.lastID > 8 && len(c.requests) == 0 { // reuse identifiers soon, as some libraries do
			c.lastID = 1
		}
		c.requests[c.lastID] = request{answer, done}
		return c.lastID
	}
	switch pk := pk.(type) {
	case *packets.Publish:
		if pk.QoS > 0 {
			pk.PacketID = await(packets.TypePublish + packets.Type(pk.QoS))
		}
	case *packets.Subscribe:
		pk.PacketID = await(packets.TypeSuback)
	case *packets.Unsubscribe:
		pk.PacketID = await(packets.TypeUnsuback)
	case *packets.Pingreq:
		c.pings++
	}
	c.out <- outgoing{packet: pk}
}

func (c *Client) faultf(format string, args ...any) {
	c.faults = append(c.faults, c.connect.ClientID+": "+fmt.Sprintf(format, args...))
}

// handle handles the result of a read, and reports whether the connection is still open.
func (c *Client) handle(pk packets.Packet, err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch pk := pk.(type) {
	case *packets.Publish:
		c.handlePublish(pk)
	case *packets.Pubrel:
		if c.flows[pk.PacketID] != packets.TypePubrel && !c.reconnected || pk.Code.Failed() {
			c.faultf("unexpected PUBREL %d, %v", pk.PacketID, pk.Code)
		}
		delete(c.received, pk.PacketID)
		c.acknowledge(&packets.Pubcomp{PacketID: pk.PacketID}, pk.PacketID, 0)
	case *packets.Puback:
		c.handleAnswer(pk, pk.PacketID, pk.Code)
	case *packets.Pubrec:
		c.handleAnswer(pk, pk.PacketID, pk.Code)
		c.requests[pk.PacketID] = request{answer: packets.TypePubcomp}
		c.out <- outgoing{packet: &packets.Pubrel{PacketID: pk.PacketID}}
	case *packets.Pubcomp:
		c.handleAnswer(pk, pk.PacketID, pk.Code)
	case *packets.Suback:
		c.handleAnswer(pk, pk.PacketID, pk.Codes...)
	case *packets.Unsuback:
		c.handleAnswer(pk, pk.PacketID, pk.Codes...)
	case *packets.Pingresp:
		if c.pings--; c.pings < 0 {
			c.faultf("unexpected PINGRESP")
		}
	case nil, *packets.Disconnect:
		if packets.CodeOf(err) == packets.ErrMalformedPacket {
			c.faultf("%v", err)
		}
		c.open = false
	default:
		c.faultf("unexpected %s", pk.Type())
	}
	return c.open
}

func (c *Client) handleAnswer(pk packets.Packet, id uint16, codes ...packets.Code) {
	r := c.requests[id]
	delete(c.requests, id)
	switch {
	case r.answer != pk.Type() || slices.ContainsFunc(codes, packets.Code.Failed):
		c.faultf("unexpected %s %d, %v", pk.Type(), id, codes)
	case r.done != nil:
		r.done()
	}
}

func (c *Client) handlePublish(pk *packets.Publish) {
	if alias := pk.Properties.TopicAlias; alias != 0 && pk.Topic != "" {
		c.aliases[alias] = pk.Topic
	} else if alias != 0 {
		pk.Topic = c.aliases[alias]
	}
	id, limit := pk.PacketID, int(c.connect.Properties.ReceiveMaximum)
	switch {
	case pk.Dup && !c.reconnected:
		c.faultf("PUBLISH %d is a retransmission", id)
	case pk.QoS > 0 && c.flows[id] != 0:
		c.faultf("packet identifier %d is in use", id)
	case pk.QoS > 0 && limit > 0 && len(c.flows) >= limit && !c.reconnected: // a resent PUBREL needs no room
		c.faultf("the Receive Maximum is exceeded")
	}
	if pk.QoS < 2 || !c.received[id] {
		c.messages = append(c.messages, pk)
	}
	switch pk.QoS {
	case 1:
		c.acknowledge(&packets.Puback{PacketID: id}, id, 0)
	case 2:
		c.received[id] = true
		c.acknowledge(&packets.Pubrec{PacketID: id}, id, packets.TypePubrel)
	}
}

// acknowledge sends an acknowledgment after the delay. The flow then waits for the next packet, or ends if that is 0.
func (c *Client) acknowledge(ack packets.Packet, id uint16, next packets.Type) {
	flows := c.flows
	flows[id] = ack.Type()
	c.out <- outgoing{at: time.Now().Add(c.ackDelay), packet: ack, before: func() {
		if flows[id] = next; next == 0 {
			delete(flows, id)
		}
	}}
}
