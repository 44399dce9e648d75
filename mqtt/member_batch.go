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
func (s peerSession) trackBatch(batch outboundBatch) {
	b, state := s.backlog, &s.peer.passThrough
	batch.total = b.total
	batch.seq = b.takeSeqs(batch.n, batch.size)
	b.markSent(b.next - 1)
	b.advanceFrom()
	state.batches.push(batch)
	s.countBatched(batch.n, batch.size)
	s.useSendQuota(batch.n)
}

// countBatched adds batched messages to the in-flight counters, or subtracts them.
func (s peerSession) countBatched(n int, size int64) {
	s.peer.passThrough.batched += n
	s.window.used += int32(n)
	s.addInflight(n, size)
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
	for batch := batches.first(); batch != nil; batch = batches.first() {
		n, left := 0, batch.n-batch.acked
		for ; n < left && len(b)-used >= pubackSize && binary.BigEndian.Uint32(b[used:]) == pubackHead|uint32(packetIDFor(batch.expected(n))); n++ {
			used += pubackSize
		}
		if n == left {
			groups, batch.ackGroup = append(groups, batch.ackGroup), nil
		}
		if s.advanceBatch(batch, n); n < left {
			break
		}
	}
	return used, groups
}

// expected returns the sequence number of the unacknowledged message at index n.
func (batch *outboundBatch) expected(n int) uint64 { return batch.seq + uint64(batch.acked+n) }

// ackBatched handles an acknowledgment if it is the PUBACK that the oldest batch expects next. If it may be
// for another batched message, the batches are split, so that the caller finds the message in the window.
// s.mu is held.
func (s peerSession) ackBatched(t packets.Type, id uint16, code packets.Code) (handled bool) {
	batch := s.peer.passThrough.batches.first()
	switch {
	case batch == nil:
	case t == packets.TypePuback && !code.Failed() && id == packetIDFor(batch.expected(0)):
		s.advanceBatch(batch, 1)
		return true
	case s.window.find(id) == nil:
		s.splitBatches()
	}
	return false
}

// advanceBatch completes the next n messages of the oldest batch. s.mu is held.
func (s peerSession) advanceBatch(batch *outboundBatch, n int) {
	for i := range n {
		seq := batch.expected(i)
		s.backlog.finishCommit(seq)
		batch.ackSlots &= batch.ackSlots - 1
		if id := packetIDFor(seq); i == 0 || isSampled(id) {
			s.peer.passThrough.slow, s.peer.passThrough.acked = false, true
			s.observeAck(batch.receivedAt, id)
		}
	}
	s.returnSendQuota(n)
	s.tally.completed += int32(n)
	s.countBatched(-n, 0)
	if batch.acked += n; batch.acked == batch.n {
		s.removeBatch()
	}
}

// removeBatch removes the oldest batch and releases its buffer and ack group. s.mu is held.
func (s peerSession) removeBatch() {
	state := &s.peer.passThrough
	batch := state.batches.first()
	s.countBatched(batch.acked-batch.n, -batch.size)
	batch.ackGroup.release()
	buffer.Release(batch.frames)
	state.batches.pop()
}

// splitBatches converts the unacknowledged messages of all batches into single pass-through deliveries in the
// window. s.mu is held.
func (s peerSession) splitBatches() {
	state := &s.peer.passThrough
	if state.batched == 0 {
		return
	}
	for batch := state.batches.first(); batch != nil; batch = state.batches.first() {
		for i, m := range batch.messages() {
			if batch.total += uint64(m.size()); i < batch.acked {
				continue
			}
			d := delivery{msg: m, seq: batch.seq + uint64(i), receivedAt: batch.receivedAt, qos: 1, state: awaitAck}
			s.window.hasFree(packetIDFor(d.seq)) // always true; called because it frees the slot
			s.window.addDurable(d)
			s.countInflight(1, d.msg)
			state.singles.push(passThrough{seq: d.seq, ackSlot: batch.nextSlot(), total: batch.total, receivedAt: batch.receivedAt})
		}
		s.removeBatch()
	}
	slices.SortFunc(state.singles.all(), func(a, b passThrough) int { return cmp.Compare(a.seq, b.seq) })
}

// store queues the messages of a batch that cannot pass through in the peer's session. It uses one
// transaction, which their publisher waits for. It may be called in the middle of a publication, so it uses
// its own router.
func (batch *outboundBatch) store(s *session) {
	r := router{server: s.server, now: batch.receivedAt}
	defer r.flush()
	defer r.commitRemaining() // in case of a panic
	txn := r.begin()
	for _, m := range batch.messages() {
		pub := publication{router: &r, durability: DurabilityFsync, admitted: true}
		s.deliver(&pub, delivery{msg: m, qos: 1, storeFirst: batch.ackGroup != nil && pub.storeFirst(s.server, 1), receivedAt: batch.receivedAt})
		if len(txn.refs) > 0 {
			txn.enqueue(s.server, m)
		}
		txn.ackSlots = append(txn.ackSlots, batch.nextSlot())
	}
	batch.ackGroup.release()
	r.commit(StoreSynced, nil, 0)
}

// nextSlot returns the ack slot of the first remaining message, with its own reference to the ack group.
func (batch *outboundBatch) nextSlot() ackSlot {
	if batch.ackGroup == nil {
		return ackSlot{}
	}
	number := uint8(bits.TrailingZeros64(batch.ackSlots))
	batch.ackSlots &= batch.ackSlots - 1
	batch.ackGroup.refs.Add(1)
	return ackSlot{batch.ackGroup, number}
}

// messages decodes a QoS 1 batch. It is the inverse of batchBuilder.add.
func (batch *outboundBatch) messages() []*Message {
	all, rest := make([]*Message, batch.n), batch.frames
	for i := range all {
		_, head, size, _ := packets.ScanHeader(rest) // we encoded it ourselves
		body := rest[head : head+size]
		rest = rest[head+size:]
		end := 2 + int(binary.BigEndian.Uint16(body))
		pub := publication{topic: string(body[2:end]), qos: 1, originID: batch.origin}
		length, n := binary.Uvarint(body[end+2:])
		body = body[end+2+n:]
		pub.properties, pub.payload = body[:length], body[length:]
		if p := pub.properties; length > 0 && p[0] == byte(packets.PropMessageExpiryInterval) {
			pub.properties, pub.expires = p[5:], batch.receivedAt+instant(binary.BigEndian.Uint32(p[1:]))*instant(time.Second)
		}
		all[i] = pub.asMessage()
	}
	return all
}
