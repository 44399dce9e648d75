package mqtt

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// Pass-through delivery forwards a QoS 1 message without storing it, provided that the peer's link is up and
// its queue is empty. The publisher gets its PUBACK only after the peer has acknowledged the message. Until
// then, the message's sequence number counts as uncommitted in the peer's backlog.
//
// Pass-through messages are stored after all when the link ends, when the peer is slow, and before anything
// else is stored for that peer. Otherwise, after a crash, a stored message could overtake an earlier one that
// its publisher must resend.

// passThroughTimeout is how long a publisher waits for a peer's acknowledgment before the message is stored
// instead. It is checked once per pingInterval.
const passThroughTimeout = time.Second

// ackGroupSize is the maximum number of messages in an ackGroup. It is limited because the first PUBACK waits
// for the last message.
const ackGroupSize = 64

// ackGroup tracks up to 64 QoS 1 messages from one read that were forwarded without being stored. Their
// PUBACKs are sent once every peer has acknowledged them, or they have been stored instead.
type ackGroup struct {
	refs        atomic.Int32 // one for each batch and single delivery, and one while the group is open
	slots       uint8        // slots in use; owned by the router while the group is open
	failure     atomic.Pointer[error]
	failedSlots atomic.Uint64            // one bit for each slot that the failure applies to
	acks        atomic.Pointer[ackQueue] // nil while no acknowledgment waits for the group
}

// ackSlot is the position of one PUBLISH in an ackGroup. A nil group means that the publisher does not wait
// for any peer.
type ackSlot struct {
	group  *ackGroup
	number uint8
}

// reserveAckSlot returns the publication's slot, which its deliveries to all peers share.
func (pub *publication) reserveAckSlot() ackSlot {
	if r := pub.router; pub.ackSlot.group == nil {
		if r.ackGroup == nil || r.ackGroup.slots == ackGroupSize {
			r.closeAckGroup()
			r.ackGroup = new(ackGroup)
			r.ackGroup.refs.Store(1)
		}
		pub.ackSlot = ackSlot{r.ackGroup, r.ackGroup.slots}
		r.ackGroup.slots++
	}
	return pub.ackSlot
}

// closeAckGroup drops the router's reference to its open group, so that the group can complete.
func (r *router) closeAckGroup() {
	r.ackGroup.release()
	r.ackGroup = nil
}

// release drops one reference, and wakes the completer if it was the last. g may be nil.
func (g *ackGroup) release() {
	if acks := g.unref(); acks != nil {
		acks.poke()
	}
}

// unref drops one reference. If it was the last, it returns the queue whose acknowledgments the caller must
// now send.
func (g *ackGroup) unref() *ackQueue {
	if g == nil || g.refs.Add(-1) > 0 {
		return nil
	}
	return g.acks.Load()
}

// releaseGroups drops one reference from each ack group and sends the PUBACKs of those that are complete.
// Groups of up to fewMessages, and all groups when a hook observes sent packets, go to the completer instead,
// so that the link reader is not delayed. The caller must hold no lock.
func releaseGroups(groups []*ackGroup) {
	clients := make([]*Client, 0, batchedWriteSize)
	for _, x := range groups {
		switch acks := x.unref(); {
		case acks == nil:
		case x.slots <= fewMessages || acks.client.server.hooks.Load().wantsSent():
			acks.poke()
		default:
			acks.resolve(0, nil)
			clients = append(clients, acks.client)
		}
	}
	flushEach(clients, nil)
}

// stored drops the reference of a delivery that was stored instead, and records the result of its commit.
func (s ackSlot) stored(err error) {
	if s.group != nil && err != nil {
		failure := err // the copy keeps err off the heap
		s.group.failure.Store(&failure)
		s.group.failedSlots.Or(1 << s.number)
	}
	s.group.release()
}

// acknowledgeAfterGroup defers an acknowledgment that waits only for its ack group. After the first of a
// group, consecutive acknowledgments are merged into one entry.
func (in *inbound) acknowledgeAfterGroup(a pendingAck) {
	a.ready = true
	switch x, next := &in.groupedAcks, in.groupedAcks.more+1; {
	case x.ackGroup == a.ackGroup && x.ackSlot+next == a.ackSlot && x.id+uint16(next) == a.id && x.code == a.code:
		x.more++
	case a.ackGroup.acks.Load() != nil:
		in.queueAcks()
		*x = a
	case in.checkLeaseOrStop():
		in.deferAck(a)
		in.awaitAckGroup(a.ackGroup)
		in.awaitRoom()
	}
	if a.ackSlot == ackGroupSize-1 {
		in.queueAcks() // before the group can complete
	}
}

// queueGroupedAcks appends the merged entry to the queue of pending acknowledgments.
func (in *inbound) queueGroupedAcks() {
	if in.checkLeaseOrStop() {
		in.acks.push(in.groupedAcks)
		in.awaitAckGroup(in.groupedAcks.ackGroup)
	}
	in.groupedAcks = pendingAck{}
}

// awaitAckGroup records that the most recently deferred acknowledgment waits for an ack group. g may be nil.
func (in *inbound) awaitAckGroup(x *ackGroup) {
	if x == nil {
		return
	}
	if x.acks.Load() == nil {
		x.acks.Store(in.acks)
	}
	if x != in.ackGroup { // a flush has closed the group, so it may already be complete
		in.acks.poke()
	}
}

// isComplete reports whether the group's acknowledgments may be sent. g may be nil.
func (g *ackGroup) isComplete() bool { return g == nil || g.refs.Load() == 0 }

// appendOutcome appends a to acks. If any slot failed, a merged entry is expanded, so that each
// acknowledgment carries its own result. g is complete or nil.
func (g *ackGroup) appendOutcome(acks []pendingAck, a pendingAck) []pendingAck {
	if a.ackGroup = nil; g == nil || g.failedSlots.Load() == 0 {
		return append(acks, a)
	}
	for i := range a.more + 1 {
		one := a
		if one.id, one.more = a.id+uint16(i), 0; g.failedSlots.Load()>>(a.ackSlot+i)&1 != 0 {
			one.failure = worstError(a.failure, *g.failure.Load())
		}
		acks = append(acks, one)
	}
	return acks
}

// poke makes the completer send the acknowledgments whose ack groups are complete.
func (q *ackQueue) poke() {
	if !q.scheduled.Load() && !q.scheduled.Swap(true) {
		q.client.server.completer.add(&commit{acks: q, resolveOnly: true})
	}
}

// passThroughState tracks the pass-through deliveries to one peer.
type passThroughState struct {
	singles     fifo[passThrough]   // ordered by sequence number; the first is unacknowledged
	batches     fifo[outboundBatch] // ordered by sequence number
	batched     int                 // unacknowledged messages in batches
	building    []uint64            // the numbers of the batches that routers are still building, in order
	lastBuilder uint64              // the highest batch number so far
	slow        bool                // deliveries timed out and the peer has acknowledged nothing since: pass-through is off
	degraded    bool                // the peer acknowledges nothing on this link: pass-through is off

	acked     bool    // an acknowledgment has arrived since the last checkAcks
	keptUpAt  instant // when checkAcks last saw an acknowledgment, or that none was due
	lostSoFar int64   // the session's losses at the last checkAcks
}

// passThrough is a pass-through delivery that is in the window rather than in a batch.
type passThrough struct {
	seq        uint64
	ackSlot    ackSlot
	total      uint64 // see StoredReference
	receivedAt instant
	acked      bool
}

// fifo is a first-in, first-out queue that reuses its memory.
type fifo[T any] struct {
	list []T
	head int
}

func (l *fifo[T]) all() []T { return l.list[l.head:] }

func (l *fifo[T]) push(batch T) { l.list = append(l.list, batch) }

// first returns the oldest element, or nil if the queue is empty.
func (l *fifo[T]) first() *T {
	if l.head == len(l.list) {
		return nil
	}
	return &l.list[l.head]
}

func (l *fifo[T]) pop() {
	clear(l.list[l.head : l.head+1])
	if l.head++; l.head > len(l.list)/2 {
		l.list, l.head = slices.Delete(l.list, 0, l.head), 0
	}
}

// single returns the unbatched delivery with a sequence number, or nil.
func (pt *passThroughState) single(seq uint64) *passThrough {
	if r := pt.singles.first(); r == nil || r.seq == seq {
		return r
	}
	all := pt.singles.all()
	if i, found := slices.BinarySearchFunc(all, seq, func(r passThrough, seq uint64) int { return cmp.Compare(r.seq, seq) }); found {
		return &all[i]
	}
	return nil
}

// hasOlderThan reports whether any pass-through delivery was received at or before the given time.
func (pt *passThroughState) hasOlderThan(at instant) bool {
	r, batch := pt.singles.first(), pt.batches.first()
	return r != nil && r.receivedAt <= at || batch != nil && batch.receivedAt <= at
}

// sendPassThrough sends a delivery without storing it, if that is allowed, and reports whether it did. s.mu
// is held.
func (s peerSession) sendPassThrough(pub *publication, d *delivery) bool {
	if !pub.mayPassThrough || d.qos != 1 {
		return false
	}
	c, b := s.passThroughLink(), s.backlog
	if c == nil {
		return false
	}
	var awaited ackSlot
	if pub.durability != DurabilityNone {
		awaited = pub.reserveAckSlot()
		awaited.group.refs.Add(1)
	}
	b.assignSeq(d)
	b.advanceFrom()
	s.peer.passThrough.singles.push(passThrough{seq: d.seq, ackSlot: awaited, total: b.total, receivedAt: pub.router.now})
	s.sendLocked(c, *d, pub)
	return true
}

// passThroughLink returns the peer's connection if the next delivery may pass through, and nil otherwise.
// s.mu is held.
func (s peerSession) passThroughLink() *Client {
	c, b, x := s.online.Load(), s.backlog, &s.peer.passThrough
	if c == nil || !b.opened.Load() || x.slow || x.degraded || !b.idle() || len(b.uncertain) > 0 || len(s.resend) > 0 ||
		!s.hasRoom(c) || !s.window.hasFree(packetIDFor(b.next)) {
		return nil
	}
	if batch := x.batches.first(); batch != nil && b.next-batch.seq >= linkWindow { // the window does not track the packet identifiers of batches
		return nil
	}
	return c
}

// ackPassThrough completes the delivery with a sequence number, and reports whether it was a pass-through
// delivery. s.mu is held.
func (s peerSession) ackPassThrough(seq uint64) bool {
	x := &s.peer.passThrough
	r := x.single(seq)
	if x.slow, x.acked = false, true; r == nil {
		return false
	}
	s.backlog.finishCommit(seq)
	r.ackSlot.group.release()
	r.ackSlot, r.acked = ackSlot{}, true
	for r = x.singles.first(); r != nil && r.acked; r = x.singles.first() {
		x.singles.pop()
	}
	return true
}

// storePassThrough stores all pass-through deliveries in one transaction. Their publishers then wait for that
// commit instead of the peer. s.mu is held.
func (s peerSession) storePassThrough() {
	x := &s.peer.passThrough
	if s.splitBatches(); x.singles.first() == nil {
		return
	}
	tx, c := s.server.options.Store.Begin(), &commit{server: s.server}
	for _, r := range x.singles.all() {
		if r.acked {
			continue
		}
		d := s.window.find(packetIDFor(r.seq))
		if d == nil { // the member was removed
			r.ackSlot.group.release()
			continue
		}
		body, ref := s.server.storedBody(d.msg), s.backlog.reference(d, r.total)
		tx.Enqueue(&body, []StoredReference{ref})
		c.deliveries, c.ackSlots = append(c.deliveries, durableDelivery{s.session, d.seq}), append(c.ackSlots, r.ackSlot)
	}
	x.singles = fifo[passThrough]{}
	tx.Commit(StoreSynced, c.done)
}

// checkAcks stores pass-through deliveries that have timed out, and records whether the peer is keeping up.
func (l *link) checkAcks(now instant) {
	s, x := l.session, &l.passThrough
	s.mu.Lock()
	defer s.unlock()
	if x.hasOlderThan(now - instant(passThroughTimeout)) {
		s.forPeer().storePassThrough()
		x.slow = true
	}
	if x.acked || s.window.used == 0 || l.paused {
		x.acked, x.keptUpAt = false, now
	}
	l.resetDegraded()
	l.stalled.Store(now-max(x.keptUpAt, l.startedAt) >= instant(linkproto.PeerTimeout))
	if lost := s.losses().Total(); lost != x.lostSoFar { // the dropped messages may include retained ones
		x.lostSoFar = lost
		l.needsResync.Store(true)
	}
}

// usesAckGroups reports whether acknowledgments may wait for peers. Ack groups and the readers of links then refer to a
// client's ackQueue too.
func (s *Server) usesAckGroups() bool { return s.members != nil }
