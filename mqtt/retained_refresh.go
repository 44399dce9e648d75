package mqtt

import (
	"cmp"
	"slices"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// QoS 0 deliveries that are in transit are lost with the leader. A client that reconnects would get the current retained
// messages when it subscribes, but a resumed one does not subscribe. So its ticket has the sequence number of the last
// retained message up to which its node is known to have everything, and the next leader sends the later ones again.
//
// The number advances a while after a retained message was delivered with QoS 0, if nothing is pending for the client then.
// That must also be true in the store, from which the next leader would repeat an older value.

// How long after a subscription, and after another delivery, the ticket is updated.
const (
	confirmSubscribed = 250 * time.Millisecond
	confirmDelivered  = time.Second
)

// The values of keptConnection.confirming.
const (
	confirmIdle  = iota
	confirmArmed // the timer runs, and candidate covers all deliveries
	confirmAgain // there have been later ones
)

// lastSeq returns the sequence number of the latest retained message.
func (r *retained) lastSeq() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.seq
}

// confirmRetainedAfter schedules an update of the ticket. k may be nil.
func (k *keptConnection) confirmRetainedAfter(d time.Duration) {
	if k == nil || k.confirming.Load() == confirmAgain || k.confirming.CompareAndSwap(confirmArmed, confirmAgain) {
		return
	}
	if k.confirming.CompareAndSwap(confirmIdle, confirmArmed) {
		k.arm(d)
	}
}

func (k *keptConnection) arm(d time.Duration) {
	s := k.client.server
	k.candidate.Store(s.retained.lastSeq())
	s.deadlines.Set(&k.timer, s.clock.After(d))
}

// Expire updates the ticket, or tries again later.
func (k *keptConnection) Expire(instant) {
	c := k.client
	if c.Ending() {
		return
	}
	if sess := c.session.Load(); sess == nil || !sess.confirmRetained(k) {
		k.confirming.Store(confirmArmed)
		k.arm(confirmDelivered)
	}
}

// confirmRetained takes the next of two steps: it waits until the client's acknowledgments are stored, and then puts the
// candidate into the ticket. It returns false if a retained message may still be pending, so that both must be repeated.
func (s *session) confirmRetained(k *keptConnection) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, next, server, acksStored := k.client, k.ticket, s.server, k.acksStored.Swap(false)
	if s.online.Load() != c || s.mayHaveRetainedPending() || !c.out.isDrained() || !server.repair.isClean() {
		return false
	}
	if !acksStored {
		server.options.Store.Begin().Commit(StoreLazy, k.continueConfirming)
		return true
	}
	if next.retainedSeq = k.candidate.Load(); !c.keepStream().SendTicketInOrder(next.encode()) {
		return false
	}
	k.ticket = next
	return k.confirming.CompareAndSwap(confirmArmed, confirmIdle)
}

// continueConfirming gets the result of the first step, on the store's goroutine.
func (k *keptConnection) continueConfirming(err error) {
	s, delay := k.client.server, confirmDelivered
	if k.acksStored.Store(err == nil); err == nil {
		delay = 0
	}
	s.deadlines.Set(&k.timer, s.clock.After(delay))
}

// mayHaveRetainedPending includes deliveries of QoS 1 and 2, since the next leader would send them after newer values. s.mu is held.
func (s *session) mayHaveRetainedPending() (pending bool) {
	s.window.all(func(d *delivery) { pending = pending || d.msg.Retain })
	return pending || len(s.cursors) > 0 || s.hasQueued() || s.runningCallbacks || len(s.callbacks) > 0
}

// expectAllRetained is called when a new subscription is about to get retained messages of any age. k may be nil.
// session.mu is held.
func (k *keptConnection) expectAllRetained() {
	if k == nil {
		return
	}
	if k.confirmRetainedAfter(confirmSubscribed); k.issued && k.ticket.retainedSeq != 0 {
		k.ticket.retainedSeq = 0
		k.sendTicket()
	}
}

// refreshRetained starts sending the retained messages that a resumed client may have missed. Those that this leader has
// retained are in the session's queue. They are included if that has overflowed. s.mu is held.
func (s *session) refreshRetained(k *keptConnection) {
	newest := s.server.awaited.position.seq
	if s.lost.Load() != nil {
		newest = seqAtStart
	}
	s.subscriptions.all(func(sub *subscription) {
		if sub.retainHandling != 2 {
			s.addRefresh(sub, k.ticket.retainedSeq, newest)
		}
	})
	if len(s.cursors) > 0 || s.queue.qos0 > 0 {
		k.confirmRetainedAfter(confirmDelivered)
	}
}

// suspendDownloads records from when the session misses QoS 0 messages, because it is offline. s.mu is held.
func (s *session) suspendDownloads() {
	if s.server.current.Load().Capabilities.QueueQoS0Messages {
		return
	}
	for _, cur := range s.cursors {
		cur.missedAfter = cmp.Or(cur.missedAfter, s.server.retained.lastSeq())
	}
}

// refreshDownloads completes the downloads that a new connection continues. Such a cursor skips a value that has been
// replaced, because the subscriber gets the new one. But with QoS 0, that is lost in a restart, or while the client is offline. s.mu is held.
func (s *session) refreshDownloads() {
	if len(s.cursors) == 0 {
		return
	}
	var subs []*subscription
	oldest := make(map[*subscription]uint64)
	s.cursors = slices.DeleteFunc(s.cursors, func(cur *retainedCursor) bool {
		from := cur.oldest
		if !cur.refresh {
			from, cur.missedAfter = cmp.Or(cur.missedAfter, seqAtStart), 0
		}
		if earlier, found := oldest[cur.sub]; found {
			from = min(from, earlier)
		} else if s.subscriptions.has(cur.sub) {
			subs = append(subs, cur.sub)
		}
		oldest[cur.sub] = from
		return cur.refresh // the new one covers it
	})
	for _, sub := range subs {
		s.addRefresh(sub, oldest[sub], s.server.retained.lastSeq())
	}
}

// addRefresh sends a subscription the retained messages after oldest and up to newest. s.mu is held.
func (s *session) addRefresh(sub *subscription, oldest, newest uint64) {
	if _, filter, shared := topics.SplitShare(sub.plain()); oldest < newest && !shared {
		cur := newCursor(sub, filter)
		cur.refresh, cur.oldest, cur.newest = true, oldest, newest
		s.addCursor(&cur)
	}
}

// seqAtStart is the newest message of a refresh that includes all that are retained when its turn comes.
const seqAtStart = seqRemoved - 1

// skips reports whether a cursor leaves out a match because the client cannot have missed it.
func (cur *retainedCursor) skips(e *retainedMessage) bool {
	m, sub := e.message, cur.sub
	return cur.refresh && (e.seq.Load() <= cur.oldest || min(m.QoS, sub.qos) > 0 || sub.noLocal && m.Origin == sub.session.clientID)
}
