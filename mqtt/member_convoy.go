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

// outboundBatch holds up to 64 messages from one publisher to one peer, encoded as they are sent on the link.
// While a pass-through batch is in flight, those bytes are the only copy of its messages: they count toward
// the window, but have no Message and no slot in it. PUBACKs that arrive in order only advance a counter.
// Anything else first splits the batch into single pass-through deliveries.
type convoy struct {
	frames []byte // the PUBLISH packets; returned to the pool when the batch is done
	n      int
	size   int64 // sum of Message.size
	origin string
	came   instant
	ride   *ride  // the batch holds one reference; nil if the publisher does not wait for peers
	seats  uint64 // one bit for each unacknowledged message

	// Set while the batch is in flight.
	place    uint64 // of the first message
	total    uint64 // backlog.total before the first message; see StoredReference
	answered int
}

// acceptsBatch reports whether a batch of n messages may be sent on the connection that passThroughLink
// returned. s.mu is held.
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

// trackBatch assigns sequence numbers to a batch that was sent, and counts it as in flight. s.mu is held.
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

// countBatched adds batched messages to the in-flight counters, or subtracts them.
func (s *session) countConvoyed(n int, size int64) {
	s.peer.riders.inConvoys += n
	s.window.used += int32(n)
	s.tally.inflight += int32(n)
	s.inflightBytes += size
	s.tally.inflightBytes += size
}

// consumePubacks handles the PUBACKs at the start of b for as long as they are the ones that the batches in
// flight expect next. It returns the number of bytes consumed.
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

// The fixed header and the size of a PUBACK without a Reason Code.
const pubackHead, pubackSize = uint32(packets.TypePuback)<<28 | 2<<16, 4

// ackBatches is the part of consumePubacks that runs under s.mu. It appends the ack groups of completed
// batches to groups. Releasing a group may need a system call, so the caller does that after unlocking.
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

// expected returns the sequence number of the unacknowledged message at index n.
func (v *convoy) expected(n int) uint64 { return v.place + uint64(v.answered+n) }

// ackBatched handles an acknowledgment if it is the PUBACK that the oldest batch expects next. If it may be
// for another batched message, the batches are split, so that the caller finds the message in the window.
// s.mu is held.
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

// advanceBatch completes the next n messages of the oldest batch. s.mu is held.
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

// removeBatch removes the oldest batch and releases its buffer and ack group. s.mu is held.
func (s *session) endConvoy() {
	x := &s.peer.riders
	v := x.convoys.first()
	s.countConvoyed(v.answered-v.n, -v.size)
	v.ride.arrive()
	buffer.GiveBack(v.frames)
	x.convoys.pop()
}

// splitBatches converts the unacknowledged messages of all batches into single pass-through deliveries in the
// window. s.mu is held.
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
			s.window.hasFree(identifier(d.place)) // always true; called because it frees the slot
			s.window.keep(d)
			s.countInflight(1, d)
			x.singles.push(rider{place: d.place, seat: v.nextSeat(), total: v.total, came: v.came})
		}
		s.endConvoy()
	}
	slices.SortFunc(x.singles.all(), func(a, b rider) int { return cmp.Compare(a.place, b.place) })
}

// store queues the messages of a batch that cannot pass through in the peer's session. It uses one
// transaction, which their publisher waits for. It may be called in the middle of a publication, so it uses
// its own router.
func (v *convoy) store(s *session) {
	r := router{server: s.server, now: v.came}
	defer r.flush()
	defer r.commitRest() // in case of a panic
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

// nextSlot returns the ack slot of the first remaining message, with its own reference to the ack group.
func (v *convoy) nextSeat() seat {
	if v.ride == nil {
		return seat{}
	}
	number := uint8(bits.TrailingZeros64(v.seats))
	v.seats &= v.seats - 1
	v.ride.waits.Add(1)
	return seat{v.ride, number}
}

// messages decodes a QoS 1 batch. It is the inverse of batchBuilder.add.
func (v *convoy) messages() []*Message {
	all, rest := make([]*Message, v.n), v.frames
	for i := range all {
		_, head, size, _ := packets.ScanHeader(rest) // we encoded it ourselves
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
