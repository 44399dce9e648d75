package mqtt

// incomingQoS2 is a session's state for the QoS 2 messages that its client publishes, by packet identifier. It
// ensures exactly-once delivery, even if the client retransmits it or its commit fails. It does no locking
// or I/O; session.mu guards it.
type incomingQoS2 struct {
	received map[uint16]receipt       // messages that await PUBREL
	failed   map[uint16]failedAttempt // messages that could not be stored
}

// receipt is a session's state for an incoming QoS 2 PUBLISH until its PUBREL arrives.
type receipt struct {
	contentHash uint64 // hash of topic and payload; 0 if not needed
	stored      bool   // the packet identifier is in the store, if the session is durable
	released    bool   // PUBREL arrived, but its commit failed
	// earlier describes the previous attempt, which could not be stored; nil if there was none.
	earlier *failedAttempt
}

// failedAttempt records a QoS 2 PUBLISH that could not be stored. Receivers without a durable session already
// have the message, and must not get the retransmission.
type failedAttempt struct {
	contentHash uint64        // after a rejection, the packet identifier may be reused for another message
	groups      []*shareGroup // shared subscriptions whose subscriber got it from memory
}

// add records a packet identifier until its PUBREL arrives.
func (q *incomingQoS2) add(id uint16, r receipt) {
	if q.received == nil {
		q.received = make(map[uint16]receipt)
	}
	q.received[id] = r
}

// begin records a new message. If it is the retransmission of one that could not be stored, it returns that attempt.
func (q *incomingQoS2) begin(id uint16, contentHash uint64, dup bool) (earlier *failedAttempt) {
	if attempt, failed := q.failed[id]; failed && dup && attempt.contentHash == contentHash {
		earlier = &failedAttempt{contentHash, attempt.groups}
	}
	delete(q.failed, id)
	q.add(id, receipt{contentHash: contentHash, earlier: earlier})
	return earlier
}

// remove removes a packet identifier and reports whether it was recorded.
func (q *incomingQoS2) remove(id uint16) (known bool) {
	_, known = q.received[id]
	delete(q.received, id)
	return known
}

// withdraw undoes begin for a message that was not routed. It restores an earlier failed attempt, whose receivers
// still have the message.
func (q *incomingQoS2) withdraw(id uint16) {
	if earlier := q.received[id].earlier; earlier != nil {
		q.failed[id] = *earlier
	}
	delete(q.received, id)
}

// recordAttempt records the shared subscriptions that already have a message, in case its commit fails.
func (q *incomingQoS2) recordAttempt(id uint16, groups []*shareGroup) {
	if q.failed == nil {
		q.failed = make(map[uint16]failedAttempt)
	}
	q.failed[id] = failedAttempt{q.received[id].contentHash, groups}
}

// markStored records that a packet identifier is in the store, unless its PUBREL has already arrived.
func (q *incomingQoS2) markStored(id uint16) {
	if _, recorded := q.received[id]; recorded {
		q.received[id] = receipt{stored: true}
	}
	delete(q.failed, id)
}

// markFailed removes the packet identifier of a message that could not be stored. If remember is set, it records
// the attempt for a retransmission.
func (q *incomingQoS2) markFailed(id uint16, remember bool) {
	if remember {
		q.recordAttempt(id, q.failed[id].groups)
	}
	delete(q.received, id)
}

// hasFailed reports whether the last message with a packet identifier could not be stored.
func (q *incomingQoS2) hasFailed(id uint16) bool {
	_, recorded := q.received[id]
	_, failed := q.failed[id]
	return failed && !recorded
}

// removeIfReleased removes a packet identifier that is recorded only because the commit of an earlier PUBREL
// failed. Otherwise the identifier already belongs to the next message.
func (q *incomingQoS2) removeIfReleased(id uint16) {
	if q.received[id].released {
		delete(q.received, id)
	}
}
