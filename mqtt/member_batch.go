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
type outboundBatch struct {
	frames     []byte // the PUBLISH packets; returned to the pool when the batch is done
	n          int
	size       int64 // sum of Message.size
	origin     string
	receivedAt instant
	ackGroup   *ackGroup // the batch holds one reference; nil if the publisher does not wait for peers
	ackSlots   uint64    // one bit for each unacknowledged message

	// Set while the batch is in flight.
	seq   uint64 // of the first message
	total uint64 // backlog.total before the first message; see StoredReference
	acked int
}

// acceptsBatch reports whether a batch of n messages may be sent on the connection that passThroughLink
// returned. s.mu is held.
func (s peerSession) acceptsBatch(n int) bool {
	next := s.backlog.next
	if next <= s.peer.degradedSent || s.runningCallbacks || len(s.callbacks) > 0 {
		return false
	}
	if int(s.window.used) == s.peer.passThrough.batched {
		return true
	}
	for i := range uint64(n) {
		if s.window.find(packetIDFor(next+i)) != nil {
			return false
		}
	}
	return true
}

// trackBatch assigns sequence numbers to a batch that was sent, and counts it as in flight. s.mu is held.
func (s peerSession) trackBatch(v outboundBatch) {
	b, x := s.backlog, &s.peer.passThrough
	v.seq, v.total = b.next, b.total
	b.next += uint64(v.n)
	b.total += uint64(v.size)
	b.sent = max(b.sent, b.next)
	b.advanceFrom()
	x.batches.push(v)
	s.countBatched(v.n, v.size)
	s.outstanding += v.n
}

// countBatched adds batched messages to the in-flight counters, or subtracts them.
func (s peerSession) countBatched(n int, size int64) {
	s.peer.passThrough.batched += n
	s.window.used += int32(n)
	s.tally.inflight += int32(n)
	s.inflightBytes += size
	s.tally.inflightBytes += size
}

// consumePubacks handles the PUBACKs at the start of b for as long as they are the ones that the batches in
// flight expect next. It returns the number of bytes consumed.
func (l *link) consumePubacks(in *inbound, b []byte) (used int) {
	l.recv.commit(in)
	s := l.session
	s.mu.Lock()
	used, groups := s.forPeer().ackBatches(b, make([]*ackGroup, 0, batchedWriteSize))
	more := used > 0 && s.pumpLocked(l.client)
	s.unlock()
	releaseGroups(groups)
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
func (s peerSession) ackBatches(b []byte, groups []*ackGroup) (used int, _ []*ackGroup) {
	batches := &s.peer.passThrough.batches
	for v := batches.first(); v != nil; v = batches.first() {
		n, left := 0, v.n-v.acked
		for ; n < left && len(b)-used >= pubackSize && binary.BigEndian.Uint32(b[used:]) == pubackHead|uint32(packetIDFor(v.expected(n))); n++ {
			used += pubackSize
		}
		if n == left {
			groups, v.ackGroup = append(groups, v.ackGroup), nil
		}
		if s.advanceBatch(v, n); n < left {
			break
		}
	}
	return used, groups
}

// expected returns the sequence number of the unacknowledged message at index n.
func (v *outboundBatch) expected(n int) uint64 { return v.seq + uint64(v.acked+n) }

// ackBatched handles an acknowledgment if it is the PUBACK that the oldest batch expects next. If it may be
// for another batched message, the batches are split, so that the caller finds the message in the window.
// s.mu is held.
func (s peerSession) ackBatched(t packets.Type, id uint16, code packets.Code) (handled bool) {
	v := s.peer.passThrough.batches.first()
	switch {
	case v == nil:
	case t == packets.TypePuback && !code.Failed() && id == packetIDFor(v.expected(0)):
		s.advanceBatch(v, 1)
		return true
	case s.window.find(id) == nil:
		s.splitBatches()
	}
	return false
}

// advanceBatch completes the next n messages of the oldest batch. s.mu is held.
func (s peerSession) advanceBatch(v *outboundBatch, n int) {
	for i := range n {
		place := v.expected(i)
		s.backlog.finishCommit(place)
		v.ackSlots &= v.ackSlots - 1
		if id := packetIDFor(place); i == 0 || isSampled(id) {
			s.peer.passThrough.slow, s.peer.passThrough.acked = false, true
			s.observeAck(v.receivedAt, id)
		}
	}
	s.outstanding -= n
	s.tally.completed += int32(n)
	s.countBatched(-n, 0)
	if v.acked += n; v.acked == v.n {
		s.removeBatch()
	}
}

// removeBatch removes the oldest batch and releases its buffer and ack group. s.mu is held.
func (s peerSession) removeBatch() {
	x := &s.peer.passThrough
	v := x.batches.first()
	s.countBatched(v.acked-v.n, -v.size)
	v.ackGroup.release()
	buffer.GiveBack(v.frames)
	x.batches.pop()
}

// splitBatches converts the unacknowledged messages of all batches into single pass-through deliveries in the
// window. s.mu is held.
func (s peerSession) splitBatches() {
	x := &s.peer.passThrough
	if x.batched == 0 {
		return
	}
	for v := x.batches.first(); v != nil; v = x.batches.first() {
		for i, m := range v.messages() {
			if v.total += uint64(m.size()); i < v.acked {
				continue
			}
			d := delivery{msg: m, seq: v.seq + uint64(i), receivedAt: v.receivedAt, qos: 1, state: awaitAck}
			s.window.hasFree(packetIDFor(d.seq)) // always true; called because it frees the slot
			s.window.addDurable(d)
			s.countInflight(1, d)
			x.singles.push(passThrough{seq: d.seq, ackSlot: v.nextSlot(), total: v.total, receivedAt: v.receivedAt})
		}
		s.removeBatch()
	}
	slices.SortFunc(x.singles.all(), func(a, b passThrough) int { return cmp.Compare(a.seq, b.seq) })
}

// store queues the messages of a batch that cannot pass through in the peer's session. It uses one
// transaction, which their publisher waits for. It may be called in the middle of a publication, so it uses
// its own router.
func (v *outboundBatch) store(s *session) {
	r := router{server: s.server, now: v.receivedAt}
	defer r.flush()
	defer r.commitRemaining() // in case of a panic
	st := r.begin()
	for _, m := range v.messages() {
		pub := publication{router: &r, durability: DurabilityFsync, admitted: true}
		s.deliver(&pub, delivery{msg: m, qos: 1, storeFirst: v.ackGroup != nil && pub.storeFirst(s.server, 1), receivedAt: v.receivedAt})
		if len(st.refs) > 0 {
			st.enqueue(s.server, m)
		}
		st.ackSlots = append(st.ackSlots, v.nextSlot())
	}
	v.ackGroup.release()
	r.commit(StoreSynced, nil, 0)
}

// nextSlot returns the ack slot of the first remaining message, with its own reference to the ack group.
func (v *outboundBatch) nextSlot() ackSlot {
	if v.ackGroup == nil {
		return ackSlot{}
	}
	number := uint8(bits.TrailingZeros64(v.ackSlots))
	v.ackSlots &= v.ackSlots - 1
	v.ackGroup.refs.Add(1)
	return ackSlot{v.ackGroup, number}
}

// messages decodes a QoS 1 batch. It is the inverse of batchBuilder.add.
func (v *outboundBatch) messages() []*Message {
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
			pub.properties, pub.expires = p[5:], v.receivedAt+instant(binary.BigEndian.Uint32(p[1:]))*instant(time.Second)
		}
		all[i] = pub.asMessage()
	}
	return all
}
