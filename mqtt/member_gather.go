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

// gathering is a convoy that a router still adds to, without any lock. It departs at the end of the router's
// batch, and before the router gives its member anything else. See bench/members.
type gathering struct {
	convoy
	to     *peer
	link   *Client
	qos    byte
	ids    [rideSize]uint16 // where in frames the packet identifiers go
	sample instant          // see outgoing
	number uint64           // in riders.gathered
	next   *gathering       // for another member
}

var gatherings = sync.Pool{New: func() any { return new(gathering) }}

// gather adds a publication without a note to the convoy for a member, and reports whether it could.
func (pub *publication) gather(p *peer) bool {
	r, size := pub.router, pub.size() // which is more than its PUBLISH takes
	if size >= minimumLent || !pub.mayGather(p.session) {
		return false
	}
	var awaited seat
	if pub.qos > 0 && pub.durability != DurabilityNone {
		awaited = pub.takeSeat()
	}
	x := *r.gatheringFor(p)
	if x == nil || x.qos != pub.qos || x.ride != awaited.ride || x.n == rideSize || len(x.frames)+int(size) > cap(x.frames) {
		r.sendGathered(p)
		if x = pub.beginGathering(p, awaited.ride); x == nil {
			return false
		}
	}
	x.seats |= 1 << awaited.number
	x.size += size
	x.add(pub)
	return true
}

// mayGather reports whether the publication may go to a member's session in a convoy, as far as that
// can be said without a lock.
func (pub *publication) mayGather(s *session) bool {
	if pub.qos == 0 {
		return pub.tally == nil && !s.qos0Waits.Load()
	}
	return pub.qos == 1 && pub.mayRide && s.backlog != nil && s.waiting.Load() == waitsNothing
}

// gatheringFor returns where the router has that for a member; nil is there if it has none.
func (r *router) gatheringFor(p *peer) **gathering {
	at := &r.gathering
	for *at != nil && (*at).to != p {
		at = &(*at).next
	}
	return at
}

// beginGathering returns nil if the member takes no convoy now.
func (pub *publication) beginGathering(p *peer, awaited *ride) *gathering {
	r, c, number := pub.router, p.session.online.Load(), uint64(0)
	if pub.qos > 0 {
		c, number = p.expectConvoy()
	}
	if c == nil {
		return nil
	}
	x, _ := gatherings.Get().(*gathering) // the pool holds nothing else
	x.convoy = convoy{frames: buffer.Borrow(buffer.Large), ride: awaited, origin: pub.originID, came: r.now}
	x.to, x.link, x.qos, x.number = p, c, pub.qos, number
	x.next, r.gathering = r.gathering, x
	if awaited != nil {
		awaited.waits.Add(1)
	}
	return x
}

// add encodes a publication, but for its packet identifier.
func (x *gathering) add(pub *publication) {
	if pub.sampled {
		x.sample = pub.sample()
	}
	if len(pub.properties) == 0 && pub.expires == 0 {
		b := packets.AppendHeader(x.frames, byte(packets.TypePublish)<<4|x.qos<<1, 2+len(pub.topic)+2*int(x.qos)+1+len(pub.payload))
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(pub.topic))), pub.topic...)
		if x.ids[x.n] = uint16(len(b)); x.qos > 0 {
			b = append(b, 0, 0)
		}
		x.frames = append(append(b, 0), pub.payload...)
	} else {
		out := pub.outgoing(nil, false, pub.router.server.clock)
		out.qos = x.qos
		x.frames = out.append(x.frames, packets.V5)
		n := out.propertiesSize()
		x.ids[x.n] = uint16(len(x.frames) - len(pub.payload) - n - varintSize(uint32(n)) - 2)
	}
	x.n++
}

// turnTo counts a message for a member that is in no convoy, and lets those before it go first; p may be nil.
func (r *router) turnTo(p *peer) {
	if p != nil {
		r.sendGathered(p)
		p.sent.Add(1)
	}
}

// sendAllGathered lets all convoys of the router depart.
func (r *router) sendAllGathered() {
	for r.gathering != nil {
		r.sendGathered(r.gathering.to)
	}
}

// sendUnawaited lets the convoys depart for which no acknowledgement waits, before one can leave: what is published
// in answer to that must not overtake them.
func (r *router) sendUnawaited() {
	for x := r.gathering; x != nil; {
		next := x.next
		if x.qos > 0 && x.ride == nil {
			r.sendGathered(x.to)
		}
		x = next
	}
}

// linkWriteSize is how many bytes are written to a link without waiting for the convoys of other routers. More
// would not save a system call below TLS, and outgrow the buffers that the processor has in its cache.
const linkWriteSize = buffer.Large / 2

// sendGathered lets the convoy for a member depart, if there is one. No lock is held.
func (r *router) sendGathered(p *peer) {
	at := r.gatheringFor(p)
	x := *at
	if x == nil {
		return
	}
	*at = x.next
	p.sent.Add(int64(x.n))
	if x.qos == 0 {
		x.sendQoS0(r)
	} else if !x.sendRiding(r) {
		x.sendStored()
	}
	buffer.GiveBack(x.frames)
	if x.link.out.pendingHint.Load() >= linkWriteSize {
		x.link.flushFor(r)
	}
	*x = gathering{}
	gatherings.Put(x)
}

// sendQoS0 is publication.sendQoS0 for all of it.
func (x *gathering) sendQoS0(r *router) {
	o, reason := &x.link.out, DropSlowConnection
	o.mu.Lock()
	if !o.closed && o.pending <= r.server.mayPend() {
		x.appendLocked(r)
		r.traffic.completed += int32(x.n)
		o.mu.Unlock()
		return
	}
	if o.closed {
		reason = DropNotConnected
	}
	o.mu.Unlock()
	r.server.stats.undelivered(reason, int64(x.n), x.to.session)
}

// sendRiding sends it if it may still ride, and reports whether it may.
func (x *gathering) sendRiding(r *router) bool {
	s, c, riding := x.to.session, x.link, x.convoy
	small := len(x.frames) < cap(x.frames)/8
	if small { // all publishers wait for the lock, and nobody reads the packet identifiers of this copy
		riding.frames = bytes.Clone(x.frames)
	}
	s.mu.Lock()
	defer s.unlockFor(r)
	if s.linkToRide() != c || !s.takesConvoy(x.n) {
		return false
	}
	for i, at := range x.ids[:x.n] {
		binary.BigEndian.PutUint16(x.frames[at:], identifier(s.backlog.next+uint64(i)))
	}
	c.out.mu.Lock()
	if !c.out.closed {
		x.appendLocked(r)
	}
	c.out.mu.Unlock()
	if !small {
		x.frames = nil
	}
	s.rideConvoy(riding)
	x.to.riders.departed(x.number)
	return true
}

// sendStored gives it to the member's session. It counts as departed even if the store panics: echoes wait for that.
func (x *gathering) sendStored() {
	s := x.to.session
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		x.to.riders.departed(x.number)
	}()
	x.store(s)
}

// appendLocked queues it for the link, whose outbound queue is open and locked.
func (x *gathering) appendLocked(r *router) {
	o := &x.link.out
	o.setBufferLocked(append(o.roomLocked(len(x.frames)), x.frames...))
	o.messages += int64(x.n)
	o.noteSampleLocked(x.sample)
	r.touchLocked(x.link)
	r.traffic.bytesOut += int64(len(x.frames))
}

// expectConvoy returns the member's connection and a number for a convoy of QoS 1; nil if nothing may ride.
func (p *peer) expectConvoy() (c *Client, number uint64) {
	s, x := p.session, &p.riders
	s.mu.Lock()
	defer s.mu.Unlock()
	if c = s.linkToRide(); c != nil {
		x.begun++
		x.gathered = append(x.gathered, x.begun)
	}
	return c, x.begun
}

// departed notes that the session has the messages of a convoy.
func (x *riders) departed(number uint64) {
	i := slices.Index(x.gathered, number)
	x.gathered = slices.Delete(x.gathered, i, i+1)
}

// gatherPause is how often awaitGathered looks.
const gatherPause = 10 * time.Millisecond

// awaitGathered waits until the member's session has all of QoS 1 that was routed to it so far. It returns
// false if the link ends first.
func (l *link) awaitGathered() bool {
	s, x := l.session, &l.riders
	s.mu.Lock()
	last := x.begun
	for len(x.gathered) > 0 && x.gathered[0] <= last {
		s.mu.Unlock()
		if !l.pause(gatherPause) {
			return false
		}
		s.mu.Lock()
	}
	s.mu.Unlock()
	return true
}
