package dispatch

import (
	"hash/maphash"
	"slices"
)

// canSend reports whether some worker may have room for a message of waitingLanes or blamedLanes.
func (s *Scheduler) canSend(list *[]*lane) bool {
	if list == &s.blamedLanes {
		return s.budget > 0 && slices.ContainsFunc(s.workers, (*Worker).mayRetry)
	}
	return s.budget > 0 && slices.ContainsFunc(s.workers, (*Worker).isAvailable)
}

// serveLanes sends the messages of waitingLanes or blamedLanes, starting at an index, while workers have room.
func (s *Scheduler) serveLanes(list *[]*lane, from int) {
	lanes := (*list)[from:]
	if len(lanes) == 0 {
		return
	}
	visited := 0
	defer func() { // also if a delivery check panics
		kept := slices.DeleteFunc(lanes[:visited], func(l *lane) bool { return l == nil || s.unlistIfServed(l) })
		*list = slices.Delete(*list, from+len(kept), from+visited)
	}()
	for ; visited < len(lanes) && s.canSend(list); visited++ {
		l := lanes[visited]
		if next := s.serve(l, list); next != list {
			lanes[visited] = nil
			s.moveLane(l, next)
		}
	}
}

func (s *Scheduler) moveLane(l *lane, to *[]*lane) {
	*to = append(*to, l)
	if to != &s.deniedLanes {
		s.needsPass = true // this pass may have served that list already
		return
	}
	s.denied += l.waiting()
}

// listFor returns the list for a lane that begins with a message.
func (s *Scheduler) listFor(m *Message) *[]*lane {
	if m.level > 0 {
		return &s.blamedLanes
	}
	return &s.waitingLanes
}

// serve sends a lane's messages while a worker has room. It returns the list in which the lane belongs afterward.
func (s *Scheduler) serve(l *lane, list *[]*lane) *[]*lane {
	for l.first != nil && s.budget > 0 {
		m := l.first
		matches, isCurrent := s.queue.Matches(m)
		if !isCurrent { // a review follows a change of the filter
			break
		}
		if s.queue.Expired(m) {
			s.dropFirst(l, Expired)
			continue
		}
		if !matches {
			s.deadLetterFirst(l, CauseFilterChanged)
			continue
		}
		s.updateLevel(m)
		if next := s.listFor(m); next != list {
			return next
		}
		if w := s.choose(l); w != nil {
			s.offer(l, w)
			continue
		}
		if l.holder != nil {
			return list
		}
		switch allowed, fits := s.anyAccepts(m); {
		case fits:
			return list
		case !allowed:
			return &s.deniedLanes
		}
		s.deadLetterFirst(l, CauseTooLarge)
	}
	return list
}

// anyAccepts reports whether some worker is allowed to receive a message, and whether it also fits one of those.
func (s *Scheduler) anyAccepts(m *Message) (allowed, fits bool) {
	for _, w := range s.workers {
		isAllowed, isSmallEnough := w.Connection.Accepts(m)
		if isAllowed && isSmallEnough {
			return true, true
		}
		allowed = allowed || isAllowed
	}
	return allowed, false
}

// choose returns the worker for a lane's next message, or nil if it must wait. That is the available worker with the
// fewest lanes. A lane that has a holder stays there, but gets nothing more while another worker has far fewer lanes, so
// that it becomes free to move.
func (s *Scheduler) choose(l *lane) *Worker {
	m, holder := l.first, l.holder
	if holder != nil && (!holder.isAvailableFor(m) || !holder.accepts(m)) {
		return nil
	}
	if home := s.homeOf(l); home != nil {
		if !home.isAvailableFor(m) || home.startsAt != 0 || (holder != nil && holder != home) {
			return nil
		}
		return home
	}
	var best *Worker
	s.turn++
	for i := range s.workers {
		w := s.workers[uint(s.turn+i)%uint(len(s.workers))]
		if w.isAvailableFor(m) && (best == nil || w.lanes < best.lanes) && w.accepts(m) {
			best = w
			if w.lanes == 0 {
				break
			}
		}
	}
	switch {
	case best == nil:
	case holder != nil && best.lanes+1 < holder.lanes:
		return nil
	case holder != nil:
		return holder
	}
	return best
}

// homeOf returns the only worker that may get a lane's next message, or nil if any may. No acknowledgment shows when a
// QoS 0 message has arrived, so it goes to the worker that its key hashes to. So do the key's other messages, until that
// worker has acknowledged a later one.
func (s *Scheduler) homeOf(l *lane) (home *Worker) {
	m := l.first
	if !l.keyed || (s.queue.QoS(m) > 0 && !slices.ContainsFunc(s.workers, (*Worker).keepsKeys)) {
		return nil
	}
	var top uint64
	for _, w := range s.workers {
		h := maphash.Comparable(s.seed, [2]string{l.key, w.ID})
		if (home == nil || h > top) && w.accepts(m) {
			home, top = w, h
		}
	}
	if home == nil || (s.queue.QoS(m) > 0 && !home.keepsKeys()) {
		return nil
	}
	return home
}

// keepsKeys reports whether QoS 0 messages of the keys that hash to the worker may not have arrived yet.
func (w *Worker) keepsKeys() bool { return w.unconfirmed || w.startsAt != 0 }

// offer gives a lane's next message to a worker, or else marks that worker as having no room.
func (s *Scheduler) offer(l *lane, w *Worker) {
	m := l.first
	if m.level == strikeLevel && w.mustTakeOverdue() {
		w.tookOverdue, w.catchUp = true, s.countUnblamed()
		return
	}
	if m.level > 0 && !w.fitsBatch(m) {
		w.draining = true
		return
	}
	qos, sent := w.Connection.Send(m)
	if !sent {
		return
	}
	s.budget--
	w.advanceCatchUp(1)
	s.pop(l)
	switch qos {
	case 0:
		s.finished = append(s.finished, Result{Message: m, Outcome: SentOnce})
		w.unconfirmed, w.confirmedBy = true, nil
	case 1:
		s.beginLoan(m, w)
	default:
		s.forgetFailures(m)
		w.Connection.Move(m)
	}
}

func (s *Scheduler) beginLoan(m *Message, w *Worker) {
	l := m.lane
	l.inflight++
	if l.holder == nil {
		l.holder = w
		w.lanes++
	}
	w.recordLoan(m)
	w.countLoan(m, 1)
	if w.unconfirmed && w.confirmedBy == nil {
		w.confirmedBy = m
	}
}

func (s *Scheduler) endLoan(m *Message, w *Worker) {
	l := m.lane
	l.inflight--
	if l.inflight == 0 {
		l.holder = nil
		w.lanes--
	}
	w.countLoan(m, -1)
}
