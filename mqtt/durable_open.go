package mqtt

import (
	"runtime"
	"slices"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/packets"
)

// After a restart, a stored queue is opened when it is first needed, or else in the background.

// openStoredQueues opens all queues, so that they count in the statistics and against the limits. Serve starts it.
func (s *Server) openStoredQueues() {
	s.listStoredQueues()
	defer s.storedQueues.Store(nil)
	s.registry.each(func(sess *session) bool {
		_ = sess.openQueue() // a failure is logged
		if b := sess.backlog; b != nil && !s.wasEmpty(b.sessionID) {
			runtime.Gosched() // reconnecting clients come before the next search of the store
		}
		return !s.isStopping()
	})
}

func (s *Server) isStopping() bool { return wakeup.IsClosed(s.stopping) }

// listStoredQueues sets s.storedQueues if the store can list its queues. Most queues of a large fleet are empty, and the
// list saves a search of the store for each of those. It gives up after as many deliveries as there are sessions, so
// that the list does not cost more than it can save.
func (s *Server) listStoredQueues() {
	lister, ok := s.options.Store.(QueueLister)
	if !ok {
		return
	}
	var sessions []uint64
	limit := s.SessionCount()
	complete := lister.ListQueues(s.options.Store, func(session uint64) bool {
		sessions = append(sessions, session)
		return len(sessions) <= limit && !s.isStopping()
	})
	if complete {
		s.storedQueues.Store(new(slices.Compact(sessions)))
	}
}

// wasEmpty reports whether a session's stored queue is known to have been empty when the queues were listed.
func (s *Server) wasEmpty(session uint64) bool {
	sessions := s.storedQueues.Load()
	if sessions == nil {
		return false
	}
	_, listed := slices.BinarySearch(*sessions, session)
	return !listed
}

// unopenedQueueEnds is Store.QueueEnds for a queue that has not been opened, to which nothing can have been added.
func (s *Server) unopenedQueueEnds(session uint64) (first, last StoredReference, err error) {
	if s.wasEmpty(session) {
		return first, last, nil
	}
	return s.options.Store.QueueEnds(session)
}

// openQueueLocked reads the bounds and size of the stored queue, the first time the backlog is needed after a restart.
// s.mu is held.
func (s *session) openQueueLocked() error {
	b := s.backlog
	if b == nil || b.opened.Load() {
		return nil
	}
	first, last, err := s.server.unopenedQueueEnds(b.sessionID)
	if err != nil {
		return err
	}
	next := max(last.Place+1, b.reservedEnd())
	b.renumbered = b.sentBefore > next && !b.crashed && b.connection == 0
	b.restoreNext(next, last.Total)
	if last.Place > 0 {
		messages, bytes := s.measureStored(&first, &last)
		b.refillFrom(first.Place)
		b.addSpilledBytes(bytes)
		s.countSpilled(messages)
		s.server.stats.restored.Add(int64(b.spilled))
		b.shared = b.spilled
		b.expires = 1 // unknown, so assume that some have expired
	}
	b.opened.Store(true)
	s.placeBehindStored()
	return nil
}

// openQueue opens the stored queue. It must succeed before the session receives a QoS 1 or 2 message.
func (s *session) openQueue() error {
	if s.backlog == nil || s.backlog.opened.Load() {
		return nil
	}
	s.mu.Lock()
	defer s.unlock()
	err := s.openQueueLocked()
	if err != nil && s.server.limitedErrors.allows() {
		s.server.log.Error("cannot open queue; new messages are refused until it is readable or its session is deleted",
			"client_id", s.clientID, "err", err)
	}
	return err
}

// errQueueClosed rejects a message for a queue that cannot be opened.
var errQueueClosed = protocolErrorf(packets.ErrUnspecified, "a subscriber's queue is currently unreadable")

// maximumCounted bounds the time that opening a queue takes. Gaps arise among the deliveries that were in flight or in
// memory, which are fewer.
const maximumCounted = 1 << 17

// measureStored returns the length and size of a stored queue that is not empty. Its ends give only upper bounds,
// because messages after an unacknowledged one may have been removed. So messages are read up to the last such gap.
// If reading fails, the result may be too high, and a refill reports the error.
func (s *session) measureStored(first, last *StoredReference) (messages int, bytes int64) {
	store, id := s.server.options.Store, s.backlog.sessionID
	missing := ^uint64(0) // places without a delivery that the read has yet to pass
	if first.Place == last.Place {
		missing = 0
	} else if counter, ok := store.(QueueCounter); ok && last.QoS > 0 { // otherwise it is released, and its Total is too high
		if count, reached, err := counter.CountQueue(id, maximumCounted); err == nil {
			missing = reached + 1 - first.Place - uint64(count)
		}
	}
	next, total := first.Place, first.Total
	_ = store.Queue(id, first.Place, last.Place+1, func(d *StoredDelivery) bool {
		missing -= min(missing, d.Reference.Place-next)
		next, total = d.Reference.Place+1, d.Reference.Total
		if messages++; !d.Released {
			bytes += s.server.storedMessage(&d.Body).size()
		}
		return (missing > 0 || d.Released) && messages < maximumCounted
	})
	return messages + int(last.Place+1-next), bytes + int64(last.Total-min(total, last.Total))
}
