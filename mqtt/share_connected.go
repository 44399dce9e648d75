package mqtt

import "sync/atomic"

// fewSubscribers is the group size up to which scanning all subscribers is cheaper than the cache.
const fewSubscribers = 8

// connectedSubscribers caches which subscribers of a shared subscription are connected. It is valid until the
// connection epoch or the table's change count changes.
type connectedSubscribers struct {
	connectionEpoch, changes uint64
	slots                    []atomic.Pointer[subscription]
}

// connected returns the slots of all connected subscribers, and possibly some offline ones. Thousands of
// offline subscribers thus add no cost per message.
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

// setOnline sets the connection that receives the session's messages, or nil. s.mu is held.
func (s *session) setOnline(c *Client) {
	old := s.online.Swap(c)
	if old != c {
		s.resetWindowLimit()
		s.recallLoans()
		s.cursors.releaseReplaced()
		s.server.shares.connectionEpoch.Add(1)
	}
}
