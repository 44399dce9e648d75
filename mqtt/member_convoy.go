package mqtt

import (
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// convoy is messages of one publisher for a member, as they go on the link. While it rides, those bytes are
// their only copy: they count in the window, but have no Message and no slot there. Whatever needs more than
// their PUBACKs in order dissolves the convoy into single riders.
type convoy struct {
	frames []byte // the PUBLISHes; given back when the convoy is over
	n      int
	size   int64 // of all as Messages
	origin string
	came   instant
	ride   *ride  // which has one wait for all of them; nil if their publisher waits for no member
	seats  uint64 // a bit for each that is not answered

	// While it rides.
	place    uint64 // of the first
	total    uint64 // see StoredReference; before the first
	answered int
}

// takesConvoy reports whether n more may ride together on the connection that linkToRide has returned.
// s.mu is held.
func (s *session) takesConvoy(n int) bool {
	next := s.backlog.next
	if next <= s.peer.previewed || s.calling || len(s.after) > 0 {
		return false
	}
	if int(s.window.used) == s.peer.riders.inConvoys {
		return true
	}
	for i := range uint64(n) {
		if s.window.find(identifier(next+i)) != nil {
			return false
		}
	}
	return true
}

// rideConvoy gives a convoy that was sent its places. s.mu is held.
func (s *session) rideConvoy(v convoy) {
	b, x := s.backlog, &s.peer.riders
	v.place, v.total = b.next, b.total
	b.next += uint64(v.n)
	b.total += uint64(v.size)
	b.sent = max(b.sent, b.next)
	b.advanceFrom()
	x.convoys.push(v)
	s.countConvoyed(v.n, v.size)
	s.outstanding += v.n
}

// countConvoyed is countInflight for messages in convoys.
func (s *session) countConvoyed(n int, size int64) {
	s.peer.riders.inConvoys += n
	s.window.used += int32(n)
	s.tally.inflight += int32(n)
	s.inflightBytes += size
	s.tally.inflightBytes += size
}

// takePubacks handles the PUBACKs at the start of b for as long as they are those that convoys expect,
// and returns how many bytes they had.
func (l *link) takePubacks(in *inbound, b []byte) (used int) {
	l.intake.commit(in)
	s := l.session
	s.mu.Lock()
	used, rides := s.answerConvoys(b, make([]*ride, 0, jointWriteSize))
	more := used > 0 && s.pumpLocked(l.client)
	s.unlock()
	arriveAll(rides)
	if more {
		s.pump(l.client)
	}
	in.traffic.in[packets.TypePuback].packets += int32(used / pubackSize)
	in.traffic.in[packets.TypePuback].bytes += int32(used)
	return used
}

// A PUBACK without a Reason Code, but for its packet identifier.
const pubackHead, pubackSize = uint32(packets.TypePuback)<<28 | 2<<16, 4

// answerConvoys is the part of takePubacks for which s.mu is held. It appends to rides those of the convoys that
// are over: to arrive there may take a system call, so the caller does that without the lock.
func (s *session) answerConvoys(b []byte, rides []*ride) (used int, _ []*ride) {
	convoys := &s.peer.riders.convoys
	for v := convoys.first(); v != nil; v = convoys.first() {
		n, left := 0, v.n-v.answered
		for ; n < left && len(b)-used >= pubackSize && binary.BigEndian.Uint32(b[used:]) == pubackHead|uint32(identifier(v.expected(n))); n++ {
			used += pubackSize
		}
		if n == left {
			rides, v.ride = append(rides, v.ride), nil
		}
		if s.advanceConvoy(v, n); n < left {
			break
		}
	}
	return used, rides
}

// expected returns the place of the message that is to be answered after n more.
func (v *convoy) expected(n int) uint64 { return v.place + uint64(v.answered+n) }

// answerConvoy handles an acknowledgement if it is the PUBACK that the oldest convoy expects. If it may be for
// another message in a convoy, the window has that afterwards. s.mu is held.
func (s *session) answerConvoy(t packets.Type, id uint16, code packets.Code) (handled bool) {
	v := s.peer.riders.convoys.first()
	switch {
	case v == nil:
	case t == packets.TypePuback && !code.Failed() && id == identifier(v.expected(0)):
		s.advanceConvoy(v, 1)
		return true
	case s.window.find(id) == nil:
		s.dissolveConvoys()
	}
	return false
}

// advanceConvoy is completeLocked for the next n messages of the oldest convoy. s.mu is held.
func (s *session) advanceConvoy(v *convoy, n int) {
	for i := range n {
		place := v.expected(i)
		s.backlog.settle(place)
		v.seats &= v.seats - 1
		if id := identifier(place); i == 0 || isSampled(id) {
			s.peer.riders.slow, s.peer.riders.answered = false, true
			s.noteAcknowledged(v.came, id)
		}
	}
	s.outstanding -= n
	s.tally.completed += int32(n)
	s.countConvoyed(-n, 0)
	if v.answered += n; v.answered == v.n {
		s.endConvoy()
	}
}

// endConvoy forgets the oldest convoy. s.mu is held.
func (s *session) endConvoy() {
	x := &s.peer.riders
	v := x.convoys.first()
	s.countConvoyed(v.answered-v.n, -v.size)
	v.ride.arrive()
	buffer.GiveBack(v.frames)
	x.convoys.pop()
}

// dissolveConvoys makes single riders of what is not answered in convoys. s.mu is held.
func (s *session) dissolveConvoys() {
	x := &s.peer.riders
	if x.inConvoys == 0 {
		return
	}
	for v := x.convoys.first(); v != nil; v = x.convoys.first() {
		for i, m := range v.messages() {
			if v.total += uint64(m.size()); i < v.answered {
				continue
			}
			d := delivery{msg: m, place: v.place + uint64(i), came: v.came, qos: 1, state: awaitAck}
			s.window.hasFree(identifier(d.place)) // it is; this makes its slot free
			s.window.keep(d)
			s.countInflight(1, d)
			x.singles.push(rider{place: d.place, seat: v.nextSeat(), total: v.total, came: v.came})
		}
		s.endConvoy()
	}
	slices.SortFunc(x.singles.all(), func(a, b rider) int { return cmp.Compare(a.place, b.place) })
}

// store gives the messages of a convoy that cannot ride to the member's session, in one transaction for which
// their publisher waits. That may be in the middle of a publication, so it has a router of its own.
func (v *convoy) store(s *session) {
	r := router{server: s.server, now: v.came}
	defer r.flush()
	defer r.commitRest() // after a panic
	st := r.begin()
	for _, m := range v.messages() {
		pub := publication{router: &r, durability: DurabilityFsync, admitted: true}
		s.deliver(&pub, delivery{msg: m, qos: 1, storeFirst: v.ride != nil && pub.storeFirst(s.server, 1), came: v.came})
		if len(st.refs) > 0 {
			st.enqueue(s.server, m)
		}
		st.seats = append(st.seats, v.nextSeat())
	}
	v.ride.arrive()
	r.commit(StoreSynced, nil, 0)
}

// nextSeat gives the first message that is left a wait of its own.
func (v *convoy) nextSeat() seat {
	if v.ride == nil {
		return seat{}
	}
	number := uint8(bits.TrailingZeros64(v.seats))
	v.seats &= v.seats - 1
	v.ride.waits.Add(1)
	return seat{v.ride, number}
}

// messages is the inverse of gathering.add at QoS 1.
func (v *convoy) messages() []*Message {
	all, rest := make([]*Message, v.n), v.frames
	for i := range all {
		_, head, size, _ := packets.ScanHeader(rest) // it was encoded here
		body := rest[head : head+size]
		rest = rest[head+size:]
		end := 2 + int(binary.BigEndian.Uint16(body))
		pub := publication{topic: string(body[2:end]), qos: 1, originID: v.origin}
		length, n := binary.Uvarint(body[end+2:])
		body = body[end+2+n:]
		pub.properties, pub.payload = body[:length], body[length:]
		if p := pub.properties; length > 0 && p[0] == byte(packets.PropMessageExpiryInterval) {
			pub.properties, pub.expires = p[5:], v.came+instant(binary.BigEndian.Uint32(p[1:]))*instant(time.Second)
		}
		all[i] = pub.asMessage()
	}
	return all
}
