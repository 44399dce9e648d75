package dispatch

import (
	"cmp"
	"slices"
)

// lane holds the unfinished messages of one key. Without an order, each message has its own.
type lane struct {
	key         string
	first, last *Message // those that wait, oldest first
	holder      *Worker  // who has the others; nil if there are none
	inflight    int32
	keyed       bool // it is in Scheduler.lanes
	listed      bool // it is in waitingLanes, blamedLanes or deniedLanes
}

// isFree reports whether any worker may get the lane's next message.
func (l *lane) isFree() bool { return l.first != nil && l.holder == nil }

func (l *lane) waiting() (n int) {
	for m := l.first; m != nil; m = m.next {
		n++
	}
	return n
}

func compareAge(a, b *lane) int { return cmp.Compare(a.first.number, b.first.number) }

// Admit adds a message from the queue to the lane of its key. If keyed is false, the message has no order.
func (s *Scheduler) Admit(m *Message, key string, keyed bool) {
	s.countAdmitted(m)
	l := &m.ownLane
	if keyed {
		if existing := s.lanes[key]; existing != nil {
			l = existing
		} else {
			l.key, l.keyed, s.lanes[key] = key, true, l
		}
	}
	m.lane = l
	if l.last == nil {
		l.first = m
	} else {
		l.last.next = m
	}
	l.last = m
	s.list(l)
}

// AdmitDead accepts a message from the queue that is already known to be a dead letter.
func (s *Scheduler) AdmitDead(m *Message, why Cause) {
	s.countAdmitted(m)
	s.deadLetter(m, why)
}

func (s *Scheduler) countAdmitted(m *Message) {
	s.countWaiting(1, m)
	s.admitted++
	m.number = s.admitted
}

// putBack returns messages to the front of their lanes, and the lanes to their places among the waiting ones.
func (s *Scheduler) putBack(returned []*Message) {
	slices.SortFunc(returned, func(a, b *Message) int { return cmp.Compare(b.number, a.number) })
	for _, m := range returned {
		l := m.lane
		at := &l.first
		for *at != nil && (*at).number < m.number { // withheld messages come back one at a time
			at = &(*at).next
		}
		m.next, *at = *at, m
		if m.next == nil {
			l.last = m
		}
		s.countWaiting(1, m)
		s.list(l)
	}
	s.needsReview = true
}

func (s *Scheduler) countWaiting(n int, m *Message) {
	s.waitingBytes += int64(n) * m.Size
}

func (s *Scheduler) list(l *lane) {
	if !l.listed {
		l.listed = true
		s.waitingLanes = append(s.waitingLanes, l)
	}
}

func (s *Scheduler) dropIfEmpty(l *lane) {
	if l.keyed && l.first == nil && l.holder == nil {
		delete(s.lanes, l.key)
	}
}

// pop removes the first waiting message of a lane.
func (s *Scheduler) pop(l *lane) *Message {
	m := l.first
	l.first, m.next = m.next, nil
	if l.first == nil {
		l.last = nil
	}
	s.countWaiting(-1, m)
	return m
}

func (s *Scheduler) dropFirst(l *lane, outcome Outcome) {
	s.finished = append(s.finished, Result{Message: s.pop(l), Outcome: outcome})
}

// deadLetter passes a waiting message to Queue.DeadLetter. The message keeps counting as waiting, so a group whose dead
// letters cannot be stored eventually stops sending.
func (s *Scheduler) deadLetter(m *Message, why Cause) {
	s.forgetFailures(m)
	s.unstoredLetters++
	s.queue.DeadLetter(m, why)
}

// deadLetterFirst dead-letters the first message of a lane.
func (s *Scheduler) deadLetterFirst(l *lane, why Cause) {
	m := s.pop(l)
	s.countWaiting(1, m)
	s.deadLetter(m, why)
}

// reviewWaiting gathers all lanes in waitingLanes, and removes expired and poison messages.
func (s *Scheduler) reviewWaiting(r Review) {
	s.waitingLanes = append(append(s.waitingLanes, s.blamedLanes...), s.deniedLanes...)
	s.blamedLanes, s.deniedLanes = nil, nil
	s.denied = 0
	for _, l := range s.waitingLanes {
		for l.first != nil && r.Deleted {
			s.dropFirst(l, Deleted)
		}
		for l.first != nil && !r.Suspended && s.queue.Expired(l.first) {
			s.dropFirst(l, Expired)
		}
	}
	s.reviewFailing(r.Skip)
}

func (s *Scheduler) sortWaiting() {
	s.waitingLanes = slices.DeleteFunc(s.waitingLanes, s.unlistIfServed)
	s.separateBlamed()
	slices.SortFunc(s.waitingLanes, compareAge)
}

func (s *Scheduler) unlistIfServed(l *lane) bool {
	l.listed = l.first != nil
	if !l.listed {
		s.dropIfEmpty(l)
	}
	return !l.listed
}
