package mqtt

import (
	"math"
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// A peer takes part in a shared subscription as one subscription of its session, weighted by the number of
// its connected subscribers. Messages therefore move between members in the same way as between clients.

// joinGroup adds the peer's shared subscription, or updates its weight. A new subscription is stored, so that
// it is known after a restart.
func (l *link) joinGroup(sub *subscription) {
	s, sess := l.members.server, l.session
	if sess.subscriptionTo(sub.filter) == nil {
		s.subscribe(sess, sub, nil)
	} else {
		sess.mu.Lock()
		s.addSubscription(sess, sub, false)
		sess.unlock()
	}
	if l.lease.Load() == nil {
		l.recv.groups = with(l.recv.groups, sub.filter)
	}
	if sub.weight() > 0 && sub.group != nil {
		s.redistributor.addGroup(sub.group)
	}
}

// leaveGroups removes the subscriptions of a peer's session, except for the given ones.
func (s peerSession) leaveGroups(except map[string]struct{}) {
	var filters []string
	s.mu.Lock()
	s.subscriptions.all(func(sub *subscription) {
		if _, stays := except[sub.filter]; !stays {
			filters = append(filters, sub.filter)
		}
	})
	s.unlock()
	for _, filter := range filters {
		s.server.unsubscribe(s.session, filter, nil)
	}
}

// weight returns the number of connected clients that a peer's subscription represents.
func (sub *subscription) weight() uint64 { return uint64(sub.id) - 1 }

// isConnected reports whether the subscription can deliver to a connected client now.
func (sub *subscription) isConnected() bool {
	return sub.session.online.Load() != nil && (sub.session.peer == nil || sub.weight() > 0)
}

// idsFor returns the Subscription Identifiers to send with a message to a subscriber of a shared
// subscription. For a peer, they are its metadata.
func (sub *subscription) idsFor(origin string) []uint32 {
	if sub.session.peer == nil {
		return sub.ids()
	}
	var publisher uint64
	if sub.session.server.current.Load().SharedStrategy == HashClient {
		publisher = linkproto.Hash(origin)
	}
	return linkproto.NewMetadata(linkproto.OnlyGroup, publisher).With(sub.group.id)
}

// hasLocalSubscriber reports whether a client of this member has the shared subscription.
func (g *shareGroup) hasLocalSubscriber() bool { return g.subscribers.len.Load() > g.peers.Load() }

// placement caches which subscribers of a shared subscription are connected locally and which are on peers.
// It is valid until the connection epoch or the group's version changes.
type placement struct {
	epoch, changes uint64
	local          []atomic.Pointer[subscription] // connected clients
	remote         []*subscription                // the peers' subscriptions
}

func (g *shareGroup) currentPlacement(x *shares) *placement {
	epoch, changes := x.connectionEpoch.Load(), g.subscribers.changes.Load()
	if sp := g.placement.Load(); sp != nil && sp.epoch == epoch && sp.changes == changes {
		return sp
	}
	all := g.subscribers.all()
	sp := &placement{epoch: epoch, changes: changes, local: make([]atomic.Pointer[subscription], 0, len(all))}
	for _, m := range all {
		if n := len(sp.local); m.session.peer != nil {
			sp.remote = append(sp.remote, m)
		} else if m.isConnected() {
			sp.local = sp.local[:n+1]
			sp.local[n].Store(m)
		}
	}
	g.placement.Store(sp)
	return sp
}

// chooseAnywhere picks the subscriber of a shared subscription that peers take part in. Connected clients
// have equal chances wherever they are. Local subscribers are preferred for a message that came from a peer,
// for a message that must be queued, and with the Sticky strategy.
func (g *shareGroup) chooseAnywhere(c *choice, able func(*subscription) bool) *subscription {
	sp, strategy := g.currentPlacement(&c.server.shares), c.server.current.Load().SharedStrategy
	rotates, turn := c.connected && (strategy == RoundRobin || strategy == Random), c.start
	var m *subscription
	switch {
	case !c.connected || c.arrived || strategy == Sticky:
	case rotates:
		m, turn = sp.weightedRoundRobin(turn, able)
	case strategy == HashTopic:
		m = sp.rendezvous(c.server.members.name, c.topic, able)
	default:
		m = sp.rendezvous(c.server.members.name, c.origin, able)
	}
	if m == nil && rotates {
		m = roundRobin(sp.local, turn, len(sp.local), able)
	}
	if m == nil {
		m = g.chooseLocal(c, func(m *subscription) bool { return m.session.peer == nil && able(m) })
	}
	for i := 0; m == nil && i < len(sp.remote); i++ {
		if other := sp.remote[(c.start+uint64(i))%uint64(len(sp.remote))]; able(other) {
			m = other
		}
	}
	return m
}

// weightedRoundRobin returns the peer that is next in the rotation. If a local client is next, it returns nil
// and that client's index.
func (sp *placement) weightedRoundRobin(start uint64, able func(*subscription) bool) (peer *subscription, localIndex uint64) {
	var room [MaximumMembers]*subscription
	ready, total := room[:0], uint64(len(sp.local))
	for _, m := range sp.remote {
		if able(m) {
			ready, total = append(ready, m), total+m.weight()
		}
	}
	turn := start % max(total, 1)
	for _, m := range ready {
		if turn < m.weight() {
			return m, 0
		}
		turn -= m.weight()
	}
	return nil, turn
}

// rendezvous picks the member for a key by weighted rendezvous hashing, and returns nil for this member. All
// members compute the same result.
func (sp *placement) rendezvous(self, key string, able func(*subscription) bool) (best *subscription) {
	h := linkproto.Hash(key)
	score := func(name string, weight uint64) float64 {
		return float64(weight) / -math.Log((float64(linkproto.Mix(h^linkproto.Hash(name))>>12)+0.5)/(1<<52))
	}
	top := score(self, uint64(len(sp.local)))
	for _, m := range sp.remote {
		if s := score(m.session.peer.name, m.weight()); s > top && able(m) {
			best, top = m, s
		}
	}
	return best
}
