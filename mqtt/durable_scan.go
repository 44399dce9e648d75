package mqtt

import (
	"cmp"
	"context"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/expiry"
)

// This file visits a whole backlog page by page, without loading it, while its session keeps working.

// queueEntry is a delivery that a session has not completed.
type queueEntry struct {
	delivery
	queuedAt  time.Time // zero if it is unknown
	inFlight  bool
	maybeSent bool // the client may have it; see Server.PurgeQueue
	dup       bool // it was published with DUP
	shared    bool // it arrived through a shared subscription
}

// beginScan returns the end of the backlog, once all messages that have been acknowledged to their publishers are visible.
func (s *session) beginScan(ctx context.Context) (end uint64, err error) {
	if err := s.openQueue(); err != nil {
		return 0, err
	}
	s.mu.Lock()
	end = s.backlog.next
	s.unlock()
	r, completed := router{server: s.server}, make(chan struct{})
	r.begin().completed = completed
	result := r.commitAwaited(StoreWritten)
	if err := s.server.awaitClosed(ctx, completed); err != nil {
		return 0, err
	}
	return end, <-result
}

// scanPage reads the first deliveries with from <= seq < end, and calls visit, with s.mu held, for those that the session
// still has. It returns where the next page begins.
func (s *session) scanPage(from, end uint64, limit int, visit func([]queueEntry)) (next uint64, err error) {
	s.addReaders(1)
	defer s.addReaders(-1)
	var page []queueEntry
	var bytes int64
	next = end
	err = s.server.options.Store.Queue(s.backlog.sessionID, from, end, func(sd *StoredDelivery) bool {
		if len(page) == limit || bytes >= maximumLoadedBytes {
			next = sd.Reference.Place
			return false
		}
		if !sd.Released {
			epoch, queuedAt := splitQueuedSeq(sd.Body.Seq)
			e := queueEntry{delivery: s.restoreDelivery(sd), queuedAt: queuedAt, dup: epoch == retransmittedID, shared: sd.Reference.Share != ""}
			e.maybeSent = epoch != s.server.epoch.id
			page, bytes = append(page, e), bytes+e.msg.size()
		}
		return true
	})
	if err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.unlock()
	visit(s.currentEntries(page))
	return next, nil
}

// currentEntries updates entries from the store with the session's state, and omits those that have left. s.mu is held.
func (s *session) currentEntries(page []queueEntry) []queueEntry {
	b := s.backlog
	var loaded seqSet
	for p := b.loaded.first; p < b.loaded.next; p++ {
		loaded.add(b.loaded.at(p).seq)
	}
	current := page[:0]
	for _, e := range page {
		deferred := s.deferral().find(e.seq)
		e.inFlight = s.window.hasSeq(e.seq) || deferred != nil && deferred.isBorrowed
		e.maybeSent = e.maybeSent || e.inFlight || deferred != nil || e.seq < b.sent
		isHere := e.inFlight || deferred != nil || e.seq >= b.from || loaded.has(e.seq)
		if isHere && b.commitDone(e.seq) && !b.isExcluded(e.seq) {
			current = append(current, e)
		}
	}
	return current
}

// scan calls scanPage for the whole backlog. After each page, it waits until the store has deleted what visit has dropped.
func (s *session) scan(ctx context.Context, visit func([]queueEntry)) error {
	end, err := s.beginScan(ctx)
	for from := uint64(0); err == nil && from < end; {
		from, err = s.scanPage(from, end, maximumOutcomeBatch, visit)
		err = cmp.Or(err, s.server.outcomes.flush(ctx), context.Cause(ctx))
	}
	return err
}

// dropStored drops the deliveries that drop selects. drop is called with s.mu held, and must not select one in
// flight, unless that has QoS 1 and the session is offline.
func (s *session) dropStored(ctx context.Context, reason DropReason, drop func(*queueEntry) bool) error {
	defer s.recountSpilled()
	return s.scan(ctx, func(page []queueEntry) { s.dropEntries(page, reason, drop) })
}

// dropEntries is dropStored for one page. s.mu is held.
func (s *session) dropEntries(page []queueEntry, reason DropReason, drop func(*queueEntry) bool) {
	b := s.backlog
	for i := range page {
		e := &page[i]
		if !drop(e) {
			continue
		}
		wasDeferred := s.removeDeferred(e.seq)
		if e.inFlight {
			s.removeInflight(s.window.find(packetIDFor(e.seq)))
		}
		s.discardEntry(e, reason)
		if !b.isLeaving(e.seq) { // nobody collects its outcome
			s.beginLeaving(e.seq, &messageOutcome{reason: reason.String()})
		}
		s.releaseDropped(&e.delivery, reason)
		switch {
		case e.seq < b.from || e.inFlight || wasDeferred:
		case b.spilled > 1 || s.ended:
			s.unspill(&e.delivery)
		default: // spilled is an estimate, and only a refill may conclude that nothing is left
			s.server.stats.restored.Add(1)
		}
	}
	b.loaded.dropWhere(func(d *delivery) bool { return b.isLeaving(d.seq) }, func(d delivery) { s.countQueued(-1, d) })
}

// recountSpilled has a refill find out whether the last spilled delivery exists.
func (s *session) recountSpilled() {
	s.mu.Lock()
	defer s.unlock()
	if s.backlog != nil && s.backlog.spilled == 1 && !s.ended {
		s.refillNow()
	}
}

// scheduleWholeQueue has the expirer read the queue, if it may have messages that match the filters.
func (s *session) scheduleWholeQueue(filters []string) {
	s.mu.Lock()
	defer s.unlock()
	if s.ended || !s.mayHaveOutcomes() || !s.subscribesToAny(filters) {
		return
	}
	if s.openQueueLocked() != nil || s.queued() > 0 || s.window.used > 0 {
		s.server.expirer.schedule.AddAll(s)
	}
}

// expireRange drops the overdue deliveries in the first page of a range, schedules the rest again, and returns how many it dropped.
func (s *session) expireRange(r expiry.Range) (dropped int) {
	s.mu.Lock()
	defer s.unlock()
	b, retryAt := s.backlog, s.server.clock.After(expiryRetry)
	switch {
	case s.ended:
		return 0
	case b == nil:
		return s.expireInMemory(r)
	case s.openQueueLocked() != nil:
		s.expireLater(r, retryAt)
		return 0
	}
	s.expireLater(expiry.Range{From: max(r.From, b.stable), To: min(r.To, b.next)}, retryAt) // these are still being written
	if r.To = min(r.To, b.stable); r.From >= r.To {
		return 0
	}
	s.unlock()
	next, err := s.scanPage(r.From, r.To, maximumLoaded, func(page []queueEntry) {
		before := len(b.leaving)
		s.dropEntries(page, DropExpired, s.isOverdue)
		dropped = len(b.leaving) - before
	})
	s.mu.Lock()
	if err != nil {
		if s.server.limitedErrors.allows() {
			s.server.log.Error("cannot read queued messages", "client_id", s.clientID, "err", err)
		}
		s.expireLater(r, retryAt)
		return 0
	}
	s.expireLater(expiry.Range{From: next, To: r.To}, 0)
	return dropped
}
