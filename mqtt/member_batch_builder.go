package mqtt

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// batchBuilder is an outboundBatch that a router is still filling, without any lock. It is sent at the end of
// the router's own batch, and before the router sends the same peer anything else. bench/members measures the
// gain.
type batchBuilder struct {
	outboundBatch
	to     *peer
	link   *Client
	qos    byte
	ids    [ackGroupSize]uint16 // offsets of the packet identifiers in frames
	sample instant              // see outgoing
	number uint64               // its entry in passThroughState.building
	next   *batchBuilder        // the router's builder for another peer
}

var builderPool = sync.Pool{New: func() any { return new(batchBuilder) }}

// addToBatch adds a publication that has no metadata to the batch for a peer, and reports whether it did.
func (pub *publication) addToBatch(p *peer) bool {
	r, size := pub.router, pub.size() // an upper bound for the encoded PUBLISH
	if size >= minimumBorrowed || !pub.mayBatch(p.session) {
		return false
	}
	var ack ackSlot
	if pub.qos > 0 && pub.durability != DurabilityNone {
		ack = pub.reserveAckSlot()
	}
	x := *r.builderFor(p)
	if x == nil || x.qos != pub.qos || x.ackGroup != ack.group || x.n == ackGroupSize || len(x.frames)+int(size) > cap(x.frames) {
		r.sendBatch(p)
		if x = pub.newBuilder(p, ack.group); x == nil {
			return false
		}
	}
	x.ackSlots |= 1 << ack.number
	x.size += size
	x.add(pub)
	return true
}

// mayBatch reports whether the publication may be sent to a peer's session in a batch, as far as that can be
// determined without a lock.
func (pub *publication) mayBatch(s *session) bool {
	if pub.qos == 0 {
		return pub.tally == nil && !s.qos0Waits.Load()
	}
	return pub.qos == 1 && pub.mayPassThrough && s.backlog != nil && s.queueLevel.Load() == levelEmpty
}

// builderFor returns the list link that points to the router's builder for a peer. The link is nil if there
// is none.
func (r *router) builderFor(p *peer) **batchBuilder {
	at := &r.builders
	for *at != nil && (*at).to != p {
		at = &(*at).next
	}
	return at
}

// newBuilder starts a batch for a peer. It returns nil if the peer cannot accept a batch now.
func (pub *publication) newBuilder(p *peer, ack *ackGroup) *batchBuilder {
	r, c, number := pub.router, p.session.online.Load(), uint64(0)
	if pub.qos > 0 {
		c, number = p.registerBuilder()
	}
	if c == nil {
		return nil
	}
	x, _ := builderPool.Get().(*batchBuilder) // the pool holds nothing else
	x.outboundBatch = outboundBatch{frames: buffer.Borrow(buffer.Large), ackGroup: ack, origin: pub.originID, receivedAt: r.now}
	x.to, x.link, x.qos, x.number = p, c, pub.qos, number
	x.next, r.builders = r.builders, x
	if ack != nil {
		ack.refs.Add(1)
	}
	return x
}

// add encodes a publication, leaving its packet identifier to be filled in.
func (bb *batchBuilder) add(pub *publication) {
	if pub.sampled {
		bb.sample = pub.sample()
	}
	if len(pub.properties) == 0 && pub.expires == 0 {
		b := packets.AppendHeader(bb.frames, byte(packets.TypePublish)<<4|bb.qos<<1, 2+len(pub.topic)+2*int(bb.qos)+1+len(pub.payload))
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(pub.topic))), pub.topic...)
		if bb.ids[bb.n] = uint16(len(b)); bb.qos > 0 {
			b = append(b, 0, 0)
		}
		bb.frames = append(append(b, 0), pub.payload...)
	} else {
		out := pub.outgoing(nil, false, pub.router.server.clock)
		out.qos = bb.qos
		bb.frames = out.append(bb.frames, packets.V5)
		n := out.propertiesSize()
		bb.ids[bb.n] = uint16(len(bb.frames) - len(pub.payload) - n - varintSize(uint32(n)) - 2)
	}
	bb.n++
}

// beforeUnbatched prepares for a message that is sent to a peer outside a batch: it sends the open batch
// first, to preserve order, and counts the message. p may be nil.
func (r *router) beforeUnbatched(p *peer) {
	if p != nil {
		r.sendBatch(p)
		p.sent.Add(1)
	}
}

// sendAllBatches sends all of the router's open batches.
func (r *router) sendAllBatches() {
	for r.builders != nil {
		r.sendBatch(r.builders.to)
	}
}

// sendUnawaited sends the open batches that no acknowledgment waits for. It is called before an
// acknowledgment is sent, so that a message published in response cannot overtake them.
func (r *router) sendUnawaited() {
	for x := r.builders; x != nil; {
		next := x.next
		if x.qos > 0 && x.ackGroup == nil {
			r.sendBatch(x.to)
		}
		x = next
	}
}

// linkWriteSize is the number of pending bytes at which a link is flushed without waiting for other routers'
// batches. Larger writes would not save system calls below TLS, and would no longer fit in the CPU cache.
const linkWriteSize = buffer.Large / 2

// sendBatch sends the router's open batch for a peer, if there is one. The caller holds no lock.
func (r *router) sendBatch(p *peer) {
	at := r.builderFor(p)
	x := *at
	if x == nil {
		return
	}
	*at = x.next
	p.sent.Add(int64(x.n))
	if x.qos == 0 {
		x.sendQoS0(r)
	} else if !x.sendPassThrough(r) {
		x.sendStored()
	}
	buffer.Release(x.frames)
	if x.link.out.pendingHint.Load() >= linkWriteSize {
		x.link.flushFor(r)
	}
	*x = batchBuilder{}
	builderPool.Put(x)
}

// sendQoS0 queues the batch on the link, or drops it if the link is closed or too far behind.
func (bb *batchBuilder) sendQoS0(r *router) {
	o, reason := &bb.link.out, DropSlowConnection
	o.mu.Lock()
	if !o.closed && o.pending <= r.server.memory.pendingLimit() {
		bb.appendLocked(r)
		r.traffic.completed += int32(bb.n)
		o.mu.Unlock()
		return
	}
	if o.closed {
		reason = DropNotConnected
	}
	o.mu.Unlock()
	r.server.stats.undelivered(reason, int64(bb.n), bb.to.session)
}

// sendPassThrough sends the batch without storing it, if that is still allowed, and reports whether it did.
func (bb *batchBuilder) sendPassThrough(r *router) bool {
	s, c, batch := bb.to.session, bb.link, bb.outboundBatch
	small := len(bb.frames) < cap(bb.frames)/8
	if small { // copy before locking, since all publishers share the lock; the copy's packet identifiers are never read
		batch.frames = bytes.Clone(bb.frames)
	}
	s.mu.Lock()
	defer s.unlockFor(r)
	if s.forPeer().passThroughLink() != c || !s.forPeer().acceptsBatch(bb.n) {
		return false
	}
	for i, at := range bb.ids[:bb.n] {
		binary.BigEndian.PutUint16(bb.frames[at:], packetIDFor(s.backlog.next+uint64(i)))
	}
	c.out.mu.Lock()
	if !c.out.closed {
		bb.appendLocked(r)
	}
	c.out.mu.Unlock()
	if !small {
		bb.frames = nil
	}
	s.forPeer().trackBatch(batch)
	bb.to.passThrough.unregister(bb.number)
	return true
}

// sendStored queues the batch in the peer's session. The batch is marked as sent even if the store panics,
// because barriers wait for that.
func (bb *batchBuilder) sendStored() {
	s := bb.to.session
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		bb.to.passThrough.unregister(bb.number)
	}()
	bb.store(s)
}

// appendLocked appends the batch to the link's outbound queue, which is open and locked.
func (bb *batchBuilder) appendLocked(r *router) {
	o := &bb.link.out
	o.setBufferLocked(append(o.growLocked(len(bb.frames)), bb.frames...))
	o.messages += int64(bb.n)
	o.recordSampleLocked(bb.sample)
	r.touchLocked(bb.link)
	r.traffic.bytesOut += int64(len(bb.frames))
}

// registerBuilder registers a QoS 1 batch that is about to be built, and returns the link's connection and
// the batch's number. The connection is nil if pass-through is not possible.
func (p *peer) registerBuilder() (c *Client, number uint64) {
	s, x := p.session, &p.passThrough
	s.mu.Lock()
	defer s.mu.Unlock()
	if c = s.forPeer().passThroughLink(); c != nil {
		x.lastBuilder++
		x.building = append(x.building, x.lastBuilder)
	}
	return c, x.lastBuilder
}

// unregister records that the session has received the messages of a batch.
func (pt *passThroughState) unregister(number uint64) {
	i := slices.Index(pt.building, number)
	pt.building = slices.Delete(pt.building, i, i+1)
}

// builderPollInterval is how often awaitBuilders checks.
const builderPollInterval = 10 * time.Millisecond

// awaitBuilders waits until the peer's session has all QoS 1 messages that have been routed to the peer so
// far. It returns false if the link ends first.
func (l *link) awaitBuilders() bool {
	s, x := l.session, &l.passThrough
	s.mu.Lock()
	last := x.lastBuilder
	for len(x.building) > 0 && x.building[0] <= last {
		s.mu.Unlock()
		if !l.pause(builderPollInterval) {
			return false
		}
		s.mu.Lock()
	}
	s.mu.Unlock()
	return true
}
