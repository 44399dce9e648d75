package mqtt

import (
	"cmp"
	"slices"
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
	waits   atomic.Int32 // one for each convoy and single rider, and one until its router is done with it
	seats   uint8        // that are taken; of the router until it is done
	failure atomic.Pointer[error]
	refused atomic.Uint64            // a bit for each seat that the failure concerns
	acks    atomic.Pointer[ackQueue] // nil while no acknowledgement waits for it
}

// seat is the share of one PUBLISH in a ride. Without a ride its publisher waits for no member.
type seat struct {
	ride   *ride
	number uint8
}

// takeSeat returns the seat of a publication, which all its riders share.
func (pub *publication) takeSeat() seat {
	if r := pub.router; pub.seat.ride == nil {
		if r.ride == nil || r.ride.seats == rideSize {
			r.endBoarding()
			r.ride = new(ride)
			r.ride.waits.Store(1)
		}
		pub.seat = seat{r.ride, r.ride.seats}
		r.ride.seats++
	}
	return pub.seat
}

// endBoarding lets the router's ride be over when its riders are answered.
func (r *router) endBoarding() {
	r.ride.arrive()
	r.ride = nil
}

// arrive ends one wait; x may be nil.
func (x *ride) arrive() {
	if acks := x.endWait(); acks != nil {
		acks.poke()
	}
}

// endWait is arrive for a caller that sees to the acknowledgements. It returns their queue if they may go now.
func (x *ride) endWait() *ackQueue {
	if x == nil || x.waits.Add(-1) > 0 {
		return nil
	}
	return x.acks.Load()
}

// arriveAll is arrive for the reader of a link, which holds no lock. It saves waking the completer, and sends the
// acknowledgements itself. But a link waits neither for many small writes nor for a publisher's hook.
func arriveAll(rides []*ride) {
	clients := make([]*Client, 0, jointWriteSize)
	for _, x := range rides {
		switch acks := x.endWait(); {
		case acks == nil:
		case x.seats <= fewMessages || acks.client.server.hooks.Load().wantsSent():
			acks.poke()
		default:
			acks.resolve(0, nil)
			clients = append(clients, acks.client)
		}
	}
	flushEach(clients, nil)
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

// acknowledgeAfterRide has an acknowledgement wait for its ride alone. Those behind the first of a ride are
// gathered, and wait as one.
func (in *inbound) acknowledgeAfterRide(a pendingAck) {
	a.ready = true
	switch x, next := &in.riding, in.riding.more+1; {
	case x.ride == a.ride && x.seat+next == a.seat && x.id+uint16(next) == a.id && x.code == a.code:
		x.more++
	case a.ride.acks.Load() != nil:
		in.queueAnswers()
		*x = a
	case in.confirmOrStop():
		in.deferAck(a)
		in.awaitRide(a.ride)
		in.awaitRoom()
	}
	if a.seat == rideSize-1 {
		in.queueAnswers() // before the ride is over
	}
}

// queueRiding puts those that were gathered behind the acknowledgements that wait.
func (in *inbound) queueRiding() {
	if in.confirmOrStop() {
		in.acks.push(in.riding)
		in.awaitRide(in.riding.ride)
	}
	in.riding = pendingAck{}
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

// isOver reports whether acknowledgements may go; x may be nil.
func (x *ride) isOver() bool { return x == nil || x.waits.Load() == 0 }

// appendOutcome appends a to acks: one by one, with the failures of their seats, if there are any. x is over, or nil.
func (x *ride) appendOutcome(acks []pendingAck, a pendingAck) []pendingAck {
	if a.ride = nil; x == nil || x.refused.Load() == 0 {
		return append(acks, a)
	}
	for i := range a.more + 1 {
		one := a
		if one.id, one.more = a.id+uint16(i), 0; x.refused.Load()>>(a.seat+i)&1 != 0 {
			one.failure = worse(a.failure, *x.failure.Load())
		}
		acks = append(acks, one)
	}
	return acks
}

// poke has the completer send the acknowledgements whose rides are over.
func (q *ackQueue) poke() {
	if !q.poked.Load() && !q.poked.Swap(true) {
		q.client.server.completer.add(&commit{acks: q, pokes: true})
	}
}

// riders are the deliveries that ride to one member.
type riders struct {
	singles   line[rider]  // by their places; the first one is not answered
	convoys   line[convoy] // by their places
	inConvoys int          // messages that are not answered
	gathered  []uint64     // the numbers of the convoys that are still to depart, in order
	begun     uint64       // the highest such number so far
	slow      bool         // the member has not answered since some were stored: none rides
	ignored   bool         // it has said that it answers none on this link: none rides

	answered  bool    // something was, since watchAnswers looked
	keptUpAt  instant // when it last found an answer, or that none was due
	lostSoFar int64   // the session's losses at that time
}

// rider is a delivery in the window that rides by itself.
type rider struct {
	place    uint64
	seat     seat
	total    uint64 // see StoredReference
	came     instant
	answered bool
}

// line is values of which the first one leaves first. It uses its memory again.
type line[T any] struct {
	list []T
	head int
}

func (l *line[T]) all() []T { return l.list[l.head:] }

func (l *line[T]) push(v T) { l.list = append(l.list, v) }

// first returns nil if there is none.
func (l *line[T]) first() *T {
	if l.head == len(l.list) {
		return nil
	}
	return &l.list[l.head]
}

func (l *line[T]) pop() {
	clear(l.list[l.head : l.head+1])
	if l.head++; l.head > len(l.list)/2 {
		l.list, l.head = slices.Delete(l.list, 0, l.head), 0
	}
}

// single returns the rider at a place, nil if there is none.
func (x *riders) single(place uint64) *rider {
	if r := x.singles.first(); r == nil || r.place == place {
		return r
	}
	all := x.singles.all()
	if i, found := slices.BinarySearchFunc(all, place, func(r rider, place uint64) int { return cmp.Compare(r.place, place) }); found {
		return &all[i]
	}
	return nil
}

// cameBy reports whether something rides that came at an instant, or earlier.
func (x *riders) cameBy(at instant) bool {
	r, v := x.singles.first(), x.convoys.first()
	return r != nil && r.came <= at || v != nil && v.came <= at
}

// sendRider sends a delivery without storing it, if it may ride. s.mu is held.
func (s *session) sendRider(pub *publication, d *delivery) bool {
	if !pub.mayRide || d.qos != 1 {
		return false
	}
	c, b := s.linkToRide(), s.backlog
	if c == nil {
		return false
	}
	var awaited seat
	if pub.durability != DurabilityNone {
		awaited = pub.takeSeat()
		awaited.ride.waits.Add(1)
	}
	b.place(d)
	b.advanceFrom()
	s.peer.riders.singles.push(rider{place: d.place, seat: awaited, total: b.total, came: pub.router.now})
	s.sendLocked(c, *d, pub)
	return true
}

// linkToRide returns the member's connection if the next delivery may ride, else nil. s.mu is held.
func (s *session) linkToRide() *Client {
	c, b, x := s.online.Load(), s.backlog, &s.peer.riders
	if c == nil || !b.opened.Load() || x.slow || x.ignored || !b.idle() || len(b.uncertain) > 0 || len(s.resend) > 0 ||
		!s.hasRoom(c) || !s.window.hasFree(identifier(b.next)) {
		return nil
	}
	if v := x.convoys.first(); v != nil && b.next-v.place >= linkWindow { // the window does not know its identifiers
		return nil
	}
	return c
}

// answerRider notes that the delivery at a place is over, and reports whether it rode. s.mu is held.
func (s *session) answerRider(place uint64) bool {
	x := &s.peer.riders
	r := x.single(place)
	if x.slow, x.answered = false, true; r == nil {
		return false
	}
	s.backlog.settle(place)
	r.seat.ride.arrive()
	r.seat, r.answered = seat{}, true
	for r = x.singles.first(); r != nil && r.answered; r = x.singles.first() {
		x.singles.pop()
	}
	return true
}

// storeRiders stores what rides, in one transaction, for which the publishers wait instead. s.mu is held.
func (s *session) storeRiders() {
	x := &s.peer.riders
	if s.dissolveConvoys(); x.singles.first() == nil {
		return
	}
	tx, c := s.server.options.Store.Begin(), &commit{server: s.server}
	for _, r := range x.singles.all() {
		if r.answered {
			continue
		}
		d := s.window.find(identifier(r.place))
		if d == nil { // the member was removed
			r.seat.ride.arrive()
			continue
		}
		body, ref := s.server.storedBody(d.msg), s.backlog.reference(d, r.total)
		tx.Enqueue(&body, []StoredReference{ref})
		c.deliveries, c.seats = append(c.deliveries, durableDelivery{s, d.place}), append(c.seats, r.seat)
	}
	x.singles = line[rider]{}
	tx.Commit(StoreSynced, c.done)
}

// watchAnswers stores what has been riding for too long, and notes whether the member keeps up.
func (l *link) watchAnswers(now instant) {
	s, x := l.session, &l.riders
	s.mu.Lock()
	defer s.unlock()
	if x.cameBy(now - instant(rideTime)) {
		s.storeRiders()
		x.slow = true
	}
	if x.answered || s.window.used == 0 || l.paused {
		x.answered, x.keptUpAt = false, now
	}
	l.endPreviews()
	l.stalled.Store(now-max(x.keptUpAt, l.began) >= instant(memberPatience))
	if lost := s.losses().Total(); lost != x.lostSoFar { // retained messages may be among them
		x.lostSoFar = lost
		l.compare.Store(true)
	}
}
