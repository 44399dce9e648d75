package mqtt

import "github.com/linnetmq/linnet/packets"

// puback handles PUBACK: the flow of a QoS 1 message to the client is complete.
func (in *inbound) puback(pk *packets.Puback) error {
	if pk.Code.Failed() {
		in.session().recordRejection(in.client, pk.Properties.ReasonString)
	}
	in.session().acknowledged(in.client, &in.router, packets.TypePuback, pk.PacketID, pk.Code)
	return nil
}

// pubrec handles PUBREC of a QoS 2 message to the client [MQTT-4.3.3-4].
func (in *inbound) pubrec(pk *packets.Pubrec) error {
	if pk.Code.Failed() {
		in.session().recordRejection(in.client, pk.Properties.ReasonString)
	}
	known := in.session().acknowledged(in.client, &in.router, packets.TypePubrec, pk.PacketID, pk.Code)
	if !known && !pk.Code.Failed() {
		in.client.appendAck(packets.TypePubrel, pk.PacketID, packets.ErrPacketIDNotFound, "")
	}
	return nil
}

// pubcomp handles PUBCOMP: the flow of a QoS 2 message to the client is complete.
func (in *inbound) pubcomp(pk *packets.Pubcomp) error {
	in.session().acknowledged(in.client, &in.router, packets.TypePubcomp, pk.PacketID, pk.Code)
	return nil
}

// acknowledged advances a delivery for a PUBACK, PUBREC or PUBCOMP from the client, and reports whether the
// packet identifier was known. r is the router of the client's reader.
func (s *session) acknowledged(c *Client, r *router, t packets.Type, id uint16, code packets.Code) (known bool) {
	s.mu.Lock()
	if s.client != c {
		s.unlockFor(r)
		return true // a replaced connection is ignored
	}
	known = s.advanceLocked(c, t, id, code)
	more := s.pumpLocked(c)
	s.unlockFor(r)
	if more {
		s.pump(c)
	}
	s.serveGroups(r)
	return known
}

// advanceLocked advances the delivery with a packet identifier according to the
// client's packet, and reports whether that packet was expected.
func (s *session) advanceLocked(c *Client, t packets.Type, id uint16, code packets.Code) (known bool) {
	if s.awaitsEarlierAcks() && s.takeEarlierAck(t, id) {
		return true
	}
	d := s.window.find(id)
	if d == nil {
		return false
	}
	switch {
	case t == packets.TypePuback && d.qos == 1:
		seq, arrived := d.seq, d.arrivalTime()
		s.completeLocked(d, code)
		if s.backlog != nil && !code.Failed() {
			s.markAcknowledged(seq, instant(c.lastReceived.Load())-arrived)
		}
	case t == packets.TypePubrec && d.qos == 2 && code.Failed() && (d.state == awaitAck || d.state == unsent):
		s.completeLocked(d, code) // the flow is over [MQTT-4.3.3-4]
	case t == packets.TypePubrec && d.qos == 2 && !code.Failed():
		s.recordAccepted(d, code)
		if d.state == unsent {
			s.useSendQuota(1)
		}
		if s.backlog != nil && d.state != awaitCmp {
			s.storeRelease(d)
			break
		}
		d.state = awaitCmp
		s.appendPubrel(c, id, packets.CodeSuccess)
	case t == packets.TypePubcomp && d.qos == 2 && (d.state == awaitCmp || d.state == awaitRel):
		// The client accepted the message with its PUBREC. An unknown packet identifier is not an error
		// during recovery (MQTT 5.0, 3.7.2.1).
		s.completeLocked(d, packets.CodeSuccess)
	default:
		return false
	}
	return true
}

func (s *session) completeLocked(d *delivery, code packets.Code) {
	gone := *d
	s.window.remove(d)
	ofGroup := (s.workers.Load() != nil || gone.group.declaredQueue() != nil) && s.completeForGroup(&gone, code)
	if !ofGroup {
		if code.Failed() {
			gone.group = nil // rejected messages are discarded [MQTT-4.8.2-6]
			s.discardUncounted(gone, DropRefused)
		} else {
			s.recordAccepted(&gone, code)
		}
		s.deleteStored(&gone)
	}
	s.countInflight(-1, gone.msg)
	if gone.state != unsent {
		s.returnSendQuota(1)
		s.windowLimit.countAck()
	}
	if code.Failed() {
		s.countRefusal(code)
		return
	}
	s.tally.completed++
	s.observeAck(gone.receivedAt, gone.packetID)
	s.notify(gone, s.hooks().onQosComplete)
}

func (s *session) countRefusal(code packets.Code) {
	if s.collector == nil || code != packets.ErrUnspecified { // a bridge's target, such as a database, has no Reason Codes
		s.server.stats.refuse(code)
	}
}

// shortAck is a successful PUBACK, PUBREC, PUBREL or PUBCOMP from the client, in its two-byte form.
// Consecutive ones are handled as a batch.
type shortAck struct {
	packet packets.Type
	known  bool // for a PUBREL: its packet identifier was in use
	id     uint16
}

// maximumAckBatch limits the acknowledgements handled under one lock acquisition.
const maximumAckBatch = 256

// batchAck adds a packet to the batch if it is a shortAck, and reports whether it was.
func (in *inbound) batchAck(first byte, body []byte) bool {
	if len(body) != 2 {
		return false
	}
	switch first {
	case 0x40, 0x50, 0x62, 0x70: // exactly the flags of 3.1.1 and 5.0
	default:
		return false
	}
	id := uint16(body[0])<<8 | uint16(body[1])
	if id == 0 {
		return false
	}
	in.ackBatch = append(in.ackBatch, shortAck{packet: packets.Type(first >> 4), id: id})
	if len(in.ackBatch) == maximumAckBatch {
		in.handleAckBatch()
	}
	return true
}

// handleAckBatch handles the batched acknowledgements under one lock, and answers the PUBRELs.
func (in *inbound) handleAckBatch() {
	if len(in.ackBatch) == 0 {
		return
	}
	current, waiting := in.session().advanceAll(in.client, &in.router, in.ackBatch), 0
	for _, ack := range in.ackBatch {
		if ack.packet == packets.TypePubrel && current { // otherwise the client resends it on the new connection
			in.deleteReceived(ack.id)
			waiting += in.sendPubcomp(ack.id, ack.known)
		}
	}
	in.commitReleases(waiting)
	in.ackBatch = in.ackBatch[:0]
}

// advanceAll applies a batch of acknowledgements, and sends what they make room for. It returns false, and
// does nothing, if c has been replaced.
func (s *session) advanceAll(c *Client, r *router, acks []shortAck) (current bool) {
	s.mu.Lock()
	if s.client != c { // a replaced connection is ignored
		s.unlock()
		return false
	}
	for i := range acks {
		ack := &acks[i]
		switch ack.packet {
		case packets.TypePubrel:
			ack.known = s.qos2.remove(ack.id)
		default:
			known := s.advanceLocked(c, ack.packet, ack.id, packets.CodeSuccess)
			if !known && ack.packet == packets.TypePubrec {
				s.appendPubrel(c, ack.id, packets.ErrPacketIDNotFound)
			}
		}
	}
	more := s.pumpLocked(c)
	s.unlock()
	if more {
		s.pump(c)
	}
	s.serveGroups(r)
	return true
}
