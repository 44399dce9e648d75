package mqtt

import "sync/atomic"

// fewSubscribers is the size up to which members are checked one by one for a connection.
const fewSubscribers = 8

// connectedSubscribers are the members of a shared subscription that were connected when comings and
// changes had these values. While those are unchanged, nobody else is connected.
type connectedSubscribers struct {
	connectionEpoch, changes uint64
	slots                    []atomic.Pointer[subscription]
}

// connected returns the places of all members that are connected, and maybe of some that are
// not. Thousands that are offline cost a message nothing.
func (g *shareGroup) connected(sh *shares) []atomic.Pointer[subscription] {
	epoch, changes := sh.connectionEpoch.Load(), g.subscribers.changes.Load()
	slots := g.subscribers.slots()
	if len(slots) <= fewSubscribers {
		return slots
	}
	if p := g.connectedCache.Load(); p != nil && p.connectionEpoch == epoch && p.changes == changes {
		return p.slots
	}
	var list []*subscription
	for i := range slots {
		if m := slots[i].Load(); m != nil && m.session.online.Load() != nil {
			list = append(list, m)
		}
	}
	p := &connectedSubscribers{epoch, changes, make([]atomic.Pointer[subscription], len(list))}
	for i, m := range list {
		p.slots[i].Store(m)
	}
	g.connectedCache.Store(p)
	return p.slots
}

// setOnline says who gets the session's messages now, nil if nobody. s.mu is held.
func (s *session) setOnline(c *Client) {
	old := s.online.Swap(c)
	if old != c {
		s.server.shares.connectionEpoch.Add(1)
	}
	switch m := s.server.members; {
	case m == nil:
	case old == nil && c != nil:
		m.countConnected(s, 1)
	case old != nil && c == nil:
		m.countConnected(s, -1)
	}
}
