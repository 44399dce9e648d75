package crash

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// client simulates one ClientID. It maintains the client-side session state across connections and crashes,
// and records its actions in the history. It is owned by one goroutine.
type client struct {
	world   *world
	id      string
	version packets.Version
	random  *rand.Rand
	profile profile

	link     *link // nil while offline
	durable  bool  // the session outlives the connection; otherwise out is cleared with it
	clean    bool  // request a clean start, until a CONNACK confirms it
	ended    bool  // the client asked to end the session, which may have happened
	out      []*outgoing
	request  *request         // unanswered SUBSCRIBE or UNSUBSCRIBE
	held     []packets.Packet // delayed acknowledgments, in order
	slow     bool             // delay acknowledgments
	packetID uint16
	number   int // number of the last published message
	probed   bool

	unsettled atomic.Value // a string that describes what is unfinished, or ""; read by the run's goroutine
}

// waitsFor describes what the client is waiting for, or returns "". Any goroutine may call it.
func (c *client) waitsFor() string {
	why, _ := c.unsettled.Load().(string)
	return why
}

// outgoing is a QoS 1 or 2 message that the client has published and that is in flight.
type outgoing struct {
	pk       *packets.Publish
	message  Message
	released bool // PUBREC was received
}

// event returns a history event for this message.
func (o *outgoing) event(k Kind, code packets.Code) Event {
	return Event{Kind: k, ID: o.pk.PacketID, Message: o.message, Topic: o.pk.Topic, QoS: o.pk.QoS, Retain: o.pk.Retain, Code: code}
}

// request is a SUBSCRIBE or UNSUBSCRIBE for one filter.
type request struct {
	id     uint16
	filter string
}

// lastPacketID is low so that identifiers are soon used again.
const lastPacketID = 100

// nextPacketID returns an unused packet identifier.
func (c *client) nextPacketID() uint16 {
	for {
		c.packetID = c.packetID%lastPacketID + 1
		if (c.request == nil || c.request.id != c.packetID) && c.inflightIndex(c.packetID) < 0 {
			return c.packetID
		}
	}
}

// inflightIndex returns the index of a packet identifier in out, or -1.
func (c *client) inflightIndex(id uint16) int {
	return slices.IndexFunc(c.out, func(o *outgoing) bool { return o.pk.PacketID == id })
}

func (c *client) note(e Event) { c.noteOn(c.link, e) }

func (c *client) noteOn(l *link, e Event) {
	e.Client = c.id
	if l != nil {
		e.Conn = l.number
	}
	c.world.history.add(e)
}

// send writes packets. A connection that breaks is noticed by its reader.
func (c *client) send(pks ...packets.Packet) {
	if err := c.link.send(pks...); err != nil {
		_ = c.link.conn.Close() // so that the reader ends
	}
}

// connect opens a connection, which takes over the current one if there is any. It reports whether it
// succeeded.
func (c *client) connect(durable bool) bool {
	conn, err := c.world.open(c.id)
	if err != nil {
		return false
	}
	old := c.link
	l := newLink(conn, int(c.world.links.Add(1)), c.version)
	if c.version != packets.V5 { // Clean Session controls both
		durable = durable && !c.clean
		c.clean = !durable
	}
	pk := c.connectPacket(durable)
	c.noteOn(l, Event{Kind: ConnectSent, Clean: pk.CleanStart, Durable: durable, Note: "MQTT " + c.version.String()})
	err = l.send(pk)
	if old != nil {
		var refused <-chan struct{}
		if c.world.refusals { // a rejected CONNECT need not close the old connection
			refused = l.over
		}
		c.drainOld(old, refused)
	}
	c.link, c.durable, c.request, c.held = l, durable, nil, nil
	var answer packets.Packet
	if err == nil {
		answer, err = l.receive()
	}
	switch ack, ok := answer.(*packets.Connack); {
	case errors.Is(err, errSilent):
		c.note(Event{Kind: BadPacket, Note: "no CONNACK within " + responseTimeout.String()})
		c.end()
	case err != nil:
		c.end()
	case !ok:
		c.bad(answer)
		c.end()
	default:
		return c.connected(ack)
	}
	// The session that the next CONNECT finds may be a new one that does not know the in-flight messages.
	c.clean = c.clean || c.ended
	return false
}

// muteMaximum is the Receive Maximum of the client that acknowledges nothing. It is constant, so that all
// unacknowledged messages can be resent.
const muteMaximum = 10

func (c *client) connectPacket(durable bool) *packets.Connect {
	pk := &packets.Connect{Version: c.version, ClientID: c.id, CleanStart: c.clean}
	if c.version != packets.V5 {
		return pk
	}
	if durable {
		pk.Properties.SessionExpiryInterval = []uint32{3600, 0xFFFFFFFF}[c.random.IntN(2)]
	}
	switch {
	case c.profile.mute:
		pk.Properties.ReceiveMaximum = muteMaximum
	case c.random.IntN(2) == 0:
		pk.Properties.ReceiveMaximum = uint16(1 + c.random.IntN(20))
	}
	return pk
}

// drainOld handles the remaining packets on a connection that is being taken over, until the broker closes it
// or rejects the new connection.
func (c *client) drainOld(old *link, refused <-chan struct{}) {
	note := "by the broker"
	for {
		pk, err := old.receiveUntil(refused)
		if errors.Is(err, errSilent) {
			c.noteOn(old, Event{Kind: BadPacket, Note: "the connection that was taken over is still open"})
		}
		if errors.Is(err, errOther) {
			note = "though the next one has ended"
		}
		if err != nil {
			break
		}
		c.handle(pk)
	}
	old.close()
	c.noteOn(old, Event{Kind: ConnectionEnded, Note: note})
	c.forget()
}

// forget drops the state that does not outlive the connection.
func (c *client) forget() {
	if !c.durable {
		c.out = nil
	}
	c.request, c.held, c.slow = nil, nil, false
}

// connected handles a CONNACK by resuming the session or starting a new one.
func (c *client) connected(ack *packets.Connack) bool {
	c.note(Event{Kind: ConnackReceived, Present: ack.SessionPresent, Code: ack.Code})
	if ack.Code.Failed() {
		c.end()
		return false
	}
	c.clean, c.ended = false, false
	if !ack.SessionPresent {
		c.out = nil
		return true
	}
	c.resend()
	return true
}

// resend sends again, in their order and with their identifiers, the messages
// and PUBRELs that were not acknowledged [MQTT-4.4.0-1].
func (c *client) resend() {
	var pks []packets.Packet
	for _, o := range c.out {
		if o.released {
			pks = append(pks, c.release(o))
			continue
		}
		o.pk.Dup = true
		pks = append(pks, o.pk)
		c.notePublish(o.pk, o.message)
	}
	if len(pks) > 0 {
		c.send(pks...)
	}
}

func (c *client) release(o *outgoing) packets.Packet {
	c.note(o.event(PubrelSent, packets.CodeSuccess))
	return &packets.Pubrel{PacketID: o.pk.PacketID}
}

func (c *client) notePublish(pk *packets.Publish, m Message) {
	c.note(Event{
		Kind: PublishSent, ID: pk.PacketID, Message: m, Topic: pk.Topic, QoS: pk.QoS, Retain: pk.Retain, Dup: pk.Dup,
		Empty: len(pk.Payload) == 0,
	})
}

// end sends the given packets and closes the connection. The event is recorded before the broker can notice.
func (c *client) end(words ...packets.Packet) {
	c.note(Event{Kind: ConnectionEnded})
	if len(words) > 0 {
		c.send(words...)
	}
	c.link.close()
	c.link = nil
	c.forget()
}

// leave closes the connection, with or without a DISCONNECT.
func (c *client) leave(politely bool) {
	if c.link == nil {
		return
	}
	if !politely {
		c.end()
		return
	}
	c.flush()
	c.end(&packets.Disconnect{})
}

// endSession disconnects with a Session Expiry Interval of 0. The protocol does not confirm that the session
// has ended.
func (c *client) endSession() {
	pk := &packets.Disconnect{}
	pk.Properties.SessionExpiryInterval = 0
	pk.Properties.Set(packets.PropSessionExpiryInterval)
	c.note(Event{Kind: EndSent})
	c.send(pk)
	c.drainOld(c.link, nil)
	c.link, c.ended = nil, true
}

// wait handles incoming packets for d, or until the connection closes or the phase changes.
func (c *client) wait(d time.Duration) {
	_, _, changed := c.world.now()
	timer := time.NewTimer(d)
	defer timer.Stop()
	for {
		var in <-chan packets.Packet
		if c.link != nil {
			in = c.link.in
		}
		select {
		case pk, ok := <-in:
			if !ok {
				c.end()
				return
			}
			c.handle(pk)
		case <-timer.C:
			return
		case <-changed:
			return
		}
	}
}

func (c *client) bad(pk packets.Packet) {
	c.note(Event{Kind: BadPacket, Note: fmt.Sprintf("%s %+v", pk.Type(), pk)})
}
