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

// peerFilters are the filters of the other members, but for shared subscriptions. A filter is an entry
// in an index and nothing more: there may be millions.
type peerFilters struct {
	index   topics.Index[uint32, toldBy] // by the member's bit
	counts  [MaximumMembers]atomic.Int64
	changes atomic.Uint64 // counts those of the index, each when it is made
	mu      sync.Mutex    // of writers; a leaf
}

// toldBy says which member has told a filter, and on which link.
type toldBy struct{ bit, link uint32 }

// count returns the number of a member's filters.
func (x *peerFilters) count(bit uint32) *atomic.Int64 { return &x.counts[bits.TrailingZeros32(bit)] }

func (x *peerFilters) put(filter string, by toldBy) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.index.Put(filter, by.bit, by) {
		x.count(by.bit).Add(1)
		x.changes.Add(1)
	}
}

// remove removes a member's filter if it was told on a link before the given one.
func (x *peerFilters) remove(filter string, bit, before uint32) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if by, ok := x.index.Get(filter, bit); ok && by.link < before {
		x.index.Delete(filter, bit)
		x.count(bit).Add(-1)
		x.changes.Add(1)
	}
}

// forget does that for all filters.
func (x *peerFilters) forget(bit, before uint32) {
	x.index.Filters(func(filter string, _ int) bool {
		x.remove(filter, bit, before)
		return true
	})
}

// wanting returns the set of members that have a filter for a route's topic.
func (x *peerFilters) wanting(rt *route) uint32 {
	changes := x.changes.Load()
	if changes == rt.wantedSince { // that is cheaper to find out than the topic's generation
		return rt.wanted
	}
	rt.wantedSince = changes
	if generation := uint32(x.index.Generation(rt.topic)); generation != rt.wantedAt {
		var room [MaximumMembers]toldBy
		rt.wanted, rt.wantedAt = 0, generation
		for _, by := range x.index.Match(rt.topic, room[:0]) {
			rt.wanted |= by.bit
		}
	}
	return rt.wanted
}

// subscribe handles the member's SUBSCRIBE.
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
			l.members.theirs.put(wanted.Filter, toldBy{l.bit, l.number})
		}
	}
	return l.client.appendPacket(&packets.Suback{PacketID: pk.PacketID, Codes: make([]packets.Code, len(pk.Subscriptions))})
}

// unsubscribe handles the member's UNSUBSCRIBE.
func (l *link) unsubscribe(pk *packets.Unsubscribe) error {
	for _, filter := range pk.Filters {
		if _, _, shared := topics.SplitShare(filter); shared {
			l.members.server.unsubscribe(l.session, filter, nil)
		} else {
			l.members.theirs.remove(filter, l.bit, l.number+1)
		}
	}
	return l.client.appendPacket(&packets.Unsuback{PacketID: pk.PacketID, Codes: make([]packets.Code, len(pk.Filters))})
}

// lease is a time in which the filters known here are all that a member has promised to its clients.
// It is immutable.
type lease struct {
	from, until instant
	untilWall   int64 // the same by wallNow
}

// wallNow is the wall clock in nanoseconds. A lease must hold by both clocks: the monotonic one stands
// still while the machine sleeps.
func wallNow() int64 {
	return time.Now().UnixNano() //arch:ok setting the clock only ends a lease early
}

// holds reports whether the lease covers what was read at a time; x may be nil. The time must be after its
// beginning, since the route may have been looked up at that very time.
func (x *lease) holds(at instant, wall int64) bool {
	return x != nil && x.from < at && at <= x.until && wall <= x.untilWall
}

// ping queues a PINGREQ. The lease counts from now, not from the answer, which may be old when it is read.
func (l *link) ping() {
	m := l.members
	now := m.server.clock.now()
	m.mu.Lock()
	l.pings = append(l.pings, lease{from: now, until: now + instant(leaseTime), untilWall: wallNow() + int64(leaseTime)})
	m.mu.Unlock()
	_ = l.client.appendPacket(new(packets.Pingreq)) // a closed queue needs none
}

// renewLease handles a PINGRESP, which stands behind all filters that the member had.
func (l *link) renewLease() error {
	m := l.members
	now := m.server.clock.now()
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
	if next.from = now; old.holds(now, wallNow()) {
		next.from = old.from
	}
	l.lease.Store(&next)
	if old == nil {
		l.synced()
	}
	return nil
}

// synced forgets what the member has not told again on this link.
func (l *link) synced() {
	m := l.members
	l.session.leaveGroups(l.intake.groups)
	l.intake.groups = nil
	l.hasTold.Store(true)
	if l.intake.hadFilters {
		m.server.spawn(func() { m.theirs.forget(l.bit, l.number) })
	}
	m.changed()
}
