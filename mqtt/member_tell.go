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
	tellBatch  = 32 << 10
	tellWindow = 8 * tellBatch
)

// localFilters holds the filters that local clients have. It is guarded by Members.mu.
type ownFilters struct {
	byName  map[string]ownFilter
	changes uint64       // the number of the last change
	idle    []idleFilter // oldest first
}

type ownFilter struct {
	subscriptions int32
	connected     int32   // for a shared subscription, the subscribers that are connected
	idleSince     instant // when the last subscription ended
}

type idleFilter struct {
	filter string
	since  instant
}

// advertiser is the state of advertising filters on one link.
type teller struct {
	walks       bool     // the initial transfer of all filters is still running; changes follow it
	walkFrom    uint64   // the number of the last change before the link came up
	untold      []change // oldest first
	unconfirmed []batch  // oldest first
	bytes       int      // total size of unacked
	packetID    uint16
}

// filterChange means that a filter's state, as of the time of sending, must be advertised. An empty filter
// represents a PINGRESP, which must follow all earlier changes.
type change struct {
	filter string
	number uint64
}

// filterBatch is an unacknowledged SUBSCRIBE or UNSUBSCRIBE.
type batch struct {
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
	if isOwnTopic(rest) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	f, known := m.own.byName[filter]
	f.subscriptions += subscriptions
	f.connected += connected
	switch {
	case f.subscriptions > 0:
		m.own.byName[filter] = f
	case shared: // no idle period: peers would keep sending us the group's messages
		delete(m.own.byName, filter)
	default:
		f.idleSince = m.server.clock.now()
		m.own.byName[filter] = f
		if m.own.idle = append(m.own.idle, idleFilter{filter, f.idleSince}); len(m.own.idle) > maximumIdle {
			m.forgetOldest()
		}
	}
	if shared || !known {
		m.noteChange(filter)
	}
}

// expireIdle removes the filters that have had no subscription for idleTime.
func (m *Members) forgetIdle() {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.server.clock.now() - instant(idleTime)
	for len(m.own.idle) > 0 && m.own.idle[0].since <= before {
		m.forgetOldest()
	}
}

// expireOldest removes the filter that became idle first, unless it has been used since. m.mu is held.
func (m *Members) forgetOldest() {
	oldest := shift(&m.own.idle)
	if f, known := m.own.byName[oldest.filter]; known && f.subscriptions == 0 && f.idleSince == oldest.since {
		delete(m.own.byName, oldest.filter)
		m.noteChange(oldest.filter)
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
func (m *Members) noteChange(filter string) {
	m.own.changes++
	for _, p := range *m.peers.Load() {
		if l := p.link; l != nil {
			l.untold = append(l.untold, change{filter, m.own.changes})
			signal(l.wake)
		}
	}
}

// startFullSync makes a new link advertise all filters. Members.mu is held.
func (l *link) tellAll() {
	own := &l.members.own
	if l.walks, l.walkFrom = len(own.byName) > 0, own.changes; !l.walks {
		l.confirmUpTo(own.changes)
	}
}

// filterIterator returns the next packet of localFilters.subscribes. Members.mu is held.
type walk func() (pk *packets.Subscribe, more bool)

// subscribes yields all filters. It reuses one packet, because the garbage would trigger a collection of a
// heap that holds all the filters' sessions. Members.mu is held only during each step, so it may miss filters
// that are added meanwhile; those are advertised as changes.
func (x *ownFilters) subscribes(yield func(*packets.Subscribe) bool) {
	pk, bytes := subscribeWith(0), 0
	for filter, f := range x.byName {
		weight := &pk.Properties.SubscriptionIDs[0]
		if bytes >= tellBatch || bytes > 0 && *weight != uint32(f.connected)+1 {
			if !yield(pk) {
				return
			}
			pk.Subscriptions, bytes = pk.Subscriptions[:0], 0
		}
		*weight = uint32(f.connected) + 1
		pk.Subscriptions, bytes = append(pk.Subscriptions, linkSubscription(filter)), bytes+toldSize(filter)
	}
	if bytes > 0 {
		yield(pk)
	}
}

// advertisedSize is the size of a filter for the purposes of advertiseBatchBytes and advertiseWindowBytes.
func toldSize(filter string) int { return len(filter) + 8 }

// queuePingresp handles a PINGREQ that arrived at the given time.
func (l *link) owePingresp(at instant) {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	l.pinged = at
	l.untold = append(l.untold, change{})
	signal(l.wake)
}

// advertise queues pending filter changes and PINGRESPs, as far as the window allows.
func (l *link) tell(all walk) {
	scratch := buffer.Borrow(buffer.Large) // appendPacket would grow a small buffer for each batch
	defer buffer.GiveBack(scratch)
	for pk := l.next(all); pk != nil; pk = l.next(all) {
		if pk.Type() == packets.TypePingresp { // a server that was replaced as leader must not renew the lease on its filters
			if err := l.members.server.options.confirmed(); err != nil {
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
func (l *link) next(all walk) packets.Packet {
	m := l.members
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.walks && l.bytes < tellWindow {
		if pk := l.nextOfAll(all); pk != nil {
			return pk
		}
	}
	switch {
	case l.walks, len(l.untold) == 0:
		return nil
	case l.untold[0].filter == "":
		shift(&l.untold)
		return new(packets.Pingresp)
	case l.bytes >= tellWindow:
		return nil
	}
	first, exists := m.own.byName[l.untold[0].filter]
	var filters []string
	var b batch
	for len(l.untold) > 0 && l.untold[0].filter != "" && b.bytes < tellBatch {
		if f, is := m.own.byName[l.untold[0].filter]; is != exists || f.connected != first.connected {
			break
		}
		c := shift(&l.untold)
		filters = append(filters, c.filter)
		b = batch{max(b.number, c.number), b.bytes + toldSize(c.filter)}
	}
	if !exists {
		return &packets.Unsubscribe{PacketID: l.sending(b), Filters: filters}
	}
	pk := subscribeWith(first.connected)
	pk.PacketID, pk.Subscriptions = l.sending(b), make([]packets.Subscription, len(filters))
	for i, filter := range filters {
		pk.Subscriptions[i] = linkSubscription(filter)
	}
	return pk
}

// nextOfFullSync returns the next packet of the initial transfer, or nil at its end. Members.mu is held.
func (l *link) nextOfAll(all walk) *packets.Subscribe {
	pk, more := all()
	switch {
	case more:
		var b batch
		for i := range pk.Subscriptions {
			b.bytes += toldSize(pk.Subscriptions[i].Filter)
		}
		pk.PacketID = l.sending(b)
		return pk
	case len(l.unconfirmed) > 0:
		l.unconfirmed[len(l.unconfirmed)-1].number = l.walkFrom
	default:
		l.confirmUpTo(l.walkFrom)
	}
	l.walks = false
	return nil
}

// track records that a batch is being sent, and returns its packet identifier.
func (t *teller) sending(b batch) uint16 {
	t.unconfirmed, t.bytes = append(t.unconfirmed, b), t.bytes+b.bytes
	t.packetID = t.packetID%identifiers + 1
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
func (l *link) confirm() error {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	if len(l.unconfirmed) == 0 {
		return errUnexpected("SUBACK or UNSUBACK")
	}
	b := shift(&l.unconfirmed)
	l.bytes -= b.bytes
	l.confirmUpTo(b.number)
	signal(l.wake)
	return nil
}

// ackChangesUpTo records that the peer has the filter changes up to the given number. Members.mu is held.
func (p *peer) confirmUpTo(number uint64) {
	if m := p.members; number > p.confirmed {
		p.confirmed = number
		close(m.progress)
		m.progress = make(chan struct{})
	}
}

// awaitAdvertised waits until every peer either has all current filters, or has lost its lease and therefore
// forwards everything. It returns false if interrupted returns true or the server stops. m and interrupted
// may be nil.
func (m *Members) awaitTold(interrupted func() bool) bool {
	if m == nil || !m.serves.Load() { // there are no links before Serve
		return true
	}
	s, peers := m.server, *m.peers.Load()
	var until [MaximumMembers]instant
	m.mu.Lock()
	number := m.own.changes
	for i, p := range peers {
		until[i] = p.pinged + instant(memberPatience) // the PINGRESPs for later PINGREQs follow the filters
	}
	for {
		var last instant
		for i, p := range peers {
			if p.confirmed < number {
				last = max(last, until[i])
			}
		}
		progress := m.progress
		m.mu.Unlock()
		left := time.Duration(last - s.clock.now())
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
	if s.members == nil || c.collects {
		return true
	}
	in.changed()
	in.flush()
	c.flush()
	if s.members.awaitTold(func() bool { return c.stopReason() != nil || c.inputWait.Load() != nil }) {
		return true
	}
	s.spawn(func() {
		if s.members.awaitTold(c.Ending) && s.options.confirmed() == nil && c.send(answer) == nil {
			c.resume()
			c.session.Load().requestShared()
		}
	})
	return false
}
