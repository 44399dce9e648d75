package mqtt

import (
	"hash/maphash"
	"math/bits"

	"github.com/linnetmq/linnet/packets"
)

// receipt is what a session knows of a QoS 2 PUBLISH until its PUBREL comes.
type receipt struct {
	contentHash uint64 // of the message, 0 if that was not needed
	stored      bool   // the store has the packet identifier, if the session is durable
	released    bool   // PUBREL came, but could not be stored
	// earlier is what became of the copy before this one, which could not be stored; nil if
	// there was none.
	earlier *failedAttempt
}

// receive notes the packet identifier of a QoS 2 PUBLISH; again reports whether it
// was noted before, so that the message is not delivered a second time
// [MQTT-4.3.3-10].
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
	_, duplicate = sess.received[pk.PacketID]
	duplicate = duplicate && (pk.Dup || sess.peer == nil) // a member has dropped the one that had the identifier
	full := !duplicate && sess.peer == nil && in.client.version == packets.V5 && len(sess.received) >= int(in.server.options.Capabilities.ReceiveMaximum)
	if !duplicate && !full {
		in.unroutedID = pk.PacketID
		entry := receipt{contentHash: content}
		earlier, given := sess.failedAttempts[pk.PacketID]
		delete(sess.failedAttempts, pk.PacketID)
		if given && pk.Dup && earlier.contentHash == content {
			pub.repeated, pub.groups = true, earlier.groups
			entry.earlier = &failedAttempt{content, earlier.groups}
		}
		sess.addReceived(pk.PacketID, entry)
	}
	sess.unlock()
	if full { // [MQTT-3.3.4-7]
		return false, protocolErrorf(packets.ErrReceiveMaximumExceeded, "more than %d unfinished QoS 2 messages", in.server.options.Capabilities.ReceiveMaximum)
	}
	return duplicate, nil
}

// storeReceived stores the packet identifier of a QoS 2 PUBLISH together with
// the effects of its message, and removes what an earlier copy may have left.
func (in *inbound) storeReceived(sess *session, pub *publication) {
	st, id := in.begin(), pub.packetID
	st.tx.PutReceived(sess.backlog.sessionID, id)
	st.publisher, st.id = sess, id
	if st.rollback = sess.pendingRollback(id); st.rollback != nil {
		in.server.repair.merge(st.rollback, st.tx)
	}
	if len(pub.groups) > 0 {
		sess.recordAttempt(id, pub.groups)
	}
}

// releasePacketID frees the packet identifier of a QoS 2 PUBLISH that was not accepted, which may
// come again if its publisher did not learn that. free is false if the store may have an
// earlier copy.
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
	known := in.session().removeReceived(pk.PacketID)
	in.deleteReceived(pk.PacketID)
	in.commitReleases(in.sendPubcomp(pk.PacketID, known))
	return nil
}

// deleteReceived removes a packet identifier from the store: PUBCOMP waits for that, else
// a message that uses it again could be swallowed after a crash. One that is not known
// may be there still, if the first PUBREL came on an earlier connection.
func (in *inbound) deleteReceived(id uint16) {
	if b := in.session().backlog; b != nil {
		in.begin().tx.DeleteReceived(b.sessionID, id)
	}
}

// sendPubcomp answers a PUBREL [MQTT-4.3.3-11], and returns how many answers wait for
// the commit that follows.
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

// commitReleases commits the removals of the PUBRELs just handled, for which the
// given number of answers wait.
func (in *inbound) commitReleases(waiting int) {
	if !in.hasChanges() {
		return
	}
	in.commit(in.client.durability().level(), in.acks, waiting)
	in.awaitRoom()
}

// failedAttempt is what became of a QoS 2 PUBLISH that could not be stored. Those whose
// sessions are not durable have the message already: they get no other copy of it.
type failedAttempt struct {
	contentHash uint64        // after a refusal, its packet identifier may come to mean another message
	groups      []*shareGroup // members that were sent it from memory already have it
}

var hashSeed = maphash.MakeSeed()

// hashContent tells messages apart that come under the same packet identifier.
func hashContent(pk *packets.Publish) uint64 {
	return maphash.String(hashSeed, pk.Topic) ^ bits.RotateLeft64(maphash.Bytes(hashSeed, pk.Payload), 1)
}

// addReceived notes a packet identifier until PUBREL comes. s.mu is held, or nobody
// else knows the session yet.
func (s *session) addReceived(id uint16, r receipt) {
	if s.received == nil {
		s.received = make(map[uint16]receipt)
	}
	s.received[id] = r
}

// markReceivedStored notes that the store has a packet identifier, if PUBREL has not
// come yet.
func (s *session) markReceivedStored(id uint16) {
	if s.backlog == nil {
		return
	}
	s.mu.Lock()
	defer s.unlock()
	if _, entry := s.received[id]; entry {
		s.received[id] = receipt{stored: true}
	}
	delete(s.failedAttempts, id)
}

// markReceivedFailed forgets the packet identifier of a QoS 2 PUBLISH that could not be stored.
func (s *session) markReceivedFailed(id uint16) {
	s.mu.Lock()
	defer s.unlock()
	if !s.ended {
		s.recordAttemptLocked(id, s.failedAttempts[id].groups)
	}
	delete(s.received, id)
}

// recordAttempt notes the shared subscriptions that have a QoS 2 PUBLISH already, should it
// not be stored.
func (s *session) recordAttempt(id uint16, groups []*shareGroup) {
	s.mu.Lock()
	defer s.unlock()
	s.recordAttemptLocked(id, groups)
}

// recordAttemptLocked notes who has received the current PUBLISH with a packet identifier. s.mu
// is held.
func (s *session) recordAttemptLocked(id uint16, groups []*shareGroup) {
	if s.failedAttempts == nil {
		s.failedAttempts = make(map[uint16]failedAttempt)
	}
	s.failedAttempts[id] = failedAttempt{s.received[id].contentHash, groups}
}

// hasFailedAttempt reports whether the last PUBLISH with a packet identifier could not be stored.
func (s *session) hasFailedAttempt(id uint16) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, entry := s.received[id]
	_, given := s.failedAttempts[id]
	return given && !entry
}

// removeReceived forgets the packet identifier and reports whether it was noted.
func (s *session) removeReceived(id uint16) bool {
	s.mu.Lock()
	defer s.unlock()
	_, known := s.received[id]
	delete(s.received, id)
	return known
}

// withdrawReceived forgets the packet identifier of a PUBLISH that went nowhere. It may come
// again, and receivers of an earlier copy still have the message.
func (s *session) withdrawReceived(id uint16) {
	s.mu.Lock()
	defer s.unlock()
	if earlier := s.received[id].earlier; earlier != nil {
		s.failedAttempts[id] = *earlier
	}
	delete(s.received, id)
}

// removeIfReleased forgets a packet identifier that an earlier PUBREL has left noted, since
// it failed just before. Any other already belongs to the next message.
func (s *session) removeIfReleased(id uint16) {
	s.mu.Lock()
	defer s.unlock()
	if s.received[id].released {
		delete(s.received, id)
	}
}

// pendingRollback returns what is to be undone of a packet identifier, nil if nothing.
func (s *session) pendingRollback(id uint16) *rollback {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.backlog == nil {
		return nil
	}
	return s.backlog.rollbacks[id]
}

// acceptDuplicate acknowledges a QoS 2 PUBLISH that came before, whose first PUBREC may still
// wait for the store.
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

// updateReceipt brings the session's QoS 2 packet identifiers in line with what became
// of a in the store, and returns why a must not be sent, nil if it must. After a failure
// they are as if its packet had not come. That of a refused PUBLISH was freed when it was
// refused: by now it may be the next copy's.
func (c *Client) updateReceipt(a *pendingAck) error {
	sess := c.session.Load()
	switch {
	case sess == nil || a.t == packets.TypePuback:
	case a.duplicate:
		if a.failure == nil && sess.hasFailedAttempt(a.id) { // the first copy was not stored
			return storeRefusal(ErrStoreDown)
		}
	case a.failure == nil:
		switch {
		case a.t == packets.TypePubrec && !a.code.Failed():
			sess.markReceivedStored(a.id)
		case a.t == packets.TypePubcomp && a.code == packets.ErrPacketIDNotFound:
			sess.removeIfReleased(a.id)
		}
	case a.t == packets.TypePubrec:
		sess.markReceivedFailed(a.id) // [MQTT-4.3.3-9]
	case a.t == packets.TypePubcomp && a.code == packets.CodeSuccess:
		sess.mu.Lock()
		sess.addReceived(a.id, receipt{stored: true, released: true}) // until the next PUBREL
		sess.unlock()
	}
	if a.failure == nil {
		return nil
	}
	return storeRefusal(a.failure)
}
