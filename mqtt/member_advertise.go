package mqtt

import (
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// This file tracks the filters of local clients and advertises them to peers.

const (
	// idleTime is how long a filter stays advertised after its last subscription has ended, so that a client
	// that reconnects causes no traffic. maximumIdle limits the number of such filters.
	idleTime    = 30 * time.Second
	maximumIdle = 100_000
	// advertiseBatchBytes limits the filters in one SUBSCRIBE, and advertiseWindowBytes the unacknowledged
	// filters.
	advertiseBatchBytes  = 32 << 10
	advertiseWindowBytes = 8 * advertiseBatchBytes
)

// localFilters holds the filters that local clients have. It is guarded by Members.mu.
type localFilters struct {
	byName  map[string]localFilter
	changes uint64       // the number of the last change
	idle    []idleFilter // oldest first
}

type localFilter struct {
	subscriptions int32
	connected     int32   // for a shared subscription, the subscribers that are connected
	idleSince     instant // when the last subscription ended
}

type idleFilter struct {
	filter string
	since  instant
}

// advertiser is the state of advertising filters on one link.
type advertiser struct {
	syncing  bool           // the initial transfer of all filters is still running; changes follow it
	syncFrom uint64         // the number of the last change before the link came up
	unsent   []filterChange // oldest first
	unacked  []filterBatch  // oldest first
	bytes    int            // total size of unacked
	packetID uint16
}

// filterChange means that a filter's state, as of the time of sending, must be advertised. An empty filter
// represents a PINGRESP, which must follow all earlier changes.
type filterChange struct {
	filter string
	number uint64
}

// filterBatch is an unacknowledged SUBSCRIBE or UNSUBSCRIBE.
type filterBatch struct {
	number uint64 // the number of its last change
	bytes  int
}

// count records that a subscription starts (n = 1) or ends (n = -1). The session's lock is held unless the
// session has ended. m may be nil.
func (m *Members) count(sub *subscription, n int32) {
	if m == nil || sub.session.collector != nil || sub.session.peer != nil {
		return
	}
	if sub.group != nil && sub.session.online.Load() != nil {
		m.countFilter(sub.filter, n, n)
	} else {
		m.countFilter(sub.plain(), n, 0)
	}
}

// countConnected records that a session gains (n = 1) or loses (n = -1) its connection. s.mu is held.
func (m *Members) countConnected(s *session, n int32) {
	if s.peer == nil {
		s.subscriptions.all(func(sub *subscription) {
			if sub.group != nil {
				m.countFilter(sub.filter, 0, n)
			}
		})
	}
}

// countFilter adjusts the counts of a filter. m may be nil.
func (m *Members) countFilter(filter string, subscriptions, connected int32) {
	if m == nil {
		return
	}
	_, rest, shared := topics.SplitShare(filter)
	if isSystemTopic(rest) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	f, known := m.localFilters.byName[filter]
	f.subscriptions += subscriptions
	f.connected += connected
	switch {
	case f.subscriptions > 0:
		m.localFilters.byName[filter] = f
	case shared: // no idle period: peers would keep sending us the group's messages
		delete(m.localFilters.byName, filter)
	default:
		f.idleSince = m.server.clock.Now()
		m.localFilters.byName[filter] = f
		if m.localFilters.idle = append(m.localFilters.idle, idleFilter{filter, f.idleSince}); len(m.localFilters.idle) > maximumIdle {
			m.expireOldest()
		}
	}
	if shared || !known {
		m.queueChange(filter)
	}
}

// expireIdle removes the filters that have had no subscription for idleTime.
func (m *Members) expireIdle() {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.server.clock.Now() - instant(idleTime)
	for len(m.localFilters.idle) > 0 && m.localFilters.idle[0].since <= before {
		m.expireOldest()
	}
}

// expireOldest removes the filter that became idle first, unless it has been used since. m.mu is held.
func (m *Members) expireOldest() {
	oldest := shift(&m.localFilters.idle)
	if f, known := m.localFilters.byName[oldest.filter]; known && f.subscriptions == 0 && f.idleSince == oldest.since {
		delete(m.localFilters.byName, oldest.filter)
		m.queueChange(oldest.filter)
	}
}

// shift removes and returns the first element of a slice that is used as a queue.
func shift[T any](list *[]T) T {
	first := (*list)[0]
	clear((*list)[:1])
	if *list = (*list)[1:]; len(*list) == 0 {
		*list = nil // an empty slice would keep the array alive
	}
	return first
}

// queueChange queues a filter to be advertised on all links. m.mu is held.
func (m *Members) queueChange(filter string) {
	m.localFilters.changes++
	for _, p := range *m.peers.Load() {
		if l := p.link; l != nil {
			l.unsent = append(l.unsent, filterChange{filter, m.localFilters.changes})
			signal(l.wake)
		}
	}
}

// startFullSync makes a new link advertise all filters. Members.mu is held.
func (l *link) startFullSync() {
	own := &l.members.localFilters
	if l.syncing, l.syncFrom = len(own.byName) > 0, own.changes; !l.syncing {
		l.ackChangesUpTo(own.changes)
	}
}

// filterIterator returns the next packet of localFilters.subscribes. Members.mu is held.
type filterIterator func() (pk *packets.Subscribe, more bool)

// subscribes yields all filters. It reuses one packet, because the garbage would trigger a collection of a
// heap that holds all the filters' sessions. Members.mu is held only during each step, so it may miss filters
// that are added meanwhile; those are advertised as changes.
func (x *localFilters) subscribes(yield func(*packets.Subscribe) bool) {
	pk, bytes := subscribeWith(0), 0
	for filter, f := range x.byName {
		weight := &pk.Properties.SubscriptionIDs[0]
		if bytes >= advertiseBatchBytes || bytes > 0 && *weight != uint32(f.connected)+1 {
			if !yield(pk) {
				return
			}
			pk.Subscriptions, bytes = pk.Subscriptions[:0], 0
		}
		*weight = uint32(f.connected) + 1
		pk.Subscriptions, bytes = append(pk.Subscriptions, linkSubscription(filter)), bytes+advertisedSize(filter)
	}
	if bytes > 0 {
		yield(pk)
	}
}

// advertisedSize is the size of a filter for the purposes of advertiseBatchBytes and advertiseWindowBytes.
func advertisedSize(filter string) int { return len(filter) + 8 }

// queuePingresp handles a PINGREQ that arrived at the given time.
func (l *link) queuePingresp(at instant) {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	l.lastPingAt = at
	l.unsent = append(l.unsent, filterChange{})
	signal(l.wake)
}

// advertise queues pending filter changes and PINGRESPs, as far as the window allows.
func (l *link) advertise(all filterIterator) {
	scratch := buffer.Borrow(buffer.Large) // appendPacket would grow a small buffer for each batch
	defer buffer.GiveBack(scratch)
	for pk := l.nextAdvertisement(all); pk != nil; pk = l.nextAdvertisement(all) {
		if pk.Type() == packets.TypePingresp { // a server that was replaced as leader must not renew the lease on its filters
			if err := l.members.server.options.checkLease(); err != nil {
				l.client.kill(err)
				return
			}
		}
		b, err := l.client.encode(scratch, pk)
		if err == nil {
			err = l.client.appendBytes(pk.Type(), b)
		}
		if err != nil {
			l.client.stop(err)
			return
		}
	}
}

// nextAdvertisement returns the packet for the next changes, or nil if there is nothing to send now.
func (l *link) nextAdvertisement(all filterIterator) packets.Packet {
	m := l.members
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.syncing && l.bytes < advertiseWindowBytes {
		if pk := l.nextOfFullSync(all); pk != nil {
			return pk
		}
	}
	switch {
	case l.syncing, len(l.unsent) == 0:
		return nil
	case l.unsent[0].filter == "":
		shift(&l.unsent)
		return new(packets.Pingresp)
	case l.bytes >= advertiseWindowBytes:
		return nil
	}
	first, exists := m.localFilters.byName[l.unsent[0].filter]
	var filters []string
	var b filterBatch
	for len(l.unsent) > 0 && l.unsent[0].filter != "" && b.bytes < advertiseBatchBytes {
		if f, is := m.localFilters.byName[l.unsent[0].filter]; is != exists || f.connected != first.connected {
			break
		}
		c := shift(&l.unsent)
		filters = append(filters, c.filter)
		b = filterBatch{max(b.number, c.number), b.bytes + advertisedSize(c.filter)}
	}
	if !exists {
		return &packets.Unsubscribe{PacketID: l.track(b), Filters: filters}
	}
	pk := subscribeWith(first.connected)
	pk.PacketID, pk.Subscriptions = l.track(b), make([]packets.Subscription, len(filters))
	for i, filter := range filters {
		pk.Subscriptions[i] = linkSubscription(filter)
	}
	return pk
}

// nextOfFullSync returns the next packet of the initial transfer, or nil at its end. Members.mu is held.
func (l *link) nextOfFullSync(all filterIterator) *packets.Subscribe {
	pk, more := all()
	switch {
	case more:
		var b filterBatch
		for i := range pk.Subscriptions {
			b.bytes += advertisedSize(pk.Subscriptions[i].Filter)
		}
		pk.PacketID = l.track(b)
		return pk
	case len(l.unacked) > 0:
		l.unacked[len(l.unacked)-1].number = l.syncFrom
	default:
		l.ackChangesUpTo(l.syncFrom)
	}
	l.syncing = false
	return nil
}

// track records that a batch is being sent, and returns its packet identifier.
func (t *advertiser) track(b filterBatch) uint16 {
	t.unacked, t.bytes = append(t.unacked, b), t.bytes+b.bytes
	t.packetID = t.packetID%packetIDCount + 1
	return t.packetID
}

// subscribeWith returns an empty SUBSCRIBE for a link. Its Subscription Identifier is one more than the
// number of connected clients in each of its shared subscriptions.
func subscribeWith(connected int32) *packets.Subscribe {
	return &packets.Subscribe{Properties: packets.Properties{SubscriptionIDs: []uint32{uint32(connected) + 1}}}
}

func linkSubscription(filter string) packets.Subscription {
	return packets.Subscription{Filter: filter, QoS: 2, RetainAsPublished: true, RetainHandling: 2}
}

// handleFilterAck handles a SUBACK or UNSUBACK. They arrive in the order of the requests.
func (l *link) handleFilterAck() error {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	if len(l.unacked) == 0 {
		return errUnexpected("SUBACK or UNSUBACK")
	}
	b := shift(&l.unacked)
	l.bytes -= b.bytes
	l.ackChangesUpTo(b.number)
	signal(l.wake)
	return nil
}

// ackChangesUpTo records that the peer has the filter changes up to the given number. Members.mu is held.
func (p *peer) ackChangesUpTo(number uint64) {
	if m := p.members; number > p.ackedChange {
		p.ackedChange = number
		close(m.filtersAcked)
		m.filtersAcked = make(chan struct{})
	}
}

// awaitAdvertised waits until every peer either has all current filters, or has lost its lease and therefore
// forwards everything. It returns false if interrupted returns true or the server stops. m and interrupted
// may be nil.
func (m *Members) awaitAdvertised(interrupted func() bool) bool {
	if m == nil || !m.serving.Load() { // there are no links before Serve
		return true
	}
	s, peers := m.server, *m.peers.Load()
	var until [MaximumMembers]instant
	m.mu.Lock()
	number := m.localFilters.changes
	for i, p := range peers {
		until[i] = p.lastPingAt + instant(peerTimeout) // the PINGRESPs for later PINGREQs follow the filters
	}
	for {
		var last instant
		for i, p := range peers {
			if p.ackedChange < number {
				last = max(last, until[i])
			}
		}
		progress := m.filtersAcked
		m.mu.Unlock()
		left := time.Duration(last - s.clock.Now())
		if left <= 0 {
			return true
		}
		if interrupted != nil && interrupted() {
			return false
		}
		timer := time.NewTimer(min(left, minimumInputWait))
		select {
		case <-progress:
		case <-timer.C:
		case <-s.done:
			return false
		}
		timer.Stop()
		m.mu.Lock()
	}
}

// awaitMembers waits until a SUBACK may be sent. If it returns false, the caller must not send it: either the
// connection has ended, or a CONNECT is waiting for this reader and another goroutine sends the SUBACK.
func (in *inbound) awaitMembers(answer *packets.Suback) bool {
	c, s := in.client, in.server
	if s.members == nil || c.isCollector {
		return true
	}
	in.endSubscriptionChange()
	in.flush()
	c.flush()
	if s.members.awaitAdvertised(func() bool { return c.stopReason() != nil || c.inputWait.Load() != nil }) {
		return true
	}
	s.spawn(func() {
		if s.members.awaitAdvertised(c.Ending) && s.options.checkLease() == nil && c.send(answer) == nil {
			c.resume()
			c.session.Load().requestShared()
		}
	})
	return false
}
