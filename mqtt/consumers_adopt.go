package mqtt

import "slices"

// When a shared subscription is declared, its subscribers may have a backlog. The group adopts it: the redistributor
// moves it to the end of the group's queue, where it is mixed with new messages. An ordered group must deliver it first:
//
//   - During the adoption nothing is sent, by the group or by the subscribers' sessions. A session's backlog moves once
//     its messages in flight are acknowledged, or behind them if it disconnects.
//   - Whatever enters the queue meanwhile is marked as adopted or as deferred. The dispatcher holds the deferred messages
//     until it has read past the last marked one.
//
// The marks are stored, and each start of a group begins an adoption, so a crash changes nothing.

// The marks take the place of a deadLetterCause in a delivery's metadata.
const (
	markAdopted uint32 = 256 + iota
	markDeferred
)

// maximumDeferredBytes limits the memory for deferred messages. Beyond it they are sent early.
const maximumDeferredBytes = 64 << 20

// beginAdoption lists the sessions that may have a backlog. shares.mu is held.
func (g *shareGroup) beginAdoption() {
	var sessions []*session
	if unfinished := g.adopting.Load(); unfinished != nil {
		sessions = slices.Clone(*unfinished)
	}
	for _, sub := range g.subscribers.all() {
		sessions = append(sessions, sub.session)
	}
	if len(sessions) > 0 {
		g.adopting.Store(&sessions)
	}
}

// pausedSessions returns the sessions whose backlog an ordered group is waiting for. g may be nil.
func (g *shareGroup) pausedSessions() []*session {
	if q := g.declaredQueue(); q != nil {
		if sessions := g.adopting.Load(); sessions != nil && q.isOrdered() {
			return *sessions
		}
	}
	return nil
}

func (g *shareGroup) isPaused() bool { return g.pausedSessions() != nil }

// awaitsAdoption reports whether a delivery must not be sent, because it will move to an ordered group. s.mu is held.
func (s *session) awaitsAdoption(d *delivery) bool {
	return d.group != nil && d.qos > 0 && slices.Contains(d.group.pausedSessions(), s) && !s.backlog.sentEarlier(d)
}

// adopt continues the adoption, if there is one. Only the redistributor calls it, and again later unless done is set. A
// full store ends the adoption, because nothing can move then, and only deliveries free space.
func (g *shareGroup) adopt(r *redistributor) (moved, done bool) {
	r.server.shares.mu.Lock() // a declaration sets both
	before, q := g.adopting.Load(), g.queue.Load()
	r.server.shares.mu.Unlock()
	if before == nil {
		return false, true
	}
	left := slices.DeleteFunc(slices.Clone(*before), func(s *session) bool {
		if q == nil {
			return true
		}
		some, more := s.handOverBacklog(g, q.isOrdered())
		moved = moved || some
		return !more
	})
	after := &left
	if done = len(left) == 0 || r.server.repair.wasFull.Load(); done {
		after = nil
	}
	if done && len(left) > 0 && q.isOrdered() {
		r.server.log.Warn("the store is full; new messages may overtake those from before a consumer group was declared", "filter", g.entry.filter)
	}
	g.adopting.CompareAndSwap(before, after) // otherwise it was declared again, and is visited again
	for _, s := range left {
		r.add(s, true)
	}
	for _, s := range *before {
		s.sendWaiting() // also loads more from the store
	}
	q.resume()
	return moved, done
}

// handOverBacklog moves the part of the session's backlog that is in memory to a consumer group. more reports whether the
// group must wait for the session.
func (s *session) handOverBacklog(g *shareGroup, ordered bool) (moved, more bool) {
	if s.openQueue() != nil {
		return false, s.server.options.Store.Err() != nil
	}
	b, now := s.backlog, s.server.clock.Now()
	isBacklog := func(d *delivery) bool { // without an order, the group itself assigns a few QoS 2 messages
		return d.group == g && (d.qos == 1 || d.qos == 2 && (ordered || s.queued() > maximumMoved)) && !b.sentEarlier(d) && !d.msg.expired(now)
	}
	s.mu.Lock()
	s.window.all(func(d *delivery) {
		more = more || ordered && d.group == g && s.client != nil && (d.state == awaitAck || d.state == unsent)
	})
	moved = !more && s.moveLoaded(nil, isBacklog)
	more = more || moved || s.queueInMemory().find(isBacklog) != nil
	var from, to uint64
	if b != nil && b.spilled > 0 && b.shared > 0 {
		from, to = b.from, b.next
	}
	s.unlock()
	if !more && from < to {
		complete := s.eachSpilled(from, to, func(d delivery) bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			more = isBacklog(&d)
			return !more
		})
		more = more || !complete && s.server.options.Store.Err() != nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return moved, more || s.runningCallbacks // those may be moves
}

// handOverEnded moves the oldest messages of an ended session to the groups that wait for them, ahead of the spilled ones.
func (s *session) handOverEnded() {
	if s.server.consumers.any.Load() {
		s.mu.Lock()
		defer s.unlock()
		s.moveLoaded(nil, s.awaitsAdoption)
	}
}

// admitInOrder admits messages from the queue, the adopted ones before the deferred ones. last reports whether no adopted
// message can follow.
func (q *groupQueue) admitInOrder(batch []*heldMessage, last bool) {
	for _, m := range batch {
		switch m.mark() {
		case markDeferred:
			q.deferred = append(q.deferred, m)
			q.deferredBytes += m.msg.size()
			continue
		case 0:
			q.admitDeferred()
		}
		q.admit(m)
	}
	if q.deferredBytes > maximumDeferredBytes {
		q.server.log.Warn("too many messages have arrived while a consumer group adopted its backlog; they may overtake it", "client_id", q.session.clientID)
		last = true
	}
	if last {
		q.admitDeferred()
	}
}

func (q *groupQueue) admitDeferred() {
	for _, m := range q.deferred {
		q.admit(m)
	}
	q.deferred, q.deferredBytes = nil, 0
}
