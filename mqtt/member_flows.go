package mqtt

import (
	"slices"

	"github.com/linnetmq/linnet/packets"
)

// A client that comes from its stand-in still has the QoS 2 flows that it has not finished there. The heir finishes
// them under their packet identifiers, before it sends anything under its own. Their messages also come to its queue
// like all others, and are skipped there if the client has them by then. So a flow can be dropped without a loss.

// flow is the delivery of a message of QoS 2 that a stand-in has begun.
type flow struct {
	Turn     uint64 `json:"turn"`
	PacketID uint16 `json:"packet_id"`
	// Message is nil if PUBREL is due.
	Message *flowMessage `json:"message,omitempty"`

	sentOn  *Client // the connection that has got what is due
	storing bool    // PUBREL waits for the store
}

type flowMessage struct {
	Identity   identity `json:"identity"`
	Topic      string   `json:"topic"`
	Payload    []byte   `json:"payload,omitempty"`
	Properties []byte   `json:"properties,omitempty"`
	Retain     bool     `json:"retain,omitempty"`
	IDs        []uint32 `json:"ids,omitempty"`
	ExpiresAt  int64    `json:"expires_at,omitempty"` // in microseconds since 1970; 0: never
}

// maximumFlowBytes bounds the messages in the flows of a session. For the rest the client gets a PUBREL, and may
// get the message twice.
const maximumFlowBytes = 2 * maximumInflightBytes

// standInsSkip is how many packet identifiers a stand-in begins after. Paho's Python client, for one, keeps a message
// that waits for PUBREL although it gets a new session, and loses it to another with its identifier. Those of the
// heir are mostly low, since they begin anew at a restart.
const standInsSkip = identifiers / 2

// beginAsStandIn is for a new session.
func (s *session) beginAsStandIn() {
	s.mu.Lock()
	defer s.unlock()
	if s.window.nextID = standInsSkip; s.backlog != nil && s.backlog.next == 1 {
		b, first := s.backlog, uint64(standInsSkip+1)
		b.next, b.sent, b.stable, b.from = first, first, first, first
	}
}

// flowList gathers the flows of a session, in order.
type flowList struct {
	server *Server
	all    []*flow
	bytes  int64
}

func (x *flowList) add(d *delivery, packetID uint16, received bool) {
	if x.bytes += d.msg.size(); d.qos < 2 {
		return
	}
	f := &flow{Turn: uint64(len(x.all)), PacketID: packetID}
	if !received && x.bytes <= maximumFlowBytes {
		f.Message = x.server.flowMessageOf(d)
	}
	x.all = append(x.all, f)
}

// unfinishedFlows returns those of a session without a client. What an earlier run may have sent counts, as far as
// that can have been in flight.
func (s *session) unfinishedFlows() []*flow {
	x := flowList{server: s.server}
	from, to := s.listFlows(&x)
	if from < to {
		_ = s.server.options.Store.Queue(s.backlog.number, from, to, func(sd *StoredDelivery) bool { // the merge says what is wrong
			d := delivery{msg: new(Message), qos: 2}
			if !sd.Released {
				d = s.restored(sd)
			}
			x.add(&d, identifier(sd.Reference.Place), sd.Released)
			return x.bytes < maximumFlowBytes && len(x.all) < identifiers
		})
	}
	return x.all
}

// listFlows adds those that memory has, and returns the places of the rest.
func (s *session) listFlows(x *flowList) (from, to uint64) {
	s.mu.Lock()
	defer s.unlock()
	if s.ledger.hasFlows() { // as an heir: the client has none of its own
		for _, f := range s.ledger.flows {
			x.all = append(x.all, &flow{Turn: f.Turn, PacketID: f.PacketID, Message: f.Message})
		}
		return 0, 0
	}
	for _, d := range s.window.ordered() {
		x.add(d, d.packetID, d.state != awaitAck && d.state != unsent)
	}
	b := s.backlog
	if b == nil || s.openQueueLocked() != nil {
		return 0, 0
	}
	for p := b.loaded.first; p < b.loaded.next; p++ {
		if d := b.loaded.at(p); d.msg != nil && d.place < b.sentBefore {
			x.add(d, identifier(d.place), false)
		}
	}
	return b.from, b.sentBefore
}

// flowMessageOf returns nil for a message without an identity.
func (s *Server) flowMessageOf(d *delivery) *flowMessage {
	x := &flowMessage{
		Identity: d.identity(), Topic: d.msg.Topic, Payload: d.msg.Payload, Properties: d.msg.properties, Retain: d.retain, IDs: d.subscriptionIDs,
	}
	if x.Identity == 0 {
		return nil
	}
	if d.msg.expires != 0 {
		x.ExpiresAt = microsecondsOf(s.clock.wall(d.msg.expires))
	}
	return x
}

func (x *flowMessage) packet(packetID uint16, clock clock) *packets.Publish {
	d := delivery{
		msg:      &Message{Topic: x.Topic, Payload: x.Payload, properties: x.Properties},
		packetID: packetID, qos: 2, retain: x.Retain, subscriptionIDs: x.IDs,
	}
	if x.ExpiresAt != 0 {
		d.msg.expires = max(1, clock.atMicroseconds(x.ExpiresAt))
	}
	pk := d.packet(clock.now())
	pk.Dup = true
	return pk
}

// hasFlows may be called with nil.
func (x *ledger) hasFlows() bool { return x != nil && len(x.flows) > 0 }

// replaceFlows drops those that there are. s.mu is held.
func (s *session) replaceFlows(all []*flow) {
	for _, f := range s.ledger.flows {
		s.storeInLedger(flowNote, f.Turn, nil)
	}
	s.ledger.flows = all
	for _, f := range all {
		s.storeInLedger(flowNote, f.Turn, asJSON(f))
	}
}

// releasesOf turns flows into their PUBRELs.
func releasesOf(all []*flow) []*flow {
	for _, f := range all {
		f.Message = nil
	}
	return all
}

// sendFlows sends what is due, as far as the client's Receive Maximum allows. s.mu is held.
func (s *session) sendFlows(c *Client) {
	flows := s.ledger.flows
	for _, f := range flows[:min(len(flows), int(c.receiveMaximum), inflightOfAnySize)] {
		if f.sentOn == c || f.storing || s.online.Load() != c {
			continue
		}
		f.sentOn = c
		packetID, msg := f.PacketID, f.Message
		s.later(func() {
			if msg == nil || !s.clientMayGet(msg.Topic) || c.appendPacket(msg.packet(packetID, s.server.clock)) != nil {
				c.appendAck(packets.TypePubrel, packetID, packets.CodeSuccess, "")
			}
		})
	}
}

// advanceFlow handles an acknowledgement if a flow has its packet identifier, and reports whether one has. s.mu is held.
func (s *session) advanceFlow(c *Client, t packets.Type, packetID uint16, code packets.Code) bool {
	x := s.ledger
	i := slices.IndexFunc(x.flows, func(f *flow) bool { return f.PacketID == packetID })
	if i < 0 || s.online.Load() != c {
		return false
	}
	f := x.flows[i]
	if f.sentOn != c || f.storing || t == packets.TypePuback {
		return true
	}
	if t == packets.TypePubrec && f.Message != nil {
		s.noteHad(f.Message.Identity)
	}
	if t == packets.TypePubrec && !code.Failed() {
		s.releaseFlow(f)
		return true
	}
	copy(x.flows[1:], x.flows[:i]) // it is among the first of perhaps many
	shift(&x.flows)
	s.storeInLedger(flowNote, f.Turn, nil)
	return true
}

// releaseFlow has PUBREL sent when the store knows that it is due. s.mu is held.
func (s *session) releaseFlow(f *flow) {
	f.Message, f.sentOn = nil, nil
	if s.backlog == nil {
		return
	}
	s.storeInLedger(flowNote, f.Turn, asJSON(f))
	f.storing = true
	durability := s.client.durability()
	s.later(func() {
		s.server.spawn(func() {
			_ = s.server.await(new(storeChanges), durability) // if that fails, only a crash brings the message again
			s.mu.Lock()
			f.storing = false
			s.unlock()
			s.sendWaiting()
		})
	})
}
