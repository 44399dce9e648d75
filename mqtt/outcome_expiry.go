package mqtt

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/expiry"
	"github.com/linnetmq/linnet/topics"
)

// expirer drops a queued message when it expires, if a collector wants that outcome. Other messages are dropped only
// when their turn comes or their queue needs room.
//
// The schedule is not stored. After a start, or a change of the collectors' filters, it is rebuilt by reading the queues
// of the sessions that subscribe to those topics.
type expirer struct {
	server   *Server
	schedule *expiry.Schedule[*session]
	outdated atomic.Bool // a rebuild is about to begin
}

const (
	// expiryRetry is the pause before a part of a queue that could not be decided is read again.
	expiryRetry = 2 * time.Second
	// maximumExpiryReads limits the reads between two waits for the store.
	maximumExpiryReads = 1024
)

func (x *expirer) init(s *Server) {
	x.server, x.schedule = s, expiry.New[*session](s.deadlines, func() { s.spawn(x.run) })
}

// rebuild schedules the queues in the background, once the server is serving.
func (x *expirer) rebuild() {
	if x.outdated.Swap(true) {
		return
	}
	s := x.server
	s.spawn(func() {
		if s.awaitClosed(context.Background(), s.serving) != nil {
			return
		}
		x.outdated.Store(false)
		if index := s.outcomes.index.Load(); index != nil {
			s.registry.each(func(sess *session) bool {
				sess.scheduleWholeQueue(index.dropFilters)
				return !s.isStopping()
			})
		}
	})
}

// run drops what is due, until nothing is left or the server stops.
func (x *expirer) run() {
	s := x.server
	for more := true; more && !s.isStopping(); {
		if x.mayDrop() {
			more = x.dropSome()
		} else {
			more = s.wait(time.Second)
		}
	}
}

// mayDrop waits until the store has the earlier outcomes, which bounds their memory, and the earlier deletions, which a
// read must not return. It returns false while the store could not take an outcome, so that none is lost for being on time.
func (x *expirer) mayDrop() bool {
	s := x.server
	if s.outcomes.flush(context.Background()) != nil {
		return false
	}
	return s.options.Store == nil || (!s.storeRefuses() && s.await(new(storeChanges), DurabilityOS) == nil)
}

// dropSome drops about one batch of messages, and returns false once nothing is due.
func (x *expirer) dropSome() (more bool) {
	for reads, dropped := 0, 0; reads < maximumExpiryReads && dropped < maximumOutcomeBatch; reads++ {
		sess, r, ok := x.schedule.Take(x.server.clock.Now())
		if !ok {
			return false
		}
		if n := sess.expireRange(r); n > 0 {
			dropped += n
			sess.recountSpilled()
			sess.sendWaiting()
		}
	}
	return true
}

// subscribesToAny reports whether a subscription overlaps one of the filters. s.mu is held.
func (s *session) subscribesToAny(filters []string) (found bool) {
	s.subscriptions.all(func(sub *subscription) {
		own := sub.filter
		if _, inner, shared := topics.SplitShare(own); shared {
			own = inner
		}
		found = found || slices.ContainsFunc(filters, func(filter string) bool { return topics.Overlaps(own, filter) })
	})
	return found
}

// expiresOnTime reports whether the expirer is responsible for a delivery. s.mu is held.
func (s *session) expiresOnTime(d *delivery) bool {
	return d.msg.expires != 0 && s.server.outcomes.isActive() && !s.ended && len(s.outcomeCollectors(d, OutcomeDropped)) > 0
}

// scheduleExpiry is called for a delivery that starts to wait, in a queue or in the window of an offline session. s.mu is held.
func (s *session) scheduleExpiry(d *delivery) {
	if s.expiresOnTime(d) {
		s.server.expirer.schedule.Add(s, d.seq, d.msg.expires, s.queued()+int(s.window.used))
	}
}

// expireLater schedules a part of the queue again. s.mu is held.
func (s *session) expireLater(r expiry.Range, at instant) {
	if !s.ended {
		s.server.expirer.schedule.Put(s, r, at)
	}
}

// isOverdue reports whether the expirer must drop an entry from its queue now. It schedules one that must wait, and
// handles one in flight itself. s.mu is held.
func (s *session) isOverdue(e *queueEntry) bool {
	d, own := &e.delivery, expiry.Range{From: e.seq, To: e.seq + 1}
	if deferred := s.deferral().find(e.seq); deferred != nil && deferred.isBorrowed {
		return false // Deferral.Return schedules it again
	}
	if e.inFlight { // the stored expiry is rounded, so it can be earlier than this one
		d = s.window.find(packetIDFor(e.seq))
	}
	switch {
	case !s.expiresOnTime(d):
	case !d.msg.expired(s.server.clock.Now()):
		s.expireLater(own, d.msg.expires)
	case e.inFlight:
		s.expireInflight(d)
	case s.backlog.connection != 0 && e.seq < s.backlog.sentBefore: // a connection that another node has kept may still acknowledge it
		s.expireLater(own, s.server.clock.After(expiryRetry))
	default:
		return true
	}
	return false
}

// expireInflight drops a delivery of an offline session if it has expired and would not be resent. s.mu is held.
func (s *session) expireInflight(d *delivery) {
	if _, isStale := s.checkStale(d, nil); isStale && s.isOffline() {
		s.dropIfStale(d)
	}
}

// expireInMemory is expireRange for a session without a backlog. s.mu is held.
func (s *session) expireInMemory(r expiry.Range) (dropped int) {
	before, now := s.queue.len, s.server.clock.Now()
	s.queue.dropExpired(now, s.discardLocked)
	reschedule := func(d *delivery) {
		if r == expiry.All && d.msg != nil && s.expiresOnTime(d) && !d.msg.expired(now) {
			s.expireLater(expiry.Range{From: d.seq, To: d.seq + 1}, d.msg.expires)
		}
	}
	for p := s.queue.first; r == expiry.All && p < s.queue.next; p++ {
		reschedule(s.queue.at(p))
	}
	for _, e := range s.unstoredDeferred() {
		if reschedule(&e.delivery); !e.inFlight && e.msg.expires != 0 && e.msg.expired(now) {
			s.removeDeferred(e.seq)
			s.discardUncounted(e.delivery, DropExpired)
			before++
		}
	}
	if s.isOffline() {
		for _, d := range s.unstoredInflight() {
			reschedule(d)
			if s.expiresOnTime(d) {
				s.expireInflight(d)
			}
		}
	}
	return before - s.queue.len
}
