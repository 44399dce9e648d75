package mqtt

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// redistributor moves the queued messages of offline subscribers of shared subscriptions to connected ones.
// It runs when a subscriber goes offline, when another connects or subscribes, and when busy subscribers have
// caught up. It also visits connected subscribers that have fallen behind (share_rebalance.go). For a consumer
// group, the messages move to its queue (consumers_adopt.go). One goroutine visits the sessions in turn, and
// exits when none is left.
type redistributor struct {
	server *Server
	wake   chan struct{} // capacity 1; signals new work

	mu      sync.Mutex
	running bool
	groups  map[*shareGroup]struct{} // groups in which a subscriber has connected
	now     map[*session]struct{}
	later   map[*session]struct{} // to retry when subscribers are less busy; kept separately, as there may be very many
}

const (
	redistributePause        = 10 * time.Millisecond
	maximumRedistributePause = time.Second
)

// add schedules the messages of an offline session for redistribution, now or later. It may be
// called under the session's lock.
func (r *redistributor) add(sess *session, later bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if later {
		r.later = with(r.later, sess)
	} else {
		r.now = with(r.now, sess)
	}
	r.startLocked(!later)
}

// addGroups schedules all offline subscribers of the groups for redistribution.
func (r *redistributor) addGroups(groups []*shareGroup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range groups {
		r.groups = with(r.groups, g)
	}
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
		signal(r.wake)
	}
}

// run is started on demand. It exits when no work is left, or when the server stops.
func (r *redistributor) run() {
	pause := redistributePause
	timer := time.NewTimer(pause)
	defer timer.Stop()
	var draining map[*shareGroup]struct{}
	var stalled map[*session]struct{} // those that had messages left at their last visit
	for due := false; ; {
		start, moved := r.server.clock.Now(), false
		sessions, groups := r.take(due)
		for _, sess := range sessions {
			some, more := sess.redistribute()
			moved = moved || some
			if delete(stalled, sess); more {
				stalled = with(stalled, sess)
				r.add(sess, true)
			}
		}
		for g := range groups {
			draining = with(draining, g)
		}
		maps.DeleteFunc(draining, func(g *shareGroup, _ struct{}) bool {
			some, adopted := g.adopt(r)
			moved = moved || some
			return g.endDrain(r, stalled) && adopted
		})
		if r.finished() {
			return
		}
		switch took := time.Duration(r.server.clock.Now() - start); {
		case moved:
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

// take returns the sessions to visit, including the postponed ones if due is set, and the groups that were added.
func (r *redistributor) take(due bool) ([]*session, map[*shareGroup]struct{}) {
	r.mu.Lock()
	groups, sessions := r.groups, r.now
	r.groups, r.now = nil, nil
	if due {
		for sess := range r.later {
			sessions = with(sessions, sess)
		}
		r.later = nil
	}
	r.mu.Unlock()
	for g := range groups {
		for _, m := range g.subscribers.all() {
			if m.session.mayHaveShared() || m.session.queueLevel.Load() != levelEmpty && g.rebalances(r.server) {
				sessions = with(sessions, m.session)
			}
		}
	}
	return slices.Collect(maps.Keys(sessions)), groups
}

func (r *redistributor) finished() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = len(r.groups)+len(r.now)+len(r.later) > 0
	return !r.running
}

// mayHaveShared reports whether the session is offline and may have queued messages.
func (s *session) mayHaveShared() bool {
	return s.online.Load() == nil && (s.queueLevel.Load() != levelEmpty || s.backlog != nil && !s.backlog.opened.Load())
}

// requestShared asks the redistributor for the messages of offline subscribers in the session's shared
// subscriptions, if the session is online.
func (s *session) requestShared() {
	s.mu.Lock()
	var groups []*shareGroup
	if s.online.Load() != nil {
		s.subscriptions.all(func(sub *subscription) {
			sub.group.declaredQueue().findWorkers()
			if sub.group != nil && len(sub.group.subscribers.slots()) > 1 {
				sub.group.beginDrain(s.server, s.server.clock.Now())
				groups = append(groups, sub.group)
			}
		})
	}
	s.mu.Unlock()
	if len(groups) > 0 {
		s.server.redistributor.addGroups(groups)
	}
}

// scheduleRedistribution is called after a message was given to the subscriber. If it was queued in memory
// for an offline session although others are connected, the session is scheduled for redistribution.
// reassignCommitted handles stored messages.
func (sub *subscription) scheduleRedistribution(qos byte, topic string) {
	sess := sub.session
	online := sess.online.Load() != nil
	if qos > 0 && online {
		sub.scheduleRebalance()
	}
	if qos == 0 || sess.backlog != nil || online {
		return
	}
	if ready := sub.group.ready(sess, false, topic); ready != noneReady {
		sess.server.redistributor.add(sess, ready == readyLater)
	}
}

// redistribute moves an offline session's messages to connected subscribers of its shared subscriptions,
// until those are busy. more reports whether messages remain for them.
func (s *session) redistribute() (moved, more bool) {
	s.mu.Lock()
	if s.client != nil || s.ended {
		s.unlock()
		return s.rebalance()
	}
	s.watchedForRebalance.Store(false)
	if s.backlog != nil && (s.server.options.Store.Err() != nil || s.openQueueLocked() != nil) {
		s.unlock()
		return false, s.server.options.Store.Err() != nil
	}
	cache := make(readinessCache)
	moved, more = s.redistributeLoaded(cache)
	b := s.backlog
	if b == nil || b.shared == 0 || b.spilled == 0 {
		s.unlock()
		return moved, more
	}
	from, to, generation := b.from, b.stable, b.generation
	s.unlock()
	complete := s.eachSpilled(from, to, func(d delivery) bool {
		if d.group == nil || s.backlog.sentEarlier(&d) {
			return true
		}
		switch cache.ready(s, &d) {
		case noneReady:
			return true
		case readyLater:
			more = true
			return !moved // later messages may be for other groups; scan for those only if nothing moved
		case readyNow:
		}
		s.mu.Lock()
		offline, outdated := s.client == nil && !s.ended, generation != b.generation
		if offline && !outdated && d.seq >= b.from {
			s.unspill(&d)
			s.reassign(d)
			moved = true
		}
		s.unlock()
		more = more || offline && outdated // the backlog changed, so it must be read again
		return offline && !outdated
	})
	return moved, more || !complete && s.server.options.Store.Err() != nil
}

// readinessCache remembers, during one pass, the groups in which no subscriber is ready for any topic.
type readinessCache map[readinessKey]readiness

type readinessKey struct {
	group   *shareGroup
	durable bool
}

// ready reports whether connected subscribers can take a delivery of s.
func (r readinessCache) ready(s *session, d *delivery) readiness {
	if d.msg.expired(s.server.clock.Now()) {
		return noneReady // its current session drops it
	}
	o := readinessKey{d.group, s.backlog.needsDurable(d)}
	if known, is := r[o]; is {
		return known
	}
	ready := o.group.ready(s, o.durable, d.msg.Topic)
	if ready == readyLater && !o.group.isChecked() || ready == noneReady && !o.group.hasOnlineSubscriber(s) {
		r[o] = ready
	}
	return ready
}

// redistributeLoaded redistributes an offline session's messages in memory. more reports whether some remain. s.mu is held.
func (s *session) redistributeLoaded(cache readinessCache) (moved, more bool) {
	given := 0
	moved = s.moveLoaded(nil, func(d *delivery) bool {
		if given >= maximumLoaded && d.group.queue.Load() == nil {
			more = true
			return false
		}
		switch cache.ready(s, d) {
		case readyNow:
			given++
			return true
		case readyLater:
			more = true
		case noneReady:
		}
		return false
	})
	return moved, more
}
