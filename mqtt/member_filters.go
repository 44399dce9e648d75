package mqtt

import (
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/mqtt/internal/interest"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// This file connects package interest to the sessions and links.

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
	if _, rest, shared := topics.SplitShare(filter); !isSystemTopic(rest) {
		m.localFilters.Count(filter, shared, subscriptions, connected)
	}
}

// advertise queues pending filter changes and PINGRESPs, as far as the window allows.
func (l *link) advertise() {
	scratch := buffer.Borrow(buffer.Large) // appendPacket would grow a small buffer for each batch
	defer buffer.Release(scratch)
	for pk := l.advertiser.Next(); pk != nil; pk = l.advertiser.Next() {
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

// awaitAdvertised waits until every peer forwards the messages for the current filters. It returns false if
// interrupted returns true or the server stops. m and interrupted may be nil.
func (m *Members) awaitAdvertised(interrupted func() bool) bool {
	if m == nil || !m.serving.Load() { // there are no links before Serve
		return true
	}
	return m.localFilters.Await(m.server.done, interrupted)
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

// remoteFilters is an [interest.Remote]. It is an interface for the same reason as filterIndex.
type remoteFilters interface {
	Add(filter string, peer, link uint32)
	Remove(filter string, peer, before uint32)
	RemoveStale(peer, before uint32)
	Len(peer uint32) int
	Match(topic string, c *interest.Cache) uint32
}

// matchingPeers returns the set of peers that have a filter matching the route's topic.
func (m *Members) matchingPeers(rt *route) uint32 { return m.peerFilters.Match(rt.topic, &rt.peers) }

// subscribe handles a SUBSCRIBE from the peer.
func (l *link) subscribe(pk *packets.Subscribe) error {
	if len(pk.Properties.SubscriptionIDs) != 1 {
		return linkproto.Unexpected("SUBSCRIBE without an identifier")
	}
	for _, wanted := range pk.Subscriptions {
		if err := topics.ValidFilter(wanted.Filter); err != nil {
			return err
		}
		if _, _, shared := topics.SplitShare(wanted.Filter); shared {
			wanted.Filter = strings.Clone(wanted.Filter)
			l.joinGroup(newSubscription(wanted, 2, pk.Properties.SubscriptionIDs))
		} else {
			l.members.peerFilters.Add(wanted.Filter, l.bit, l.number)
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
			l.members.peerFilters.Remove(filter, l.bit, l.number+1)
		}
	}
	return l.client.appendPacket(&packets.Unsuback{PacketID: pk.PacketID, Codes: make([]packets.Code, len(pk.Filters))})
}

// wallNow returns the wall clock in nanoseconds. A lease must be valid by both clocks, because the monotonic
// clock stops while the machine sleeps.
func wallNow() int64 {
	return time.Now().UnixNano() //arch:ok setting the clock only ends a lease early
}

// ping queues a PINGREQ.
func (l *link) ping() {
	l.pings.Sent(l.members.server.clock.Now(), wallNow())
	_ = l.client.appendPacket(new(packets.Pingreq)) // fails only if the link is closed
}

// renewLease handles a PINGRESP. The peer sends it after all filters that it had when the PINGREQ arrived.
func (l *link) renewLease() error {
	old := l.lease.Load()
	next, sentAt, err := l.pings.Answered(old, l.members.server.clock.Now(), wallNow())
	if err != nil {
		return err
	}
	l.migrationLink.PingAnswered(sentAt)
	l.lease.Store(next)
	if old == nil {
		l.finishFilterSync()
	}
	return nil
}

// finishFilterSync removes the filters and shared subscriptions that the peer has not advertised again on
// this link.
func (l *link) finishFilterSync() {
	m := l.members
	l.session.forPeer().leaveGroups(l.recv.groups)
	l.recv.groups = nil
	l.filtersSynced.Store(true)
	m.server.spawn(func() { m.peerFilters.RemoveStale(l.bit, l.number) })
	m.recheckReady()
}
