package interest

import (
	"iter"
	"math"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/packets"
)

// batchBytes limits the filters in one SUBSCRIBE or UNSUBSCRIBE, and windowBytes the unacknowledged filters.
const (
	batchBytes  = 32 << 10
	windowBytes = 8 * batchBytes
)

// Advertiser produces the packets that advertise the local filters on one link. It also produces the link's
// PINGRESPs, because each must follow the filters that existed when its PINGREQ arrived.
type Advertiser struct {
	peer *Peer
	wake func()

	// The initial transfer of all filters, which precedes the changes.
	nextOfSync func() (*packets.Subscribe, bool) // nil once it is complete
	stopSync   func()
	syncFrom   uint64 // the number of the last change before the link came up

	unsent       []change // oldest first
	unacked      []batch  // oldest first
	unackedBytes int
	packetID     uint16
}

// change means that a filter's state, as of the time of sending, must be advertised. An empty filter
// represents a PINGRESP.
type change struct {
	filter string
	number uint64
}

// batch is an unacknowledged SUBSCRIBE or UNSUBSCRIBE.
type batch struct {
	number uint64 // the number of its last change
	bytes  int
}

// LinkUp starts advertising on a new link. wake is called, with a lock held, whenever Next may have a packet.
// The caller must Close the result before the peer's next link comes up.
func (p *Peer) LinkUp(wake func()) *Advertiser {
	l := p.local
	l.mu.Lock()
	defer l.mu.Unlock()
	a := &Advertiser{peer: p, wake: wake, syncFrom: l.changes}
	if len(l.filters) > 0 {
		a.nextOfSync, a.stopSync = iter.Pull(l.subscribesLocked)
	} else {
		p.ackLocked(l.changes)
	}
	p.advertiser = a
	return a
}

// Close stops advertising on a link that has ended. Next returns nil from then on.
func (a *Advertiser) Close() {
	a.peer.local.mu.Lock()
	defer a.peer.local.mu.Unlock()
	if a.nextOfSync != nil {
		a.stopSync()
	}
	a.peer.advertiser, a.nextOfSync, a.unsent = nil, nil, nil
}

// subscribesLocked yields all filters. It reuses one packet, because the garbage would trigger a collection
// of a heap that holds all the filters' sessions. The lock is held only during each step, so it may miss
// filters that are added meanwhile; those are advertised as changes.
func (l *Local) subscribesLocked(yield func(*packets.Subscribe) bool) {
	pk, bytes := newSubscribe(0), 0
	for name, f := range l.filters {
		id := &pk.Properties.SubscriptionIDs[0]
		if bytes >= batchBytes || bytes > 0 && *id != uint32(f.connected)+1 {
			if !yield(pk) {
				return
			}
			pk.Subscriptions, bytes = pk.Subscriptions[:0], 0
		}
		*id = uint32(f.connected) + 1
		pk.Subscriptions, bytes = append(pk.Subscriptions, subscription(name)), bytes+size(name)
	}
	if bytes > 0 {
		yield(pk)
	}
}

// HandlePing handles a PINGREQ that arrived at the given time.
func (a *Advertiser) HandlePing(at clock.Instant) {
	a.peer.local.mu.Lock()
	defer a.peer.local.mu.Unlock()
	a.peer.lastPingAt = at
	a.unsent = append(a.unsent, change{})
	a.wake()
}

// HandleAck handles a SUBACK or UNSUBACK. They arrive in the order of the requests.
func (a *Advertiser) HandleAck() error {
	a.peer.local.mu.Lock()
	defer a.peer.local.mu.Unlock()
	if len(a.unacked) == 0 {
		return linkproto.Unexpected("SUBACK or UNSUBACK")
	}
	b := shift(&a.unacked)
	a.unackedBytes -= b.bytes
	a.peer.ackLocked(b.number)
	a.wake()
	return nil
}

// Next returns the next SUBSCRIBE, UNSUBSCRIBE or PINGRESP to send, or nil if there is none for now. The
// packet is valid until the next call.
func (a *Advertiser) Next() packets.Packet {
	a.peer.local.mu.Lock()
	defer a.peer.local.mu.Unlock()
	if a.nextOfSync != nil && a.unackedBytes < windowBytes {
		if pk := a.syncLocked(); pk != nil {
			return pk
		}
	}
	switch {
	case a.nextOfSync != nil, len(a.unsent) == 0:
		return nil
	case a.unsent[0].filter == "":
		shift(&a.unsent)
		return new(packets.Pingresp)
	case a.unackedBytes >= windowBytes:
		return nil
	}
	return a.changesLocked()
}

// syncLocked returns the next packet of the initial transfer, or nil at its end.
func (a *Advertiser) syncLocked() *packets.Subscribe {
	pk, more := a.nextOfSync()
	switch {
	case more:
		var b batch
		for i := range pk.Subscriptions {
			b.bytes += size(pk.Subscriptions[i].Filter)
		}
		pk.PacketID = a.trackLocked(b)
		return pk
	case len(a.unacked) > 0:
		a.unacked[len(a.unacked)-1].number = a.syncFrom
	default:
		a.peer.ackLocked(a.syncFrom)
	}
	a.nextOfSync = nil
	return nil
}

// changesLocked returns one packet for as many of the oldest changes as can share it.
func (a *Advertiser) changesLocked() packets.Packet {
	current := a.peer.local.filters
	first, exists := current[a.unsent[0].filter]
	var names []string
	var b batch
	for len(a.unsent) > 0 && a.unsent[0].filter != "" && b.bytes < batchBytes {
		if f, ok := current[a.unsent[0].filter]; ok != exists || f.connected != first.connected {
			break
		}
		c := shift(&a.unsent)
		names = append(names, c.filter)
		b = batch{max(b.number, c.number), b.bytes + size(c.filter)}
	}
	if !exists {
		return &packets.Unsubscribe{PacketID: a.trackLocked(b), Filters: names}
	}
	pk := newSubscribe(first.connected)
	pk.PacketID, pk.Subscriptions = a.trackLocked(b), make([]packets.Subscription, len(names))
	for i, name := range names {
		pk.Subscriptions[i] = subscription(name)
	}
	return pk
}

// trackLocked records that a batch is being sent, and returns its packet identifier.
func (a *Advertiser) trackLocked(b batch) uint16 {
	a.unacked, a.unackedBytes = append(a.unacked, b), a.unackedBytes+b.bytes
	a.packetID = a.packetID%math.MaxUint16 + 1
	return a.packetID
}

// newSubscribe returns an empty SUBSCRIBE for a link. Its Subscription Identifier is one more than the number
// of connected clients in each of its shared subscriptions.
func newSubscribe(connected int32) *packets.Subscribe {
	return &packets.Subscribe{Properties: packets.Properties{SubscriptionIDs: []uint32{uint32(connected) + 1}}}
}

func subscription(filter string) packets.Subscription {
	return packets.Subscription{Filter: filter, QoS: 2, RetainAsPublished: true, RetainHandling: 2}
}

// size is the size of a filter for the purposes of batchBytes and windowBytes.
func size(filter string) int { return len(filter) + 8 }
