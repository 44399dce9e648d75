package mqtt

import (
	"encoding/binary"

	"github.com/linnetmq/linnet/packets"
)

// inboundBatch holds consecutive plain QoS 0 and 1 messages from a link that all go to the same single
// session, which does not need to keep copies of them. All messages from a peer pass through the link's one
// reader, so that reader locks the session and its connection once per batch instead of once per message.
// bench/members measures the gain.
//
// The payloads point into the read buffer, so a batch is sent before the reader handles anything else, and at
// the end of each read.
type inboundBatch struct {
	list   []inboundMessage
	single packets.Publish // reused for the messages that the session cannot accept at once
}

// inboundMessage is a message in an inboundBatch.
type inboundMessage struct {
	route   *route
	payload []byte
	id      uint16
	qos     byte
}

// inboundBatchSize limits the number of messages that are sent under one lock.
const inboundBatchSize = 64

// lastRoute returns the route of the last message if it has the given topic, and nil otherwise. That route is
// still valid for messages from the same read.
func (ib *inboundBatch) lastRoute(topic string) *route {
	if n := len(ib.list); n > 0 && ib.list[n-1].route.topic == topic {
		return ib.list[n-1].route
	}
	return nil
}

// addToInboundBatch adds a message to the current batch or starts a new batch with it. If the message cannot
// be batched, it sends the current batch and returns false.
func (l *link) addToInboundBatch(in *inbound, rt *route, pk *packets.Publish) (joined bool) {
	x := &l.recv.batch
	n := len(x.list)
	known := n > 0 && x.list[n-1].route == rt
	if !known && !l.mayBatchInbound(in, rt) || pk.QoS == 2 || pk.Retain || len(pk.Payload) >= minimumBorrowed || !pk.Properties.Empty(packets.TypePublish) {
		l.sendInboundBatch(in)
		return false
	}
	if n == inboundBatchSize || n > 0 && x.list[0].route.receivers[0].session != rt.receivers[0].session {
		l.sendInboundBatch(in)
	}
	x.add(rt, pk.Payload, pk.PacketID, pk.QoS)
	return true
}

func (ib *inboundBatch) add(rt *route, payload []byte, id uint16, qos byte) {
	ib.list = append(ib.list, inboundMessage{})
	m := &ib.list[len(ib.list)-1] // a composite literal would be built elsewhere and copied
	m.route, m.payload, m.id, m.qos = rt, payload, id, qos
}

// extend adds the PUBLISH packets at the start of b for as long as they differ from the last message only in
// packet identifier and payload, and returns the number of bytes consumed. That is the common case in a
// peer's outbound batch, and such packets need no further checks.
func (ib *inboundBatch) extend(b []byte) (used int) {
	rt, qos := ib.list[len(ib.list)-1].route, ib.list[len(ib.list)-1].qos
	topicEnd := 2 + len(rt.topic)
	head := topicEnd + 2*int(qos) + 1
	for len(ib.list) < inboundBatchSize {
		first, n, size, _ := packets.ScanHeader(b[used:]) // n is 0 on an error
		if n == 0 || first != byte(packets.TypePublish)<<4|qos<<1 || size < head || size-head >= minimumBorrowed || used+n+size > len(b) {
			break
		}
		body, id := b[used+n:used+n+size], uint16(0)
		if qos > 0 {
			id = binary.BigEndian.Uint16(body[topicEnd:])
		}
		if int(binary.BigEndian.Uint16(body)) != len(rt.topic) || string(body[2:topicEnd]) != rt.topic || qos > 0 && id == 0 || body[head-1] != 0 {
			break
		}
		ib.add(rt, body[head:], id, qos)
		used += n + size
	}
	return used
}

// mayBatchInbound reports whether plain messages on a route need nothing but delivery to one session. Batched
// messages bypass link.distribute and publication.route, so any feature added there must be excluded here.
func (l *link) mayBatchInbound(in *inbound, rt *route) bool {
	if len(rt.receivers) != 1 || rt.denied != nil || rt.watched != nil || l.recv.degraded.Load() {
		return false
	}
	s, rc := in.server, &rt.receivers[0]
	return rc.session != nil && !rc.session.durable() && rc.session.backlog == nil && rc.replay == nil && len(rc.subscriptionIDs) == 0 &&
		!isSystemTopic(rt.topic) && !s.isRecordedBirth(rt.topic) && s.histories.Match(rt.topic) == nil && in.client.hooks().onSelectSubscribers == nil &&
		s.current.Load().Capabilities.MaximumMessageExpiryInterval == 0 && s.current.Load().RetryInterval == 0
}

// sendInboundBatch delivers and acknowledges the current batch, if there is one.
func (l *link) sendInboundBatch(in *inbound) {
	x := &l.recv.batch
	list := x.list
	if len(list) == 0 {
		return
	}
	x.list = list[:0]
	sent := list[0].route.receivers[0].session.sendInbound(&in.router, list)
	in.traffic.matched += int32(sent)
	l.recv.uncounted += int64(sent)
	for i := range list[:sent] {
		if list[i].qos > 0 {
			in.acknowledge(pendingAck{t: packets.TypePuback, id: list[i].id})
		}
	}
	for _, m := range list[sent:] {
		x.single = packets.Publish{Payload: m.payload, QoS: m.qos, PacketID: m.id}
		_ = l.receiveSingle(in, m.route, &x.single, nil) // only properties can make it fail, and there are none
	}
	x.single.Payload = nil
	clear(list)
}

// sendInbound sends as many messages of a batch as there is room for, without keeping copies, and returns
// their number.
func (s *session) sendInbound(r *router, list []inboundMessage) (sent int) {
	s.mu.Lock()
	c := s.online.Load()
	if c != nil && !c.hooks().wantsMessages() && !s.durable() && !s.ending && !s.ended && !s.runningCallbacks && len(s.callbacks) == 0 &&
		s.lineIsEmpty() && s.hasRoom(c) {
		c.out.mu.Lock()
		sent = s.appendInboundLocked(c, r, list)
		c.out.mu.Unlock()
	}
	s.unlock()
	if sent > 0 {
		r.flushIfLarge(c)
	}
	return sent
}

// appendInboundLocked is the part of sendInbound that runs under s.mu and c.out.mu.
func (s *session) appendInboundLocked(c *Client, r *router, list []inboundMessage) (sent int) {
	o, most := &c.out, s.server.memory.pendingLimit()/2
	var pub publication
	pub.router = r
	d := delivery{msg: zeroCopyPlaceholder, qos: 1, state: awaitAck, receivedAt: r.now}
	for i := range list {
		m := &list[i]
		pub.topic, pub.payload = m.route.topic, m.payload
		if o.closed || o.pending > most || !pub.isPlainFor(c, nil) || !s.windowHasRoom(c) {
			return i
		}
		if m.qos == 0 || m.route.receivers[0].qos == 0 { // [MQTT-3.8.4-8]
			pub.appendPlainLocked(c, 0, false, 0)
			continue
		}
		slot := s.window.add(d)
		if slot == nil {
			return i
		}
		s.beginFlight(d.msg)
		pub.appendPlainLocked(c, 1, false, slot.packetID)
		o.recordSampleLocked(slot.sample())
	}
	return len(list)
}
