package mqtt

import "sync/atomic"

// Losses are numbers of messages that did not arrive, by reason.
type Losses struct{ n [dropReasons]int64 }

// ByReason names the reasons as Stats.Dropped does. It is nil if there are none.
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

// Total is their sum.
func (l Losses) Total() (sum int64) {
	for _, n := range l.n {
		sum += n
	}
	return sum
}

// losses are the live counters. DropNotConnected does not count as a loss.
type losses [dropReasons]atomic.Int64

// now may be called for nil: nothing was lost.
func (l *losses) now() (now Losses) {
	if l != nil {
		for i := range l {
			now.n[i] = l[i].Load()
		}
	}
	return now
}

// drop counts a PUBLISH that was refused, of a client with the session owner, and
// undelivered counts deliveries to owner. A nil owner stands for everybody who has no
// session (any more).
func (c *counters) drop(reason DropReason, owner *session) {
	c.dropped[reason].Add(1)
	c.attribute(owner, reason, 1)
}

func (c *counters) undelivered(reason DropReason, n int64, owner *session) {
	c.lost[reason].Add(n)
	c.attribute(owner, reason, n)
}

// attribute gives every loss an owner.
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

// disown keeps what a session has lost when it ends, and whatever is still counted for it.
func (c *counters) disown(s *session) {
	l := s.lost.Swap(&c.ownerless)
	if l == nil || l == &c.ownerless {
		return
	}
	for i := range l {
		c.ownerless[i].Add(l[i].Swap(0))
	}
}
