package mqtt

import (
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// The filters of this member, and how the others learn of them.

const (
	// idleTime is how long a filter stays known after its last subscription has ended: a client that
	// comes back costs nothing. maximumIdle bounds how many those are.
	idleTime    = 30 * time.Second
	maximumIdle = 100_000
	// tellBatch bounds the filters of one SUBSCRIBE, tellWindow those without an answer, in bytes.
	tellBatch  = 32 << 10
	tellWindow = 8 * tellBatch
)

// ownFilters are the filters that clients of this member have. They are guarded by Members.mu.
type ownFilters struct {
	byName  map[string]ownFilter
	changes uint64       // the number of the last change
	idle    []idleFilter // the oldest first
}

type ownFilter struct {
	subscriptions int32
	connected     int32   // how many of those of a shared subscription have a connection
	idleSince     instant // when the last one ended
}

type idleFilter struct {
	filter string
	since  instant
}

// teller is what a link has to say about filters.
type teller struct {
	walks       bool     // it is still telling all filters, which come first
	walkFrom    uint64   // the number of the last change before the link
	untold      []change // the oldest first
	unconfirmed []batch  // the oldest first
	bytes       int      // of those
	packetID    uint16
}

// change says that a filter is to be told, as it is by then. Without a filter it is a PINGRESP, which
// must stand behind all earlier changes.
type change struct {
	filter string
	number uint64
}

// batch is a SUBSCRIBE or UNSUBSCRIBE on its way.
type batch struct {
	number uint64 // of its last change
	bytes  int
}

// count notes that a subscription begins (1) or ends (-1). The lock of its session is held, unless that
// has ended. m may be nil.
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

// countConnected notes that a session gets (1) or loses (-1) its connection. s.mu is held.
func (m *Members) countConnected(s *session, n int32) {
	if s.peer == nil {
		s.subscriptions.all(func(sub *subscription) {
			if sub.group != nil {
				m.countFilter(sub.filter, 0, n)
			}
		})
	}
}

// countFilter changes the counts of a filter; m may be nil.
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
	case shared: // others would choose this member for it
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

// forgetIdle forgets the filters that nobody has had for idleTime.
func (m *Members) forgetIdle() {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.server.clock.now() - instant(idleTime)
	for len(m.own.idle) > 0 && m.own.idle[0].since <= before {
		m.forgetOldest()
	}
}

// forgetOldest forgets the filter that became idle first, unless it was used since. m.mu is held.
func (m *Members) forgetOldest() {
	oldest := shift(&m.own.idle)
	if f, known := m.own.byName[oldest.filter]; known && f.subscriptions == 0 && f.idleSince == oldest.since {
		delete(m.own.byName, oldest.filter)
		m.noteChange(oldest.filter)
	}
}

// shift takes the first element from a list that is used as a queue.
func shift[T any](list *[]T) T {
	first := (*list)[0]
	clear((*list)[:1])
	if *list = (*list)[1:]; len(*list) == 0 {
		*list = nil // an empty slice of it would keep the array
	}
	return first
}

// noteChange has a filter told on all links. m.mu is held.
func (m *Members) noteChange(filter string) {
	m.own.changes++
	for _, p := range *m.peers.Load() {
		if l := p.link; l != nil {
			l.untold = append(l.untold, change{filter, m.own.changes})
			signal(l.wake)
		}
	}
}

// tellAll has a new link tell all filters. Members.mu is held.
func (l *link) tellAll() {
	own := &l.members.own
	if l.walks, l.walkFrom = len(own.byName) > 0, own.changes; !l.walks {
		l.confirmUpTo(own.changes)
	}
}

// walk returns the next packet of ownFilters.subscribes. Members.mu is held.
type walk func() (pk *packets.Subscribe, more bool)

// subscribes yields all filters, in one packet that it uses again: garbage would start a collection of a
// heap with all their sessions. Members.mu is held for each step only, so it may miss those that come
// meanwhile, which are told as changes.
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

// toldSize is what a filter counts in tellBatch and tellWindow.
func toldSize(filter string) int { return len(filter) + 8 }

// owePingresp handles a PINGREQ that came at a time.
func (l *link) owePingresp(at instant) {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	l.pinged = at
	l.untold = append(l.untold, change{})
	signal(l.wake)
}

// tell queues what there is to tell, as far as the member keeps up.
func (l *link) tell(all walk) {
	scratch := buffer.Borrow(buffer.Large) // appendPacket would grow a small one for each batch
	defer buffer.GiveBack(scratch)
	for pk := l.next(all); pk != nil; pk = l.next(all) {
		if pk.Type() == packets.TypePingresp { // a server that was replaced must not keep its filters valid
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

// next returns the packet for the next changes, nil if there is none for now.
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

// nextOfAll takes a step of the walk, and returns nil at its end. Members.mu is held.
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

// sending notes that a batch is on its way, and returns its packet identifier.
func (t *teller) sending(b batch) uint16 {
	t.unconfirmed, t.bytes = append(t.unconfirmed, b), t.bytes+b.bytes
	t.packetID = t.packetID%identifiers + 1
	return t.packetID
}

// subscribeWith begins the SUBSCRIBE of a link. Its Subscription Identifier is one more than the number of
// connected clients in each of its shared subscriptions.
func subscribeWith(connected int32) *packets.Subscribe {
	return &packets.Subscribe{Properties: packets.Properties{SubscriptionIDs: []uint32{uint32(connected) + 1}}}
}

func linkSubscription(filter string) packets.Subscription {
	return packets.Subscription{Filter: filter, QoS: 2, RetainAsPublished: true, RetainHandling: 2}
}

// confirm handles SUBACK and UNSUBACK, which come in the order of what they answer.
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

// confirmUpTo notes that the member knows the changes up to a number. Members.mu is held.
func (p *peer) confirmUpTo(number uint64) {
	if m := p.members; number > p.confirmed {
		p.confirmed = number
		close(m.progress)
		m.progress = make(chan struct{})
	}
}

// awaitTold waits until every member has the filters that there are now, or has lost its lease and sends
// everything. If it gives up because interrupted says so, it returns false. m and interrupted may be nil.
func (m *Members) awaitTold(interrupted func() bool) bool {
	if m == nil || !m.serves.Load() { // before Serve there is no link to wait for
		return true
	}
	s, peers := m.server, *m.peers.Load()
	var until [MaximumMembers]instant
	m.mu.Lock()
	number := m.own.changes
	for i, p := range peers {
		until[i] = p.pinged + instant(memberPatience) // the PINGRESPs for later ones stand behind the filters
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

// awaitMembers waits until a SUBACK may be sent. If it returns false, the caller does not send it: the
// connection has ended, or a CONNECT waits for this reader and another goroutine sends the SUBACK.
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
