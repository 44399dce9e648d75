package mqtt

import (
	"math"
	"sync/atomic"
	"time"
)

// A message of QoS 1 for a member that is linked, and for which nothing waits, is not stored: it rides,
// and its publisher is acknowledged when the member has answered. In the member's backlog it stays
// undecided until then. Those that ride are stored when the link ends, when the member is slow, and before
// anything else is stored for it: after a crash that would overtake them.

// rideTime is how long a publisher waits for a member's answer, give or take a pingInterval.
const rideTime = time.Second

// rideSize is how many PUBLISHes share a ride at most: the first acknowledgement waits for the last answer.
const rideSize = 64

// ride is what the acknowledgements of PUBLISHes wait for that were read together.
type ride struct {
	waits   atomic.Int32 // one for each rider, and one until its router is done with it
	seats   uint8        // that are taken; of the router
	failure atomic.Pointer[error]
	refused atomic.Uint64            // a bit for each seat that the failure concerns
	acks    atomic.Pointer[ackQueue] // nil while no acknowledgement waits for it
}

// seat is the share of one PUBLISH in a ride. Without a ride its publisher waits for no member.
type seat struct {
	ride   *ride
	number uint8
}

// board returns the seat for one more rider of a publication.
func (pub *publication) board() seat {
	r := pub.router
	if pub.seat.ride == nil {
		if r.ride == nil || r.ride.seats == rideSize {
			r.endBoarding()
			r.ride = new(ride)
			r.ride.waits.Store(1)
		}
		pub.seat = seat{r.ride, r.ride.seats}
		r.ride.seats++
	}
	pub.seat.ride.waits.Add(1)
	return pub.seat
}

// endBoarding lets the router's ride be over when its riders are answered.
func (r *router) endBoarding() {
	r.ride.arrive()
	r.ride = nil
}

// arrive ends one wait; x may be nil.
func (x *ride) arrive() {
	if x == nil || x.waits.Add(-1) > 0 {
		return
	}
	if acks := x.acks.Load(); acks != nil {
		acks.poke()
	}
}

// stored ends the wait of a rider with the outcome of its commit.
func (s seat) stored(err error) {
	if s.ride != nil && err != nil {
		failure := err // a copy of its own keeps err off the heap
		s.ride.failure.Store(&failure)
		s.ride.refused.Or(1 << s.number)
	}
	s.ride.arrive()
}

// awaitRide says that the acknowledgement which was deferred last waits for a ride; x may be nil.
func (in *inbound) awaitRide(x *ride) {
	if x == nil {
		return
	}
	if x.acks.Load() == nil {
		x.acks.Store(in.acks)
	}
	if x != in.ride { // a flush came in between, so it may be over
		in.acks.poke()
	}
}

// isOver reports whether the acknowledgement may go, and gives it the failure of its seat; x may be nil.
func (x *ride) isOver(a *pendingAck) bool {
	if x == nil {
		return true
	}
	if x.waits.Load() > 0 {
		return false
	}
	if x.refused.Load()>>a.seat&1 != 0 {
		a.failure = worse(a.failure, *x.failure.Load())
	}
	return true
}

// poke has the completer send the acknowledgements whose rides are over.
func (q *ackQueue) poke() {
	if !q.poked.Load() && !q.poked.Swap(true) {
		q.client.server.completer.add(&commit{acks: q, pokes: true})
	}
}

// riders are the deliveries that ride to one member. Their places are consecutive.
type riders struct {
	list    []rider // from head on
	head    int
	first   uint64 // the place of the one at head
	copies  riderCopies
	slow    bool // the member has not answered since some were stored: none rides
	ignored bool // it has said that it answers none on this link: none rides

	answered  bool    // something was, since watchAnswers looked
	keptUpAt  instant // when it last found an answer, or that none was due
	lostSoFar int64   // the session's losses at that time
}

type rider struct {
	seat     seat
	total    uint64 // see StoredReference
	came     instant
	copied   bool // its message is in riders.copies
	answered bool
}

// sendCopied lets a publication ride that nobody else needs as a Message, and reports whether it does.
func (p *peer) sendCopied(pub *publication, rc *receiver) bool {
	s, x := p.session, &p.riders
	if pub.qos != 1 || !pub.mayRide || pub.message != nil || len(pub.payload)+len(pub.properties) > maximumRiderCopy || s.backlog == nil {
		return false
	}
	s.mu.Lock()
	c := s.linkToRide()
	if c != nil {
		msg := x.copies.add(pub, s.backlog.next, x.oldest())
		s.ride(c, pub, &delivery{msg: msg, subscriptionIDs: rc.subscriptionIDs, qos: 1, retain: pub.retain, came: pub.router.now}, true)
	}
	s.unlockFor(pub.router)
	return c != nil
}

// oldest returns the place of the oldest rider, the highest one if none rides.
func (x *riders) oldest() uint64 {
	if len(x.list) == 0 {
		return math.MaxUint64
	}
	return x.first
}

// at returns the rider at a place, nil if there is none.
func (x *riders) at(place uint64) *rider {
	if i := place - x.first; i < uint64(len(x.list)-x.head) {
		return &x.list[x.head+int(i)]
	}
	return nil
}

// sendRider sends a delivery without storing it, if it may ride. s.mu is held.
func (s *session) sendRider(pub *publication, d *delivery) bool {
	if !pub.mayRide || d.qos != 1 {
		return false
	}
	c := s.linkToRide()
	if c != nil {
		s.ride(c, pub, d, false)
	}
	return c != nil
}

// linkToRide returns the member's connection if the next delivery may ride, else nil. s.mu is held.
func (s *session) linkToRide() *Client {
	c, b, x := s.online.Load(), s.backlog, &s.peer.riders
	if c == nil || !b.opened.Load() || x.slow || x.ignored || !b.idle() || len(b.uncertain) > 0 || len(s.resend) > 0 ||
		!s.hasRoom(c) || !s.window.hasFree(identifier(b.next)) {
		return nil
	}
	return c
}

// ride sends a delivery on the connection that linkToRide has returned. s.mu is held.
func (s *session) ride(c *Client, pub *publication, d *delivery, copied bool) {
	b, x := s.backlog, &s.peer.riders
	var awaited seat
	if pub.durability != DurabilityNone {
		awaited = pub.board()
	}
	if len(x.list) == 0 {
		x.first = b.next
	}
	b.place(d)
	b.advanceFrom()
	x.list = append(x.list, rider{seat: awaited, total: b.total, came: pub.router.now, copied: copied})
	if !copied || !pub.isPlainFor(c, s.peer.noteFor(d)) {
		s.sendLocked(c, *d, pub)
		return
	}
	d.state = awaitAck
	slot, _ := s.enterWindow(*d) // it is new
	s.countInflight(1, *slot)
	s.outstanding++
	pub.sendPlain(c, slot)
}

// answerRider notes that the delivery at a place is over, and reports whether it rode. s.mu is held.
func (s *session) answerRider(place uint64) bool {
	x := &s.peer.riders
	r := x.at(place)
	if x.slow, x.answered = false, true; r == nil {
		return false
	}
	s.backlog.settle(place)
	r.seat.ride.arrive()
	r.seat, r.answered = seat{}, true
	for x.head < len(x.list) && x.list[x.head].answered {
		x.head++
		x.first++
	}
	if x.head > len(x.list)/2 {
		n := copy(x.list, x.list[x.head:])
		clear(x.list[n:])
		x.list, x.head = x.list[:n], 0
	}
	return true
}

// storeRiders stores what rides, in one transaction, for which the publishers wait instead. s.mu is held.
func (s *session) storeRiders() {
	x := &s.peer.riders
	if len(x.list) == 0 {
		return
	}
	tx, c := s.server.options.Store.Begin(), &commit{server: s.server}
	for i, r := range x.list[x.head:] {
		if r.answered {
			continue
		}
		d := s.window.find(identifier(x.first + uint64(i)))
		if d == nil { // the member was removed
			r.seat.ride.arrive()
			continue
		}
		if r.copied {
			d.msg = ownCopy(d.msg)
		}
		body, ref := s.server.storedBody(d.msg), s.backlog.reference(d, r.total)
		tx.Enqueue(&body, []StoredReference{ref})
		c.deliveries, c.seats = append(c.deliveries, durableDelivery{s, d.place}), append(c.seats, r.seat)
	}
	clear(x.list)
	x.list, x.head = x.list[:0], 0
	x.copies = riderCopies{} // not used again: a payload that is not written yet may be lent to the link
	tx.Commit(StoreSynced, c.done)
}

// watchAnswers stores what has been riding for too long, and notes whether the member keeps up.
func (l *link) watchAnswers(now instant) {
	s, x := l.session, &l.riders
	s.mu.Lock()
	defer s.unlock()
	if len(x.list) > 0 && now-x.list[x.head].came >= instant(rideTime) {
		s.storeRiders()
		x.slow = true
	}
	x.copies.trim(x.oldest())
	if x.answered || s.window.used == 0 {
		x.answered, x.keptUpAt = false, now
	}
	l.endPreviews()
	l.stalled.Store(now-max(x.keptUpAt, l.began) >= instant(memberPatience))
	if lost := s.losses().Total(); lost != x.lostSoFar { // retained messages may be among them
		x.lostSoFar = lost
		l.compare.Store(true)
	}
}
