package mqtt

import (
	"hash/maphash"
	"math/bits"

	"github.com/linnetmq/linnet/packets"
)

// receive records the packet identifier of a QoS 2 PUBLISH. duplicate reports whether it was already
// recorded, in which case the message must not be delivered again [MQTT-4.3.3-10].
func (in *inbound) receive(pub *publication, pk *packets.Publish) (duplicate bool, err error) {
	sess := in.session()
	if sess == nil {
		return false, nil // an inline client has no flow
	}
	var content uint64
	if sess.backlog != nil {
		content = hashContent(pk)
	}
	sess.mu.Lock()
	_, duplicate = sess.qos2.received[pk.PacketID]
	full := !duplicate && in.client.version == packets.V5 && len(sess.qos2.received) >= int(in.server.current.Load().Capabilities.ReceiveMaximum)
	if !duplicate && !full {
		in.unroutedID = pk.PacketID
		if earlier := sess.qos2.begin(pk.PacketID, content, pk.Dup); earlier != nil {
			pub.repeated, pub.groups = true, earlier.groups
		}
	}
	sess.unlock()
	if full { // [MQTT-3.3.4-7]
		return false, protocolErrorf(packets.ErrReceiveMaximumExceeded, "more than %d QoS 2 messages in flight", in.server.current.Load().Capabilities.ReceiveMaximum)
	}
	return duplicate, nil
}

// storeReceived adds the packet identifier of a QoS 2 PUBLISH to the message's transaction, along with the
// rollback of an earlier attempt if one is pending.
func (in *inbound) storeReceived(sess *session, pub *publication) {
	st, id := in.begin(), pub.packetID
	st.tx.PutReceived(sess.backlog.sessionID, id)
	st.publisher, st.id = sess, id
	if st.rollback = sess.pendingRollback(id); st.rollback != nil {
		in.server.repair.merge(st.rollback, st.tx)
	}
	if len(pub.groups) > 0 {
		sess.mu.Lock()
		sess.qos2.recordAttempt(id, pub.groups)
		sess.unlock()
	}
}

// releasePacketID frees the packet identifier of a rejected QoS 2 PUBLISH. The message may be retransmitted
// if the publisher misses the rejection. free is false if the store may still hold an earlier attempt.
func (in *inbound) releasePacketID(pub *publication) (free bool) {
	sess := in.session()
	if sess == nil || pub.sentQoS != 2 {
		return true
	}
	sess.withdrawReceived(pub.packetID)
	return sess.pendingRollback(pub.packetID) == nil
}

// pubrel handles PUBREL: the client will not send this message again
// [MQTT-4.3.3-11].
func (in *inbound) pubrel(pk *packets.Pubrel) error {
	sess := in.session()
	sess.mu.Lock()
	known := sess.qos2.remove(pk.PacketID)
	sess.unlock()
	in.deleteReceived(pk.PacketID)
	in.commitReleases(in.sendPubcomp(pk.PacketID, known))
	return nil
}

// deleteReceived deletes a packet identifier from the store. PUBCOMP must wait for that, or after a crash a
// new message with the same identifier could be discarded as a duplicate. Even an unknown identifier may
// still be stored, if the first PUBREL arrived on an earlier connection.
func (in *inbound) deleteReceived(id uint16) {
	if b := in.session().backlog; b != nil {
		in.begin().tx.DeleteReceived(b.sessionID, id)
	}
}

// sendPubcomp answers a PUBREL [MQTT-4.3.3-11]. It returns 1 if the PUBCOMP waits for the next commit,
// otherwise 0.
func (in *inbound) sendPubcomp(id uint16, known bool) (waiting int) {
	code := packets.CodeSuccess
	if !known {
		code = packets.ErrPacketIDNotFound
	}
	a := pendingAck{t: packets.TypePubcomp, id: id, code: code}
	if in.hasChanges() && in.client.durability() != DurabilityNone {
		in.deferAck(a)
		return 1
	}
	in.acknowledge(a)
	return 0
}

// commitReleases commits the deletions for the PUBRELs just handled. waiting is the number of PUBCOMPs that
// depend on the commit.
func (in *inbound) commitReleases(waiting int) {
	if !in.hasChanges() {
		return
	}
	in.commit(in.client.durability().level(), in.acks, waiting)
	in.awaitRoom()
}

var hashSeed = maphash.MakeSeed()

// hashContent distinguishes messages that arrive with the same packet identifier.
func hashContent(pk *packets.Publish) uint64 {
	return maphash.String(hashSeed, pk.Topic) ^ bits.RotateLeft64(maphash.Bytes(hashSeed, pk.Payload), 1)
}

// withdrawReceived removes the packet identifier of a QoS 2 PUBLISH that was not routed.
func (s *session) withdrawReceived(id uint16) {
	s.mu.Lock()
	defer s.unlock()
	s.qos2.withdraw(id)
}

// markReceivedStored records that the packet identifier of a QoS 2 PUBLISH is in the store.
func (s *session) markReceivedStored(id uint16) {
	if s.backlog == nil {
		return
	}
	s.mu.Lock()
	defer s.unlock()
	s.qos2.markStored(id)
}

// pendingRollback returns the rollback that is pending for a packet identifier, or nil.
func (s *session) pendingRollback(id uint16) *rollback {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.backlog == nil {
		return nil
	}
	return s.backlog.rollbacks[id]
}

// acceptDuplicate acknowledges the retransmission of a QoS 2 PUBLISH. The PUBREC for the original may still
// be waiting for the store.
func (in *inbound) acceptDuplicate(id uint16) {
	a := pendingAck{t: packets.TypePubrec, id: id}
	if in.session().backlog == nil {
		in.acknowledge(a)
		return
	}
	a.duplicate = true
	in.begin()
	in.deferAck(a)
	in.commit(in.client.durability().level(), in.acks, 1)
}

// updateReceipt applies the result of a's commit to the session's QoS 2 state, and returns an error if a must
// not be sent. After a failure, the state is as if the packet had never arrived. The identifier of a rejected
// PUBLISH is left alone: it was freed on rejection, and may belong to the next attempt by now.
func (c *Client) updateReceipt(a *pendingAck) error {
	sess := c.session.Load()
	switch {
	case sess == nil || a.t == packets.TypePuback:
	case a.duplicate:
		sess.mu.Lock()
		failed := sess.qos2.hasFailed(a.id)
		sess.mu.Unlock()
		if a.failure == nil && failed { // the original was not stored
			return storeRefusal(ErrStoreDown)
		}
	case a.failure == nil:
		switch {
		case a.t == packets.TypePubrec && !a.code.Failed():
			sess.markReceivedStored(a.id)
		case a.t == packets.TypePubcomp && a.code == packets.ErrPacketIDNotFound:
			sess.mu.Lock()
			sess.qos2.removeIfReleased(a.id)
			sess.unlock()
		}
	case a.t == packets.TypePubrec:
		sess.mu.Lock()
		sess.qos2.markFailed(a.id, !sess.ended) // [MQTT-4.3.3-9]
		sess.unlock()
	case a.t == packets.TypePubcomp && a.code == packets.CodeSuccess:
		sess.mu.Lock()
		sess.qos2.add(a.id, receipt{stored: true, released: true}) // until the next PUBREL
		sess.unlock()
	}
	if a.failure == nil {
		return nil
	}
	return storeRefusal(a.failure)
}
