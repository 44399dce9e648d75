package mqtt

import (
	"math"
	"slices"
	"time"
)

// A message that has not been sent belongs to its group, in whichever session it is queued. So does a QoS 1 message that an
// offline subscriber has not acknowledged. It moves as soon as there is a better place for it:
//
//	the group is  the session is  the message goes to
//	declared      in any state    the group's queue, and from there to a worker that has room
//	undeclared    offline         a connected subscriber that is not busy, chosen by the strategy
//	undeclared    connected       an idle subscriber once it has waited, unless the strategy keeps messages together
//
// visit.decide is that rule, and session.redistribute applies it to a session's messages, oldest first.

// rebalanceAfter is how long a message may wait for a connected subscriber that is not busy, while another one is idle.
const rebalanceAfter = time.Second

// visit is one pass over a session's messages. Its methods are called with session.mu held.
type visit struct {
	session *session
	now     instant
	idle    map[*shareGroup][]*subscription // the idle subscribers of each group that may take from the connected session
	refused map[readinessKey]readiness      // the groups in which no subscriber is ready for any topic
	// quota is how much more may move from memory. Those moves run after the pass, so it cannot see their receivers get busy.
	quota queueLimits

	moved   bool
	waiting map[*shareGroup]struct{} // the groups whose messages can move only later
}

type readinessKey struct {
	group   *shareGroup
	durable bool
}

func (s *session) newVisit() *visit {
	return &visit{session: s, now: s.server.clock.Now(), quota: queueLimits{messages: maximumLoaded, bytes: math.MaxInt64}}
}

// decide reports whether a delivery has a better place, and that subscriber unless the group picks one.
func (v *visit) decide(d *delivery) (to *session, ready readiness) {
	s, g := v.session, d.group
	if g == nil || s.backlog.sentEarlier(d) || d.msg.expired(v.now) { // [MQTT-4.8.2-4]
		return nil, noneReady
	}
	switch q := g.queue.Load(); {
	case q != nil:
		if s.client != nil && (d.qos == 0 || d.qos == 2 && !q.isOrdered() && s.queued() <= maximumMoved) { // the group has assigned it
			return nil, noneReady
		}
		if _, follows := v.waiting[g]; follows {
			return nil, readyLater
		}
		return nil, v.groupReady(d)
	case s.ended: // session.end passes it on
		return nil, noneReady
	case s.client == nil:
		return nil, v.groupReady(d)
	}
	idle, takes := v.idle[g]
	if !takes {
		return nil, noneReady
	}
	at := d.arrivalTime() // unknown for one that was read from the store
	if at == 0 || time.Duration(v.now-at) >= rebalanceAfter || s.queueLevel.Load() >= levelBusy {
		for _, m := range idle {
			if m.fitsPacketSize(d.msg.size()) && m.delivers(d.msg.Topic) {
				return m.session, readyNow
			}
		}
	}
	return nil, readyLater
}

// groupReady calls shareGroup.ready, unless the answer is already known.
func (v *visit) groupReady(d *delivery) readiness {
	s, g := v.session, d.group
	key := readinessKey{g, s.backlog.needsDurable(d)}
	if ready, known := v.refused[key]; known {
		return ready
	}
	ready := g.ready(s, key.durable, d.msg.Topic)
	if ready == readyLater && !g.isChecked() || ready == noneReady && !g.hasOnlineSubscriber(s) {
		if v.refused == nil {
			v.refused = make(map[readinessKey]readiness)
		}
		v.refused[key] = ready
	}
	return ready
}

// offer starts moving a delivery if it has a better place, and can leave the session now. The caller then removes it.
func (v *visit) offer(d *delivery, canLeave bool) (moves bool) {
	to, ready := v.decide(d)
	if ready == noneReady {
		return false
	}
	exhausted := (v.quota.messages <= 0 || v.quota.bytes < 0) && d.group.queue.Load() == nil
	if ready == readyLater || !canLeave || exhausted {
		v.waiting = with(v.waiting, d.group)
		return false
	}
	v.moved = true
	v.session.startMove(&move{delivery: *d, to: to})
	return true
}

// offerLoaded offers the messages in memory. A connected session gives up half of them at most. A failed move cannot return
// to it, so it moves one batch at a time, and none while the store has problems.
func (v *visit) offerLoaded() {
	s, b, canLeave := v.session, v.session.backlog, true
	if s.client != nil {
		repair, busy := &s.server.repair, s.server.current.Load().busyThreshold
		canLeave = (b == nil || len(b.moving) == 0) && repair.isClean() && !repair.wasFull.Load()
		v.quota = queueLimits{messages: (min(s.queued(), busy.messages) + 1) / 2, bytes: busy.bytes / 2}
	}
	moves := func(d *delivery) bool {
		if !v.offer(d, canLeave && !b.commitPending(d)) {
			return false
		}
		v.quota.messages--
		v.quota.bytes -= d.msg.size()
		return true
	}
	for _, d := range s.window.ordered() {
		switch {
		case s.client != nil && s.delaysAdoption(d):
			v.waiting = with(v.waiting, d.group)
		case s.client == nil && d.qos == 1 && moves(d):
			s.countInflight(-1, d.msg)
			s.window.remove(d)
		}
	}
	dequeued := func(d delivery) { s.countQueued(-1, d) }
	if s.queue.dropWhere(moves, dequeued); b != nil {
		b.loaded.dropWhere(moves, dequeued)
	}
}

// redistribute offers all messages of the session. open lists groups whose handover could end, and the result shows which of
// them must wait for the session. again reports whether it needs another visit.
//
// Spilled messages leave only an offline session, since any other is reading them itself.
func (s *session) redistribute(open []*shareGroup) (v *visit, again bool) {
	v = s.newVisit()
	v.idle = s.findIdle()
	defer s.sendWaiting() // what was behind the moved messages, or has waited for an adoption
	s.mu.Lock()
	defer s.unlock()
	b, store := s.backlog, s.server.options.Store
	open = slices.DeleteFunc(slices.Clone(open), func(g *shareGroup) bool { return !s.mayDelayHandover(g) })
	failed := b != nil && (store.Err() != nil || s.openQueueLocked() != nil)
	if !failed {
		v.offerLoaded()
	}
	if !failed && b != nil && b.spilled > 0 && s.mayHaveSpilledShared() {
		if len(v.idle) > 0 && s.client != nil && b.needsRefill() && !s.server.memory.mustSpill() {
			s.startRefill() // the session does not while it has messages to resend
		}
		again = len(v.idle) > 0 || len(b.ahead) > 0 // some cannot be offered yet
		failed = !v.offerSpilled(open)
	}
	if failed && store.Err() != nil && (s.queued() > 0 || s.mayHaveShared()) {
		for _, g := range open {
			v.waiting = with(v.waiting, g)
		}
		return v, true
	}
	return v, again || len(v.waiting) > 0
}

// offerSpilled offers the messages that are only in the store, and reports whether it could read them. It releases
// session.mu meanwhile.
func (v *visit) offerSpilled(open []*shareGroup) (complete bool) {
	s, b := v.session, v.session.backlog
	from, stable, to, generation := b.from, b.stable, b.next, b.generation
	offline := func() bool { return s.client == nil && !s.ended }
	mustRead := func() bool { // past a waiting message only if nothing has moved: later ones may be for other subscribers
		return offline() && (len(v.waiting) == 0 || !v.moved) ||
			slices.ContainsFunc(open, func(g *shareGroup) bool { _, waits := v.waiting[g]; return !waits })
	}
	if !mustRead() {
		return true
	}
	s.unlock()
	defer s.mu.Lock()
	return s.eachSpilled(from, to, func(d delivery) bool {
		s.mu.Lock()
		defer s.unlock()
		if b.isExcluded(d.seq) { // it has just expired
			return true
		}
		if d.seq >= stable && !d.group.isPaused() { // reassignCommitted handles it
			return true
		}
		if v.offer(&d, offline() && generation == b.generation && b.from <= d.seq && d.seq < stable) {
			s.unspill(&d)
		}
		return mustRead()
	})
}

// takesFromConnected reports whether messages that are queued for a connected subscriber may move.
func (g *shareGroup) takesFromConnected(s *Server) bool {
	strategy := s.current.Load().SharedStrategy
	return g.queue.Load() != nil || (strategy == RoundRobin || strategy == Random) && g.subscribers.len.Load() > 1 &&
		s.hooks.Load().onSelectSubscribers == nil
}

// findIdle returns visit.idle. It locks other sessions, so the caller must hold no lock.
func (s *session) findIdle() map[*shareGroup][]*subscription {
	s.mu.Lock()
	groups := s.groups()
	s.mu.Unlock()
	idle := make(map[*shareGroup][]*subscription)
	for _, g := range groups {
		if s.online.Load() == nil || !g.takesFromConnected(s.server) || g.queue.Load() == nil && !g.hasOnlineSubscriber(s) {
			continue
		}
		var found []*subscription
		slots := g.connected(&s.server.shares)
		roundRobin(slots, g.nextIdle.Add(1), len(slots), func(m *subscription) bool {
			if m.session != s && m.qos > 0 && (s.backlog == nil || m.hasBacklog()) && m.session.isIdle() { // what is stored stays stored
				found = append(found, m)
			}
			return len(found) == fewSubscribers
		})
		idle[g] = found
	}
	return idle
}

// isIdle reports whether the session could send a message at once.
func (s *session) isIdle() bool {
	if s.queueLevel.Load() != levelEmpty {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.online.Load()
	return c != nil && len(s.resend) == 0 && s.hasRoom(c)
}

// groups returns the session's shared subscriptions. s.mu is held.
func (s *session) groups() (groups []*shareGroup) {
	s.subscriptions.all(func(sub *subscription) {
		if sub.group != nil {
			groups = append(groups, sub.group)
		}
	})
	return groups
}
