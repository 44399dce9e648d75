package mqtt

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// backlog is the queue of a durable session for messages of QoS 1 and 2. All of it is
// in the store; its oldest part is also in memory while the session is connected. It
// does no locking or I/O and reads no clock.
//
// Each delivery has a place: its key in the store, which also gives it its packet
// identifier, so that a restart sends it again under the same one [MQTT-4.4.0-1].
// Its states, the transitions, and what the store holds at the place:
//
//	state      begins with          ends with                  in the store
//	undecided  assign               settle                     perhaps
//	settled    settle               leave, handOver            yes
//	left       leave                see removalState              not for long
//	moving     handOver             finishMoveOut, cancelMove       until another session has it
//	uncertain  a commit of unknown  undone                     perhaps, and a crash could
//	           outcome                                         bring it back
//
// A delivery may be sent, acknowledged and gone while it is undecided or uncertain. The methods
// are below, except handOver, finishMoveOut and cancelMove (share_move.go), and undone
// (store_undo.go). Where a delivery waits is a separate question: in loaded, or in the store
// alone (spilled); what is in flight is in the session's window.
type backlog struct {
	sessionID uint64      // of the session
	opened    atomic.Bool // next and what follows are known; changes under the session's lock

	next       uint64 // place of the next delivery
	total      uint64 // size of all deliveries before next, in bytes
	sent       uint64 // deliveries before this place may have been sent
	sentBefore uint64 // those before this one by an earlier run

	seqStates
	rollbacks map[uint16]*rollback // by the packet identifiers that the store may have and must not
	// pendingShared are undecided deliveries of shared subscriptions that may go to another
	// session when they are settled.
	pendingShared map[uint64]delivery

	loaded     queue   // the oldest deliveries, those before from
	fromTotal  uint64  // size of all deliveries before from
	spilled    int     // how many are in the store alone, about
	shared     int     // lower bound on how many of them are for shared subscriptions
	expires    instant // when the first of them expires, or earlier; 0 never
	generation int     // of what is read for loaded: changes when it is emptied
	rewound    bool    // from was lowered: removed deliveries past it may briefly remain stored

	endedInStore bool // the session has ended, and others are still to get some of this
	unread       bool // what they are to get could not be read
	erased       bool // the store has nothing of the session any more

	eraseAttempts int // attempts to record the end in the store; guarded by storeRepair.mu

	check *deliveryCheck // of what comes from the store, nil if all may be delivered

	will           *packets.Will // of the session's connection
	disconnectedAt time.Time     // zero while there is one

	// What the lock's holder changes is committed by unlock.
	tx      StoreTx
	pubrels []uint16 // packet identifiers whose PUBREL waits for tx
}

func newBacklog(number uint64) *backlog {
	b := &backlog{sessionID: number, next: 1, sent: 1, seqStates: seqStates{stable: 1, from: 1}}
	b.opened.Store(true)
	return b
}

// This much is loaded at a time, and more once the minimum or less is left.
const (
	maximumLoaded      = 512
	minimumLoaded      = maximumLoaded / 4
	maximumLoadedBytes = 1 << 20
	minimumLoadedBytes = maximumLoadedBytes / 4
)

// packetIDFor is the packet identifier of the delivery at a place.
func packetIDFor(seq uint64) uint16 { return uint16((seq-1)%packetIDCount) + 1 }

// idle reports whether nothing waits.
func (b *backlog) idle() bool { return b.loaded.len == 0 && b.spilled == 0 }

func (b *backlog) len() int { return b.loaded.len + b.spilled }

// bytes is the size of what waits.
func (b *backlog) bytes() int64 {
	if b.spilled == 0 {
		return b.loaded.bytes
	}
	return b.loaded.bytes + int64(b.total-b.fromTotal)
}

// assign gives d its place and returns what the store keeps of it.
func (b *backlog) assign(d *delivery) StoredReference {
	b.assignSeq(d)
	return b.reference(d, b.total)
}

// assignSeq gives d its place.
func (b *backlog) assignSeq(d *delivery) {
	d.seq = b.next
	b.next++
	b.total += uint64(d.msg.size())
}

// reference is what the store keeps of a delivery that has its place.
func (b *backlog) reference(d *delivery, total uint64) StoredReference {
	ref := StoredReference{
		Session: b.sessionID, Place: d.seq, Total: total, QoS: d.qos, Retain: d.retain, IDs: d.subscriptionIDs,
	}
	if d.group != nil {
		ref.Share = d.group.entry.filter
	}
	return ref
}

// advanceFrom notes that memory has all that waits, up to the newest delivery, unless the
// store alone has some.
func (b *backlog) advanceFrom() {
	if b.spilled == 0 {
		b.from, b.fromTotal = b.next, b.total
	}
}

// push queues the newest delivery: in memory, if that is wanted and there is
// room, or else in the store only. It reports whether it is in memory.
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

// trackExpiry notes when a delivery that the store alone has expires.
func (b *backlog) trackExpiry(d *delivery) {
	if at := d.msg.expires; at != 0 && (b.expires == 0 || at < b.expires) {
		b.expires = at
	}
}

// spill forgets what is loaded: from now on the store alone has it.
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
	b.fromTotal -= uint64(b.loaded.bytes)
	b.spilled += b.loaded.len
	b.loaded = queue{}
}

// needsRefill reports whether more should be loaded, and can be.
func (b *backlog) needsRefill() bool {
	return b.spilled > 0 && !b.refilling && b.from < b.stable &&
		b.loaded.len <= minimumLoaded && b.loaded.bytes <= minimumLoadedBytes
}

// pendingSeqs returns the places of deliveries that are meant for the store only and
// whose commit outcome is not yet known.
func (b *backlog) pendingSeqs() map[uint64]struct{} {
	pending := make(map[uint64]struct{})
	for seq := max(b.from, b.stable); seq < b.next; seq++ {
		if !b.commitDone(seq) {
			pending[seq] = struct{}{}
		}
	}
	return pending
}

// holdPending notes a delivery of a shared subscription until it is settled.
func (b *backlog) holdPending(d delivery) {
	if b.commitDone(d.seq) {
		return
	}
	if b.pendingShared == nil {
		b.pendingShared = make(map[uint64]delivery)
	}
	b.pendingShared[d.seq] = d
}

// hasSharedMessages reports whether an ended session still has messages for other members.
func (b *backlog) hasSharedMessages() bool {
	return b.unread || len(b.pendingShared) > 0 || len(b.moving) > 0
}

// seqStates say what the store has at the places of a backlog, which describes the states.
type seqStates struct {
	// Every delivery before stable is settled, or gone. Publishers store concurrently,
	// so the deliveries at the places in ahead are settled too.
	stable uint64
	ahead  seqSet
	// uncertain are places that the store may or may not have.
	uncertain seqSet
	// holdUntilStored is set when a delivery was lost: those before this place wait until
	// they are settled, else a later one could be sent before that one comes again.
	holdUntilStored uint64
	// moving are places whose delivery is on its way to another session.
	moving seqSet
	// removed are places whose delivery has left and may still be found in the store.
	removed map[uint64]removalState

	from      uint64 // the deliveries from this place on are in the store only
	refilling bool   // the store is being read for what is to be sent
	readers   int    // of the store for anything else
}

// removalState says when a delivery that has left cannot be found any more.
type removalState byte

const (
	// untilCommitDone: its commit is under way; the one that removes it follows.
	untilCommitDone removalState = iota
	// untilRefilled: it is being removed, and the queue will be read from a place before it.
	untilRefilled
	// untilRead: it is removed, and somebody who is reading may have found it.
	untilRead
)

// seqSet is a set of places. The zero value is an empty one.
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

// finishCommit notes that the commit of the delivery at a place is over. It reports whether
// the delivery has left in the meantime.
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
	if until, left := s.removed[seq]; !left || until != untilCommitDone {
		return false
	}
	delete(s.removed, seq)
	return true
}

// commitDone reports whether the commit of the delivery at a place is over.
func (s *seqStates) commitDone(seq uint64) bool { return seq < s.stable || s.ahead.has(seq) }

// remove notes that the delivery at a place has left. It reports whether it must be
// removed from the store now; else that is done when it is settled.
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

// markDeleted notes that the store has nothing at a place any more.
func (s *seqStates) markDeleted(seq uint64) {
	if s.refilling || s.readers > 0 {
		s.markRemoved(seq, untilRead)
	}
}

// finishRefill notes that the results of a refill have been consumed.
func (s *seqStates) finishRefill() {
	s.refilling = false
	s.pruneRemoved()
}

// pruneRemoved forgets what nobody can find any more.
func (s *seqStates) pruneRemoved() {
	if s.refilling {
		return
	}
	maps.DeleteFunc(s.removed, func(seq uint64, until removalState) bool {
		return until == untilRefilled && seq < s.from || until == untilRead && s.readers == 0
	})
}

// isExcluded reports whether what the store has at a place, if anything, is not for the
// session to send.
func (s *seqStates) isExcluded(seq uint64) bool {
	_, left := s.removed[seq]
	return left || s.moving.has(seq) || s.uncertain.has(seq)
}

// hasUncertainBefore reports whether a crash could bring back a delivery that no longer
// belongs to anyone, from before the given place.
func (s *seqStates) hasUncertainBefore(before uint64) bool {
	for seq := range s.uncertain {
		if seq < before {
			return true
		}
	}
	return false
}
