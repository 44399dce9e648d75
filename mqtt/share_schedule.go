package mqtt

import (
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
)

// redistributor visits the sessions whose messages may have a better place (share_redistribute.go). One goroutine visits
// them in turn, and exits when none is left.
//
// It also ends handovers. A handover is the time in which a group's new messages must not overtake a backlog that is moving.
// With a hash strategy they queue up behind it (formerSubscriber), and an ordered group pauses (consumers_adopt.go).
type redistributor struct {
	server *Server
	wake   chan struct{} // capacity 1; signals new work

	mu      sync.Mutex // a leaf lock
	running bool
	groups  map[*shareGroup]struct{} // groups whose subscribers must be visited
	now     map[*session]struct{}
	later   []*session // to visit after a pause; see session.visitsLater
}

const (
	redistributePause        = 10 * time.Millisecond
	maximumRedistributePause = time.Second
)

// add schedules a visit to a session, now or later.
func (r *redistributor) add(sess *session, later bool) {
	if later && (sess.visitsLater.Load() || sess.visitsLater.Swap(true)) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if later {
		r.later = append(r.later, sess)
	} else {
		r.now = with(r.now, sess)
	}
	r.startLocked(!later)
}

// addGroup schedules visits to the subscribers of a group, after one of them has come or gone.
func (r *redistributor) addGroup(g *shareGroup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g.keepOrder(r.server, r.server.clock.Now())
	r.groups = with(r.groups, g)
	r.startLocked(true)
}

// declare gives a group its queue, and begins the handover of what its subscribers have, even if they leave it first.
func (r *redistributor) declare(g *shareGroup, q *groupQueue) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range g.subscribers.all() {
		g.handoverSince.Store(1)
		m.session.predatesGroup.Store(true)
		r.now = with(r.now, m.session)
	}
	q.share.Store(g)
	g.queue.Store(q)
	r.groups = with(r.groups, g)
	r.startLocked(true)
}

func with[K comparable](set map[K]struct{}, k K) map[K]struct{} {
	if set == nil {
		set = make(map[K]struct{})
	}
	set[k] = struct{}{}
	return set
}

func (r *redistributor) startLocked(now bool) {
	if !r.running {
		r.running = r.server.spawn(r.run)
	}
	if now {
		wakeup.Signal(r.wake)
	}
}

// run is started on demand. It exits when no work is left, or when the server stops.
func (r *redistributor) run() {
	pause := redistributePause
	timer := time.NewTimer(pause)
	defer timer.Stop()
	var handovers []*shareGroup
	for due := false; ; {
		start := r.server.clock.Now()
		sessions, begun, adopts := r.take(due)
		progress := adopts
		handovers = append(slices.DeleteFunc(handovers, func(g *shareGroup) bool { return slices.Contains(begun, g) }), begun...)
		open := begun // the handovers that nothing has delayed, in a round that leaves out none of their sessions
		if due || adopts {
			open = slices.Clone(handovers)
		}
		for sess := range sessions {
			v, again := sess.redistribute(open)
			if progress = progress || v.moved; again {
				r.add(sess, true)
			}
			open = slices.DeleteFunc(open, func(g *shareGroup) bool { _, waits := v.waiting[g]; return waits })
		}
		handovers = slices.DeleteFunc(handovers, func(g *shareGroup) bool {
			return (slices.Contains(open, g) && g.unplaced.Load() == 0 || g.abandonsAdoption()) && r.endHandover(g)
		})
		if len(handovers) == 0 && r.finished() {
			return
		}
		switch took := time.Duration(r.server.clock.Now() - start); {
		case progress:
			pause = redistributePause
			timer.Reset(max(pause, took))
		case due:
			pause = min(2*pause, maximumRedistributePause)
			timer.Reset(pauseAfter(pause, took))
		}
		select {
		case <-r.server.done:
			return
		case <-r.wake:
			due = false
		case <-timer.C:
			due = true
		}
	}
}

// take returns the sessions to visit, and the added groups that have a handover. It includes the postponed sessions if due
// is set, or if one of those groups adopts a backlog, which a former subscriber may have.
func (r *redistributor) take(due bool) (sessions map[*session]struct{}, begun []*shareGroup, adopts bool) {
	r.mu.Lock()
	groups, sessions := r.groups, r.now
	r.groups, r.now = nil, nil
	for g := range groups {
		if g.inHandover() {
			begun = append(begun, g)
		}
	}
	var later []*session
	if adopts = slices.ContainsFunc(begun, (*shareGroup).isPaused); due || adopts {
		later, r.later = r.later, nil
	}
	r.mu.Unlock()
	for _, sess := range later {
		sess.visitsLater.Store(false)
		sessions = with(sessions, sess)
	}
	for g := range groups {
		for _, m := range g.subscribers.all() {
			if m.session.mayHaveShared() || m.isBehind() {
				sessions = with(sessions, m.session)
			}
		}
	}
	return sessions, begun, adopts
}

// endHandover ends a group's handover, unless the group was added again during the round.
func (r *redistributor) endHandover(g *shareGroup) (ended bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, added := r.groups[g]; added {
		return false
	}
	g.handoverSince.Store(0)
	g.queue.Load().resume()
	r.groups = with(r.groups, g) // for the messages that have followed the backlog during the round
	wakeup.Signal(r.wake)
	return true
}

func (r *redistributor) finished() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = len(r.groups)+len(r.now)+len(r.later) > 0
	return !r.running
}

func (g *shareGroup) inHandover() bool { return g.handoverSince.Load() != 0 }

// keepOrder begins a handover if the group's strategy keeps keys together. The caller must then add the group.
func (g *shareGroup) keepOrder(s *Server, at instant) (begun bool) {
	if begun = s.current.Load().SharedStrategy.hashes() && g.queue.Load() == nil; begun {
		g.handoverSince.CompareAndSwap(0, int64(max(1, at)))
	}
	return begun
}

// mayDelayHandover reports whether a handover must know what the session has in the store. s.mu is held.
func (s *session) mayDelayHandover(g *shareGroup) bool {
	subscribed := s.subscriptions.get(g.entry.filter) != nil
	if g.isPaused() {
		return subscribed || s.predatesGroup.Load()
	}
	return subscribed && s.client == nil
}

// mayHaveShared reports whether the session is offline and may have queued messages.
func (s *session) mayHaveShared() bool {
	return s.online.Load() == nil && (s.queueLevel.Load() != levelEmpty || s.backlog != nil && !s.backlog.opened.Load())
}

// isBehind reports whether the subscriber has a queue that its group may take from, even while it is connected.
func (sub *subscription) isBehind() bool {
	return sub.session.queueLevel.Load() != levelEmpty && sub.group.takesFromConnected(sub.session.server)
}

// requestShared asks the session's groups for messages, if it is online.
func (s *session) requestShared() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.online.Load() == nil {
		return
	}
	for _, g := range s.groups() {
		if g.queue.Load().findWorkers(); g.subscribers.len.Load() > 1 || g.inHandover() {
			s.server.redistributor.addGroup(g)
		}
	}
}

// releaseShared offers the messages in memory of a session that has lost its connection. s.mu is held.
func (s *session) releaseShared() {
	if s.queued() == 0 && s.window.used == 0 {
		return
	}
	v, r := s.newVisit(), &s.server.redistributor
	if v.offerLoaded(); len(v.waiting) > 0 {
		r.add(s, true)
	}
	for _, g := range s.groups() {
		if g.subscribers.len.Load() > 1 && g.keepOrder(s.server, v.now) {
			s.later(func() { r.addGroup(g) }) // after the moves
		}
	}
}

// scheduleRedistribution is called after a message was given to the subscriber, and schedules a visit if the message may
// have to move. reassignCommitted does that for the stored messages of an offline one.
func (sub *subscription) scheduleRedistribution(qos byte, topic string) {
	switch s := sub.session; {
	case qos == 0:
	case s.online.Load() != nil:
		if sub.isBehind() {
			s.server.redistributor.add(s, true)
		}
	case s.backlog == nil:
		if ready := sub.group.ready(s, false, topic); ready != noneReady {
			s.server.redistributor.add(s, ready == readyLater)
		}
	}
}
