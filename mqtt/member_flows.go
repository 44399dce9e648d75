package mqtt

import (
	"slices"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/migration"
	"github.com/linnetmq/linnet/packets"
)

// A client that moves from its provisional session to the target still has the QoS 2 flows that it did not
// finish there. The target finishes them under their original packet identifiers before it sends anything
// under its own. The same messages also reach the target's queue in the merge, and are skipped there if the
// client has them by then. A flow can therefore be dropped without losing its message.

// flow is an imported QoS 2 delivery that the target session is finishing. It is stored as its migration.Flow.
type flow struct {
	migration.Flow

	sentOn  *Client // the connection on which the current step was sent
	storing bool    // PUBREL waits for the store
}

// maximumFlowBytes limits the messages in a session's flows. For the remaining flows the client gets a
// PUBREL, and may receive the message twice.
const maximumFlowBytes = 2 * maximumInflightBytes

// provisionalIDOffset is where the packet identifiers of a provisional session start. Some clients, such as
// Paho for Python, keep a message that awaits PUBREL even when they get a new session, and overwrite it if
// its identifier is reused. The target's identifiers are usually low, because they start over at a restart.
const provisionalIDOffset = packetIDCount / 2

// offsetPacketIDs applies provisionalIDOffset to a new session.
func (s migratingSession) offsetPacketIDs() {
	s.mu.Lock()
	defer s.unlock()
	if s.window.nextID = provisionalIDOffset; s.backlog != nil && s.backlog.next == 1 {
		s.backlog.startAt(provisionalIDOffset + 1)
	}
}

// flowList collects the flows of a session, in order.
type flowList struct {
	server *Server
	all    []*migration.Flow
	bytes  int64
}

func (l *flowList) add(d *delivery, packetID uint16, received bool) {
	if l.bytes += d.msg.size(); d.qos < 2 {
		return
	}
	f := &migration.Flow{Order: uint64(len(l.all)), PacketID: packetID}
	if !received && l.bytes <= maximumFlowBytes {
		f.Message = l.server.flowMessageOf(d)
	}
	l.all = append(l.all, f)
}

// unfinishedFlows returns the flows of a session that has no client. It includes messages that may have been
// in flight before a restart.
func (s migratingSession) unfinishedFlows() []*migration.Flow {
	x := flowList{server: s.server}
	from, to := s.listFlows(&x)
	if from < to {
		_ = s.server.options.Store.Queue(s.backlog.sessionID, from, to, func(sd *StoredDelivery) bool { // the merge reports the error
			d := delivery{msg: new(Message), qos: 2}
			if !sd.Released {
				d = s.restoreDelivery(sd)
			}
			x.add(&d, packetIDFor(sd.Reference.Place), sd.Released)
			return x.bytes < maximumFlowBytes && len(x.all) < packetIDCount
		})
	}
	return x.all
}

// listFlows adds the flows that are in memory, and returns the range of sequence numbers that must be read
// from the store.
func (s migratingSession) listFlows(x *flowList) (from, to uint64) {
	s.mu.Lock()
	defer s.unlock()
	if s.dedup.hasFlows() { // a target that has not finished imported flows has started none of its own
		for _, f := range s.dedup.flows {
			x.all = append(x.all, &migration.Flow{Order: f.Order, PacketID: f.PacketID, Message: f.Message})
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
		if d := b.loaded.at(p); d.msg != nil && d.seq < b.sentBefore {
			x.add(d, packetIDFor(d.seq), false)
		}
	}
	return b.from, b.sentBefore
}

// flowMessageOf returns nil for a message without a dedup key.
func (s *Server) flowMessageOf(d *delivery) *migration.FlowMessage {
	x := &migration.FlowMessage{
		Key: uint64(d.dedupKey()), Topic: d.msg.Topic, Payload: d.msg.Payload, Properties: d.msg.properties, Retain: d.retain, IDs: d.subscriptionIDs,
	}
	if x.Key == 0 {
		return nil
	}
	if d.msg.expires != 0 {
		x.ExpiresAt = clock.Microseconds(s.clock.Wall(d.msg.expires))
	}
	return x
}

// flowPacket returns the PUBLISH that resends the message of a flow.
func flowPacket(x *migration.FlowMessage, packetID uint16, clk clock.Clock) *packets.Publish {
	d := delivery{
		msg:      &Message{Topic: x.Topic, Payload: x.Payload, properties: x.Properties},
		packetID: packetID, qos: 2, retain: x.Retain, subscriptionIDs: x.IDs,
	}
	if x.ExpiresAt != 0 {
		d.msg.expires = max(1, clk.AtMicroseconds(x.ExpiresAt))
	}
	pk := d.packet(clk.Now())
	pk.Dup = true
	return pk
}

// hasFlows reports whether imported flows are unfinished. The receiver may be nil.
func (set *dedupSet) hasFlows() bool { return set != nil && len(set.flows) > 0 }

// replaceFlows replaces the imported flows, in memory and in the store. session.mu is held.
func (set *dedupSet) replaceFlows(all []*migration.Flow) {
	for _, f := range set.flows {
		set.store(flowRecord, f.Order, nil)
	}
	set.flows = nil
	for _, f := range all {
		set.flows = append(set.flows, &flow{Flow: *f})
		set.store(flowRecord, f.Order, asJSON(f))
	}
}

// releasesOf advances flows to their PUBREL step.
func releasesOf(all []*migration.Flow) []*migration.Flow {
	for _, f := range all {
		f.Message = nil
	}
	return all
}

// sendFlows sends the next packet of each flow, as far as the client's Receive Maximum allows. session.mu is held.
func (set *dedupSet) sendFlows(c *Client) {
	s := set.session
	flows := set.flows
	for _, f := range flows[:min(len(flows), int(c.receiveMaximum), inflightOfAnySize)] {
		if f.sentOn == c || f.storing || s.online.Load() != c {
			continue
		}
		f.sentOn = c
		packetID, msg := f.PacketID, f.Message
		s.later(func() {
			if msg == nil || !s.clientMayGet(msg.Topic) || c.appendDelivery(flowPacket(msg, packetID, s.server.clock), msg.Topic, false) != nil {
				c.appendAck(packets.TypePubrel, packetID, packets.CodeSuccess, "")
			}
		})
	}
}

// advanceFlow handles an acknowledgment if it belongs to an imported flow, and reports whether it did.
// session.mu is held.
func (set *dedupSet) advanceFlow(c *Client, t packets.Type, packetID uint16, code packets.Code) bool {
	i := slices.IndexFunc(set.flows, func(f *flow) bool { return f.PacketID == packetID })
	if i < 0 || set.session.online.Load() != c {
		return false
	}
	f := set.flows[i]
	if f.sentOn != c || f.storing || t == packets.TypePuback {
		return true
	}
	if t == packets.TypePubrec && f.Message != nil {
		set.add(dedupKey(f.Message.Key))
	}
	if t == packets.TypePubrec && !code.Failed() {
		set.releaseFlow(f)
		return true
	}
	copy(set.flows[1:], set.flows[:i]) // the flow is near the front of a possibly long list
	set.flows[0], set.flows = nil, set.flows[1:]
	set.store(flowRecord, f.Order, nil)
	return true
}

// releaseFlow advances a flow to its PUBREL, which is sent once that step is stored. session.mu is held.
func (set *dedupSet) releaseFlow(f *flow) {
	s := set.session
	f.Message, f.sentOn = nil, nil
	if s.backlog == nil {
		return
	}
	set.store(flowRecord, f.Order, asJSON(f))
	f.storing = true
	durability := s.client.durability()
	s.later(func() {
		s.server.spawn(func() {
			_ = s.server.await(new(storeChanges), durability) // on failure, the message is resent only after a crash
			s.mu.Lock()
			f.storing = false
			s.unlock()
			s.sendWaiting()
		})
	})
}
