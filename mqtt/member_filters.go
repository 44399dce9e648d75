package mqtt

import (
	"math/bits"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// peerFilters holds the filters that peers have advertised, except for shared subscriptions. There may be
// millions, so each is only an index entry.
type peerFilters struct {
	index   topics.Index[uint32, filterSource] // keyed by peer.bit
	counts  [MaximumMembers]atomic.Int64
	changes atomic.Uint64 // incremented after each change to the index
	mu      sync.Mutex    // serializes writers; a leaf lock
}

// filterSource identifies the peer that advertised a filter, and the link on which it did.
type filterSource struct{ bit, link uint32 }

// count returns the counter of a peer's filters.
func (x *peerFilters) count(bit uint32) *atomic.Int64 { return &x.counts[bits.TrailingZeros32(bit)] }

func (x *peerFilters) put(filter string, by filterSource) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.index.Put(filter, by.bit, by) {
		x.count(by.bit).Add(1)
		x.changes.Add(1)
	}
}

// remove removes a peer's filter if it was advertised on a link with a number below before.
func (x *peerFilters) remove(filter string, bit, before uint32) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if by, ok := x.index.Get(filter, bit); ok && by.link < before {
		x.index.Delete(filter, bit)
		x.count(bit).Add(-1)
		x.changes.Add(1)
	}
}

// removeStale removes all filters that a peer advertised on links with a number below before.
func (x *peerFilters) removeStale(bit, before uint32) {
	x.index.Filters(func(filter string, _ int) bool {
		x.remove(filter, bit, before)
		return true
	})
}

// matchingPeers returns the set of peers that have a filter matching the route's topic. The result is cached
// in the route.
func (x *peerFilters) matchingPeers(rt *route) uint32 {
	changes := x.changes.Load()
	if changes == rt.wantedSince { // cheaper to check than the topic's generation
		return rt.wanted
	}
	rt.wantedSince = changes
	if generation := uint32(x.index.Generation(rt.topic)); generation != rt.wantedAt {
		var room [MaximumMembers]filterSource
		rt.wanted, rt.wantedAt = 0, generation
		for _, by := range x.index.Match(rt.topic, room[:0]) {
			rt.wanted |= by.bit
		}
	}
	return rt.wanted
}

// subscribe handles a SUBSCRIBE from the peer.
func (l *link) subscribe(pk *packets.Subscribe) error {
	if len(pk.Properties.SubscriptionIDs) != 1 {
		return errUnexpected("SUBSCRIBE without an identifier")
	}
	for _, wanted := range pk.Subscriptions {
		if err := topics.ValidFilter(wanted.Filter); err != nil {
			return err
		}
		if _, _, shared := topics.SplitShare(wanted.Filter); shared {
			wanted.Filter = strings.Clone(wanted.Filter)
			l.joinGroup(newSubscription(wanted, 2, pk.Properties.SubscriptionIDs))
		} else {
			l.members.peerFilters.put(wanted.Filter, filterSource{l.bit, l.number})
		}
	}
	return l.client.appendPacket(&packets.Suback{PacketID: pk.PacketID, Codes: make([]packets.Code, len(pk.Subscriptions))})
}

// unsubscribe handles an UNSUBSCRIBE from the peer.
func (l *link) unsubscribe(pk *packets.Unsubscribe) error {
	for _, filter := range pk.Filters {
		if _, _, shared := topics.SplitShare(filter); shared {
			l.members.server.unsubscribe(l.session, filter, nil)
		} else {
			l.members.peerFilters.remove(filter, l.bit, l.number+1)
		}
	}
	return l.client.appendPacket(&packets.Unsuback{PacketID: pk.PacketID, Codes: make([]packets.Code, len(pk.Filters))})
}

// lease is a period during which our copy of a peer's filters includes every subscription that the peer has
// acknowledged to its clients. It is immutable.
type lease struct {
	from, until instant
	untilWall   int64 // until, by wallNow
}

// wallNow returns the wall clock in nanoseconds. A lease must be valid by both clocks, because the monotonic
// clock stops while the machine sleeps.
func wallNow() int64 {
	return time.Now().UnixNano() //arch:ok setting the clock only ends a lease early
}

// covers reports whether the lease covers a message that was read at the given time. The time must be
// strictly after the start of the lease, because the route may have been looked up at that same instant. l
// may be nil.
func (x *lease) covers(at instant, wall int64) bool {
	return x != nil && x.from < at && at <= x.until && wall <= x.untilWall
}

// ping queues a PINGREQ. The resulting lease is measured from now rather than from the PINGRESP, which may be
// old by the time it is read.
func (l *link) ping() {
	m := l.members
	now := m.server.clock.Now()
	m.mu.Lock()
	l.pings = append(l.pings, lease{from: now, until: now + instant(leaseTime), untilWall: wallNow() + int64(leaseTime)})
	m.mu.Unlock()
	_ = l.client.appendPacket(new(packets.Pingreq)) // fails only if the link is closed
}

// renewLease handles a PINGRESP. The peer sends it after all filters that it had when the PINGREQ arrived.
func (l *link) renewLease() error {
	m := l.members
	now := m.server.clock.Now()
	m.mu.Lock()
	if len(l.pings) == 0 {
		m.mu.Unlock()
		return errUnexpected("PINGRESP")
	}
	next := shift(&l.pings)
	l.roundTrip = time.Duration(now - next.from)
	if l.isSettledLocked() {
		l.reportedUntil = next.from + 1
	}
	m.mu.Unlock()
	old := l.lease.Load()
	if next.from = now; old.covers(now, wallNow()) {
		next.from = old.from
	}
	l.lease.Store(&next)
	if old == nil {
		l.finishFilterSync()
	}
	return nil
}

// finishFilterSync removes the filters and shared subscriptions that the peer has not advertised again on
// this link.
func (l *link) finishFilterSync() {
	m := l.members
	l.session.leaveGroups(l.recv.groups)
	l.recv.groups = nil
	l.filtersSynced.Store(true)
	if l.recv.hadFilters {
		m.server.spawn(func() { m.peerFilters.removeStale(l.bit, l.number) })
	}
	m.recheckReady()
}
