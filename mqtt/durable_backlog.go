package mqtt

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// backlog is a durable session's queue of QoS 1 and 2 messages. The store holds all of it, and the oldest
// part is also in memory while the client is connected. It does no locking or I/O and reads no clock.
//
// Each delivery has a sequence number (StoredReference.Place). That is its key in the store and determines
// its packet identifier, so it is resent under the same identifier after a restart [MQTT-4.4.0-1]. A sequence
// number is in one of these states:
//
//	state      entered by         left by                    in the store
//	pending    assign             finishCommit               maybe
//	committed  finishCommit       remove, reassign           yes
//	removed    remove             see removalState           briefly
//	moving     reassign           finishMoveOut, cancelMove  until the move commits
//	leaving    reportOutcome      finishLeaving              until its outcome commits
//	uncertain  a commit with an   clearUncertain             maybe; a crash could
//	           unknown outcome                               restore it
//
// A delivery can be sent, acknowledged and removed while it is pending or uncertain. reassign, finishMoveOut
// and cancelMove are in share_move.go, and clearUncertain is in store_rollback.go. Independent of its state,
// a delivery is in one of three locations: in loaded, in the store only (spilled), or in flight in the
// session's window.
//
// Only this file changes the sequence numbers and the totals; test/arch checks that.
type backlog struct {
	sessionID uint64       // the session's number in the store
	quickAcks atomic.Int32 // consecutive ones; see isQuick
	opened    atomic.Bool  // next and the fields after it are valid; changes under the session's lock

	next       uint64 // sequence number of the next delivery
	total      uint64 // cumulative size of all deliveries before next, in bytes
	sent       uint64 // deliveries before this sequence number may have been sent; see also session.sentBound
	sentBefore uint64 // deliveries before this one may have been sent before the restart

	seqStates
	rollbacks map[uint16]*rollback // by QoS 2 packet identifier that must be deleted from the store
	// pendingShared holds the pending deliveries of shared subscriptions that may be reassigned to another
	// session once their commit finishes.
	pendingShared map[uint64]delivery

	loaded     queue   // the oldest deliveries, those before from
	fromTotal  uint64  // total, minus the size of the spilled deliveries
	spilled    int     // approximate number of deliveries that are in the store only
	shared     int     // lower bound on how many spilled deliveries are for shared subscriptions
	expires    instant // no spilled delivery expires before this; 0 if none expires
	generation int     // incremented by spill, which invalidates refills in progress
	rewound    bool    // from was moved back, so a refill could find deliveries whose deletion is not yet written
	renumbered bool    // the sequence numbers have started again below the record's SentBefore
	unreadable bool    // the last refill has failed

	overflow *overflow   // nil unless the queue is beyond its limit
	line     *storedLine // nil unless its order differs from the line's; see session_line.go

	emptied      bool // session.end has dropped what the session had in memory
	returned     bool // a message could not be reassigned since dropSpilled last began
	endedInStore bool // the session has ended, but stays stored until its shared messages are reassigned
	unread       bool // the messages to reassign could not be read yet
	erased       bool // the session has been deleted from the store

	eraseAttempts int // attempts to record the session's end in the store; guarded by storeRepair.mu

	reservation *reservation // nil unless the session has subscribed to a consumer group

	will           *packets.Will // the Will of the current connection
	disconnectedAt time.Time     // zero while connected
	crashed        bool          // its last connection ended with a crash; see crashUncertainty
	confirmed      confirmation
	outdated       atomic.Bool // there was no space for the last record; see session.recordSaved
	resumable      atomic.Bool // the record that the store has names a connection; see client_keep.go

	// See client_keep.go.
	connection  uint64       // the number of the current or awaited connection; 0 if that cannot be kept
	earlierAcks *earlierAcks // nil if there are none
	queuesQoS0  atomic.Bool  // QoS 0 messages are queued although the session is not online
	refused     bool         // the awaited connection may not be resumed
	resumed     bool         // the current connection was resumed, and its node has listed the unfinished deliveries

	// Changes made under the session's lock, committed by unlock.
	tx      StoreTx
	pubrels []uint16 // packet identifiers whose PUBREL waits for tx
}

func newBacklog(number uint64) *backlog {
	b := &backlog{sessionID: number, next: 1, sent: 1, stable: 1, from: 1}
	b.opened.Store(true)
	b.confirmed.invalidate()
	return b
}

// A refill loads up to the maximum, and starts when no more than the minimum is left in memory.
const (
	maximumLoaded      = 512
	minimumLoaded      = maximumLoaded / 4
	maximumLoadedBytes = 1 << 20
	minimumLoadedBytes = maximumLoadedBytes / 4
)

// packetIDFor returns the packet identifier of the delivery with a sequence number.
func packetIDFor(seq uint64) uint16 { return uint16((seq-1)%packetIDCount) + 1 }

// idle reports whether the backlog is empty.
func (b *backlog) idle() bool { return b.loaded.len == 0 && b.spilled == 0 }

// oldest returns a lower bound for the sequence numbers that wait, or next if none does.
func (b *backlog) oldest() uint64 {
	switch {
	case b.loaded.len > 0:
		return b.loaded.peek().seq
	case b.spilled > 0:
		return b.from
	}
	return b.next
}

func (b *backlog) len() int { return b.loaded.len + b.spilled }

// bytes returns the total size of the queued deliveries.
func (b *backlog) bytes() int64 {
	if b.spilled == 0 {
		return b.loaded.bytes
	}
	return b.loaded.bytes + int64(b.total-b.fromTotal)
}

// addSpilledBytes changes the size of the spilled deliveries by n.
func (b *backlog) addSpilledBytes(n int64) {
	b.fromTotal = min(b.total, uint64(max(0, int64(b.fromTotal)-n)))
}

// assign gives d its sequence number and returns the reference to store.
func (b *backlog) assign(d *delivery) StoredReference {
	d.seq = b.takeSeq()
	b.total += uint64(d.msg.size())
	ref := StoredReference{
		Session: b.sessionID, Place: d.seq, Total: b.total, QoS: d.qos, Retain: d.retain, IDs: d.subscriptionIDs,
	}
	if d.group != nil {
		ref.Share = d.group.entry.filter
	}
	return ref
}

// assignAhead is assign for a delivery that goes straight to the window, even if others wait.
func (b *backlog) assignAhead(d *delivery) StoredReference {
	ref := b.assign(d)
	if b.idle() {
		b.markSent(d.seq)
	} else {
		b.recordPassing(d.seq)
		b.addSpilledBytes(-d.msg.size())
	}
	b.advanceFrom()
	return ref
}

// takeSeq returns a new sequence number.
func (b *backlog) takeSeq() uint64 {
	b.next++
	return b.next - 1
}

// skipToPacketID skips sequence numbers until the next one has the packet identifier id. The backlog is empty, and no
// commit is pending.
func (b *backlog) skipToPacketID(id uint16) {
	b.next += (packetIDCount + uint64(id) - uint64(packetIDFor(b.next))) % packetIDCount
	b.stable = b.next
	b.advanceFrom()
}

// restoreSent records that the deliveries before seq may have been sent before the restart.
func (b *backlog) restoreSent(seq uint64) { b.sent, b.sentBefore = seq, seq }

// restoreNext continues the sequence numbers and the total where the stored queue ends. It follows restoreSent.
func (b *backlog) restoreNext(next, total uint64) {
	b.restoreSent(min(b.sentBefore, next))
	b.next, b.stable, b.from = next, next, next
	b.total, b.fromTotal = total, total
}

// markSent records that the deliveries up to and including seq may have been sent.
func (b *backlog) markSent(seq uint64) { b.sent = max(b.sent, seq+1) }

// setSentBefore makes the deliveries before seq, and no others, count as possible duplicates when they are sent.
func (b *backlog) setSentBefore(seq uint64) { b.sentBefore = seq }

// refillFrom sets the sequence number at which the next refill starts.
func (b *backlog) refillFrom(seq uint64) { b.from = seq }

// rewind makes the next refill start at seq or earlier.
func (b *backlog) rewind(seq uint64) { b.from, b.rewound = min(b.from, seq), true }

// subtractLoaded subtracts a delivery that a refill has loaded from the size of the spilled deliveries. total is the
// delivery's StoredReference.Total.
func (b *backlog) subtractLoaded(size int64, total uint64) {
	b.addSpilledBytes(-size)
	b.fromTotal = max(b.fromTotal, min(total, b.total)) // no more can be left than was queued after the delivery
}

// advanceFrom moves from past the newest delivery, unless some deliveries are spilled.
func (b *backlog) advanceFrom() {
	if b.spilled == 0 {
		b.from, b.fromTotal = b.next, b.total
	}
}

// push queues the newest delivery. It stays in memory if online is set and there is room, and is spilled
// otherwise. push reports whether it is in memory.
func (b *backlog) push(d delivery, online bool) (inMemory bool) {
	if !online || b.spilled > 0 || b.loaded.len >= maximumLoaded || b.loaded.bytes >= maximumLoadedBytes {
		b.spilled++
		if d.group != nil {
			b.shared++
			b.holdPending(d)
		}
		b.trackExpiry(&d)
		return false
	}
	b.loaded.append(d)
	b.advanceFrom()
	return true
}

// trackExpiry updates expires for a spilled delivery.
func (b *backlog) trackExpiry(d *delivery) {
	if at := d.msg.expires; at != 0 && (b.expires == 0 || at < b.expires) {
		b.expires = at
	}
}

// spill drops the loaded deliveries from memory, leaving them in the store only.
func (b *backlog) spill() {
	b.generation++
	b.refilling = false
	first := b.loaded.peek()
	if first == nil {
		return
	}
	for p := b.loaded.first; p < b.loaded.next; p++ {
		d := b.loaded.at(p)
		if d.msg == nil {
			continue
		}
		if d.group != nil {
			b.shared++
			b.holdPending(*d)
		}
		b.trackExpiry(d)
	}
	b.from = first.seq
	b.addSpilledBytes(b.loaded.bytes)
	b.spilled += b.loaded.len
	b.loaded = queue{}
}

// needsRefill reports whether more deliveries should and can be loaded.
func (b *backlog) needsRefill() bool {
	return b.spilled > 0 && !b.refilling && b.from < b.stable &&
		b.loaded.len <= minimumLoaded && b.loaded.bytes <= minimumLoadedBytes
}

// pendingSeqs returns the sequence numbers of the spilled deliveries whose commit has not finished.
func (b *backlog) pendingSeqs() map[uint64]struct{} {
	pending := make(map[uint64]struct{})
	for seq := max(b.from, b.stable); seq < b.next; seq++ {
		if !b.commitDone(seq) {
			pending[seq] = struct{}{}
		}
	}
	return pending
}

// holdPending keeps a delivery of a shared subscription in pendingShared until its commit finishes.
func (b *backlog) holdPending(d delivery) {
	if b.commitDone(d.seq) {
		return
	}
	if b.pendingShared == nil {
		b.pendingShared = make(map[uint64]delivery)
	}
	b.pendingShared[d.seq] = d
}

// isDraining reports whether an ended session still has messages to reassign, or to report the outcome of.
func (b *backlog) isDraining() bool {
	return !b.emptied || b.unread || len(b.pendingShared) > 0 || len(b.moving) > 0 || len(b.leaving) > 0
}

// sentEarlier reports whether a QoS 2 message may have been sent to its session before the restart. It must
// then not go to another subscriber [MQTT-4.8.2-4] [MQTT-4.8.2-5]. b may be nil.
func (b *backlog) sentEarlier(d *delivery) bool {
	return b != nil && d.qos == 2 && d.seq < b.sentBefore
}

// commitPending reports whether a delivery's commit could still fail. Its publisher would then resend it, so
// it must not move yet. b may be nil.
func (b *backlog) commitPending(d *delivery) bool {
	return b != nil && d.qos > 0 && !b.commitDone(d.seq)
}

// isStored reports whether a delivery is stored in its session's backlog. b may be nil.
func (b *backlog) isStored(d *delivery) bool {
	return b != nil && d.qos > 0 && d.seq > 0 && b.commitDone(d.seq)
}

// needsDurable reports whether a delivery may move only to another durable session. That applies to QoS 2:
// after a crash just after sending it to a non-durable subscriber, it would still be stored here and be
// delivered twice. b may be nil.
func (b *backlog) needsDurable(d *delivery) bool { return b != nil && d.msg.QoS == 2 }

// peek returns the oldest delivery in memory, or nil. b may be nil.
func (b *backlog) peek() *delivery {
	if b == nil {
		return nil
	}
	return b.loaded.peek()
}

// seqStates tracks the state of each sequence number of a backlog. The comment on backlog describes the
// states.
type seqStates struct {
	// The commits of all deliveries before stable have finished. Publishers commit concurrently, so later
	// ones can finish out of order; those are in ahead.
	stable uint64
	ahead  seqSet
	// uncertain holds the deliveries whose commit had an unknown outcome.
	uncertain seqSet
	// holdUntilStored is set when a commit fails. Deliveries before this sequence number are not sent until
	// their own commit finishes, so that they cannot overtake the resent copy of the failed one.
	holdUntilStored uint64
	// moving holds the deliveries that are being moved to another session.
	moving seqSet
	// leaving holds the deliveries that the outcomeWriter will remove from the store.
	leaving map[uint64]*messageOutcome
	// removed holds the deliveries that were removed but that a read of the store may still return.
	removed map[uint64]removalState

	from      uint64 // deliveries from this sequence number on are in the store only
	refilling bool   // a refill is reading the store
	readers   int    // number of other reads of the store in progress
}

// removalState specifies how long a removed delivery must be remembered.
type removalState byte

const (
	// untilCommitDone: the commit that stores it is still pending, and the deletion will follow.
	untilCommitDone removalState = iota
	// acknowledgedEarly: like untilCommitDone, but after a PUBACK, so that a held commit may be skipped.
	acknowledgedEarly
	// untilRefilled: it is being deleted, and a later refill will start before it.
	untilRefilled
	// untilRead: it has been deleted, but a read in progress may have seen it.
	untilRead
)

// seqSet is a set of sequence numbers. The zero value is an empty set.
type seqSet map[uint64]struct{}

func (s *seqSet) add(seq uint64) {
	if *s == nil {
		*s = make(seqSet)
	}
	(*s)[seq] = struct{}{}
}

func (s seqSet) has(seq uint64) bool {
	_, ok := s[seq]
	return ok
}

// finishCommit records that a delivery's commit has finished. It reports whether the delivery was removed in
// the meantime.
func (s *seqStates) finishCommit(seq uint64) (removed bool) {
	if seq == s.stable {
		s.stable++
		for len(s.ahead) > 0 && s.ahead.has(s.stable) {
			delete(s.ahead, s.stable)
			s.stable++
		}
	} else {
		s.ahead.add(seq)
	}
	if len(s.removed) == 0 {
		return false
	}
	if until, left := s.removed[seq]; !left || until != untilCommitDone && until != acknowledgedEarly {
		return false
	}
	delete(s.removed, seq)
	return true
}

// commitDone reports whether a delivery's commit has finished, successfully or not.
func (s *seqStates) commitDone(seq uint64) bool { return seq < s.stable || s.ahead.has(seq) }

// remove records that a delivery has left the backlog. It reports whether the caller must delete it from the
// store now; otherwise that happens when its commit finishes.
func (s *seqStates) remove(seq uint64) (now bool) {
	if !s.commitDone(seq) {
		s.markRemoved(seq, untilCommitDone)
		return false
	}
	if seq >= s.from {
		s.markRemoved(seq, untilRefilled)
	}
	return true
}

func (s *seqStates) markRemoved(seq uint64, until removalState) {
	if s.removed == nil {
		s.removed = make(map[uint64]removalState)
	}
	s.removed[seq] = until
}

// markDeleted records that a delivery has been deleted from the store, so that reads in progress ignore it.
func (s *seqStates) markDeleted(seq uint64) {
	if s.refilling || s.readers > 0 {
		s.markRemoved(seq, untilRead)
	}
}

// finishRefill records that the results of a refill have been consumed.
func (s *seqStates) finishRefill() {
	s.refilling = false
	s.pruneRemoved()
}

// pruneRemoved forgets the removed deliveries that no read can return anymore.
func (s *seqStates) pruneRemoved() {
	if s.refilling {
		return
	}
	maps.DeleteFunc(s.removed, func(seq uint64, until removalState) bool {
		return until == untilRefilled && seq < s.from || until == untilRead && s.readers == 0
	})
}

// isExcluded reports whether a delivery read from the store must be ignored because it is removed, moving,
// leaving or uncertain.
func (s *seqStates) isExcluded(seq uint64) bool {
	_, left := s.removed[seq]
	return left || s.moving.has(seq) || s.isLeaving(seq) || s.uncertain.has(seq)
}

func (s *seqStates) isLeaving(seq uint64) bool { return len(s.leaving) > 0 && s.leaving[seq] != nil }

// hasUncertainBefore reports whether a crash could restore a failed delivery with a lower sequence number.
func (s *seqStates) hasUncertainBefore(before uint64) bool {
	for seq := range s.uncertain {
		if seq < before {
			return true
		}
	}
	return false
}
