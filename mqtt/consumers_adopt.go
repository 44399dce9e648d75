package mqtt

import "slices"

// When a shared subscription is declared, its subscribers may have a backlog. The group adopts it: a handover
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

// isPaused reports whether g, which may be nil, is an ordered group that is waiting for a backlog.
func (g *shareGroup) isPaused() bool {
	q := g.declaredQueue()
	return q != nil && g.inHandover() && q.isOrdered()
}

// awaitsAdoption reports whether a delivery must not be sent because it will move to an ordered group, and schedules that.
// s.mu is held.
func (s *session) awaitsAdoption(d *delivery) (waits bool) {
	if waits = d.group.isPaused() && d.qos > 0 && !s.backlog.sentEarlier(d); waits {
		s.predatesGroup.Store(true)
		s.server.redistributor.add(s, true)
	}
	return waits
}

// delaysAdoption reports whether an ordered group waits for the answer to a delivery in flight. It waits only for its
// subscribers and workers, since its AckTimeout applies to no others. s.mu is held.
func (s *session) delaysAdoption(d *delivery) bool {
	g := d.group
	return g.isPaused() && (d.state == awaitAck || d.state == unsent) &&
		(s.subscriptions.get(g.entry.filter) != nil || slices.ContainsFunc(s.workerList(), func(w *worker) bool { return w.queue == g.queue.Load() }))
}

// abandonsAdoption reports whether a full store ends the pause: nothing can move then, and only deliveries free space.
func (g *shareGroup) abandonsAdoption() (full bool) {
	q := g.queue.Load()
	if full = q != nil && g.isPaused() && q.session.lacksSpace(); full {
		q.server.log.Warn("the store is full; new messages may overtake those from before a consumer group was declared", "filter", g.entry.filter)
	}
	return full
}

// handOverEnded moves the oldest messages of an ended session to the groups that wait for them, ahead of the spilled ones.
func (s *session) handOverEnded() {
	if s.server.consumers.any.Load() {
		s.mu.Lock()
		defer s.unlock()
		s.newVisit().offerLoaded()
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
