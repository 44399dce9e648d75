package mqtt

import "sync/atomic"

// Losses counts dropped messages by reason.
type Losses struct{ n [dropReasons]int64 }

// ByReason returns the counts under the same names as Stats.Dropped, or nil if there are none.
func (l Losses) ByReason() map[string]int64 {
	if l == (Losses{}) {
		return nil
	}
	named := make(map[string]int64)
	for i, n := range l.n {
		if n > 0 {
			named[DropReason(i).String()] = n
		}
	}
	return named
}

// Total returns the sum over all reasons.
func (l Losses) Total() (sum int64) {
	for _, n := range l.n {
		sum += n
	}
	return sum
}

// losses are the live counters. DropNotConnected does not count as a loss.
type losses [dropReasons]atomic.Int64

// now returns a snapshot; l may be nil.
func (l *losses) now() (now Losses) {
	if l != nil {
		for i := range l {
			now.n[i] = l[i].Load()
		}
	}
	return now
}

// drop counts a rejected PUBLISH from the client of owner; undelivered counts dropped deliveries to owner.
// owner is nil if there is no session.
func (c *counters) drop(reason DropReason, owner *session) {
	c.dropped[reason].Add(1)
	c.attribute(owner, reason, 1)
}

func (c *counters) undelivered(reason DropReason, n int64, owner *session) {
	c.lost[reason].Add(n)
	c.attribute(owner, reason, n)
}

// attribute adds a loss to the counters of its session, or to ownerless.
func (c *counters) attribute(owner *session, reason DropReason, n int64) {
	if reason == DropNotConnected {
		return
	}
	if owner == nil {
		c.ownerless[reason].Add(n)
		return
	}
	l := owner.lost.Load()
	if l == nil {
		owner.lost.CompareAndSwap(nil, new(losses))
		l = owner.lost.Load()
	}
	l[reason].Add(n)
	if now := owner.lost.Load(); now != l { // disown ran in between
		now[reason].Add(l[reason].Swap(0))
	}
}

// losses returns the current losses, none if the session has just ended.
func (s *session) losses() Losses {
	if l := s.lost.Load(); l != &s.server.stats.ownerless {
		return l.now()
	}
	return Losses{}
}

// disown moves an ending session's losses to ownerless, and redirects later ones there.
func (c *counters) disown(s *session) {
	l := s.lost.Swap(&c.ownerless)
	if l == nil || l == &c.ownerless {
		return
	}
	for i := range l {
		c.ownerless[i].Add(l[i].Swap(0))
	}
}
