package mqtt

import (
	"maps"
	"sync/atomic"
)

// Losses counts dropped messages by reason.
type Losses struct {
	n        [dropReasons]int64
	withheld int64
}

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

// Withheld returns how many of the "not_authorized" messages were deliveries that the ACL does not allow the
// subscriber to receive. The others were rejected PUBLISH packets.
func (l Losses) Withheld() int64 { return l.withheld }

// Withheld returns the deliveries that the ACL did not allow their subscribers to receive. They are part of
// MessagesDropped, but are the intended effect of a rule.
func (st *Stats) Withheld() int64 { return st.Deliveries.Dropped[DropNotAuthorized.String()] }

// Lost returns Dropped without the withheld deliveries and without "not_connected". Its "not_authorized"
// therefore counts only rejected PUBLISH packets.
func (st *Stats) Lost() map[string]int64 {
	lost := map[string]int64{}
	maps.Copy(lost, st.Dropped)
	delete(lost, DropNotConnected.String())
	lost[DropNotAuthorized.String()] -= st.Withheld()
	return lost
}

// dropWithheld is the index under which a session counts withheld deliveries, instead of DropNotAuthorized.
const dropWithheld DropReason = dropReasons

// losses are the live counters. DropNotConnected does not count as a loss.
type losses [dropReasons + 1]atomic.Int64

// now returns a snapshot; l may be nil.
func (l *losses) now() (now Losses) {
	if l != nil {
		for i := range now.n {
			now.n[i] = l[i].Load()
		}
		now.withheld = l[dropWithheld].Load()
		now.n[DropNotAuthorized] += now.withheld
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
	if reason == DropNotAuthorized {
		reason = dropWithheld
	}
	c.attribute(owner, reason, n)
}

// attribute adds a loss to the counters of its session, or to ownerless.
func (c *counters) attribute(owner *session, reason DropReason, n int64) {
	if reason == DropNotConnected {
		return
	}
	if reason != dropWithheld {
		c.reports.addDropped(owner, reason, n)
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
