package mqtt

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// storeRepair tracks what must be rewritten after a store failure, so that the store matches the server's
// memory again.
type storeRepair struct {
	server      *Server
	dirty       atomic.Bool   // something must be rewritten
	rewriting   atomic.Bool   // rewriteAll is running
	down        atomic.Bool   // the store has failed
	wasFull     atomic.Bool   // a commit found the store full, and it may still be
	rollingBack atomic.Bool   // rollbacks is not empty
	wake        chan struct{} // capacity 1; signals that the store has recovered
	totals      totalsWriter

	mu        sync.Mutex
	topics    map[string]struct{}    // topics whose retained message must be rewritten
	ended     map[string][]*session  // by ClientID, ended sessions that may still be stored
	unread    []*session             // ended sessions whose queue must still be read, to reassign shared messages
	moves     []*move                // failed moves to retry
	rollbacks map[*rollback]struct{} // pending rollbacks
	// willRecords lists the records of published or canceled Will Messages that may still be stored.
	willRecords []uint64
}

func (r *storeRepair) addTopic(topic string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.topics == nil {
		r.topics = make(map[string]struct{})
	}
	r.topics[topic] = struct{}{}
}

// addEnded records an ended session that may still be stored, and returns the number of this attempt to
// delete it.
func (r *storeRepair) addEnded(sess *session) (attempt int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended == nil {
		r.ended = make(map[string][]*session)
	}
	if !slices.Contains(r.ended[sess.clientID], sess) {
		r.ended[sess.clientID] = append(r.ended[sess.clientID], sess)
	}
	sess.backlog.eraseAttempts++
	return sess.backlog.eraseAttempts
}

// markErased records that the store knows the session has ended, unless a later attempt is in progress.
func (r *storeRepair) markErased(sess *session, attempt int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if attempt != sess.backlog.eraseAttempts {
		return
	}
	left := slices.DeleteFunc(r.ended[sess.clientID], func(other *session) bool { return other == sess })
	if r.ended[sess.clientID] = left; len(left) == 0 {
		delete(r.ended, sess.clientID)
	}
}

// endedOf returns the ended sessions of a ClientID that may still be stored.
func (r *storeRepair) endedOf(clientID string) []*session {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.ended[clientID])
}

// addUnread records an ended session whose queue must be read once the store has recovered.
func (r *storeRepair) addUnread(sess *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unread = append(r.unread, sess)
	r.dirty.Store(true)
}

func (r *storeRepair) takeUnread() (sessions []*session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	sessions, r.unread = r.unread, nil
	return sessions
}

// allEnded returns the ClientIDs of all ended sessions that may still be stored.
func (r *storeRepair) allEnded() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.ended))
}

// addMove records a move to retry. It returns false if there are too many.
func (r *storeRepair) addMove(again *move) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.moves) >= maximumMoves {
		return false
	}
	r.moves = append(r.moves, again)
	r.dirty.Store(true)
	return true
}

func (r *storeRepair) takeMoves() (moves []*move) {
	r.mu.Lock()
	defer r.mu.Unlock()
	moves, r.moves = r.moves, nil
	return moves
}

// takeTopics returns the topics whose retained message may differ in the store.
func (r *storeRepair) takeTopics() (topics []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	topics, r.topics = slices.Collect(maps.Keys(r.topics)), nil
	return topics
}

// markDirty records that a commit failed, so that rewriteAll runs.
func (r *storeRepair) markDirty() { r.dirty.Store(true) }

// isClean reports whether everything that a failed commit has lost has been committed again.
func (r *storeRepair) isClean() bool { return !r.dirty.Load() && !r.rewriting.Load() }

// storeChanged is called by the store when it fails, when its error changes, and when it recovers.
func (r *storeRepair) storeChanged(err error) {
	s := r.server
	r.down.Store(err != nil)
	if errors.Is(err, ErrStoreLost) {
		s.log.Error("store lost; stopping the server because its sessions and messages are no longer valid", "err", err)
		go s.endWithoutStore() //arch:ok it waits for all others, and ends with the server
		return
	}
	if err != nil {
		r.markDirty()
		s.log.Error("store failed; operations that need it are not acknowledged until it recovers", "err", err)
		return
	}
	s.log.Info("store recovered")
	wakeup.Signal(r.wake)
}

const (
	maintainInterval   = 5 * time.Second
	repairPause        = time.Second
	maximumRepairPause = time.Minute
)

// run periodically writes the totals, and repairs the store as soon as it has recovered from a
// failure. Serve starts it if there is a store, and it exits when the server stops.
func (r *storeRepair) run() {
	s := r.server
	var repaired instant
	pause := repairPause
	for r.awaitWork() {
		if s.options.Store.Err() != nil {
			continue
		}
		r.totals.tick(s)
		s.updateEpoch()
		if !s.storeRefuses() {
			r.wasFull.Store(false)
		}
		if r.rollingBack.Load() {
			r.runRollbacks()
		}
		now := s.clock.Now()
		if !r.dirty.Load() {
			pause = repairPause
		} else if repaired == 0 || now-repaired >= instant(pause) {
			repaired, pause = now, min(2*pause, maximumRepairPause)
			r.rewriteAll()
		}
	}
}

// awaitWork waits for the next interval or for a recovery. It returns false if the server has stopped.
func (r *storeRepair) awaitWork() bool {
	timer := time.NewTimer(retry.UntilTick(maintainInterval))
	defer timer.Stop()
	select {
	case <-r.server.done:
		return false
	case <-timer.C:
	case <-r.wake:
	}
	return true
}

// rewriteAll rewrites everything that may be out of date in the store.
func (r *storeRepair) rewriteAll() {
	s := r.server
	start, n := time.Now(), 0
	r.rewriting.Store(true)
	defer r.rewriting.Store(false)
	r.dirty.Store(false)
	for _, clientID := range r.allEnded() {
		r.retryErase(clientID, nil)
	}
	r.retryMoves()
	for _, sess := range r.takeUnread() {
		sess.dropSpilled()
	}
	for _, number := range r.takeWillRecords() {
		s.removeWillRecord(number)
	}
	topics := r.takeTopics()
	for _, topic := range topics {
		s.retained.rewrite(topic)
	}
	s.registry.each(func(sess *session) bool {
		if sess.backlog != nil {
			sess.rewrite()
			sess.sendWaiting()
			n++
		} else if c := sess.online.Load(); c != nil {
			s.writeWill(c)
		}
		return true
	})
	s.log.Info("state rewritten after store failure",
		"sessions", n, "retained", len(topics), "took", time.Since(start).Round(time.Millisecond))
}

// retryErase deletes the ended sessions of a ClientID that may still be stored, and reports whether there
// were any.
func (r *storeRepair) retryErase(clientID string, changes *storeChanges) bool {
	ended := r.endedOf(clientID)
	for _, sess := range ended {
		sess.erase(changes)
	}
	return len(ended) > 0
}

// rewrite stores or deletes a topic's retained message to match memory.
func (r *retained) rewrite(topic string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.tree.get(topic); e != nil {
		r.store(e.message, e.seq.Load(), nil)
	} else {
		r.deleteStored(topic, nil)
	}
}

// rewrite stores the session's state again, except for message bodies: those are either stored or were never
// acknowledged. PUBRELs that wait for their PUBREC to be stored are sent after this commit.
func (s *session) rewrite() {
	s.mu.Lock()
	defer s.unlock()
	if s.ended || s.backlog.endedInStore {
		return
	}
	s.saveIfOutdated()
	s.storeSeal()
	b, tx := s.backlog, s.lockedTx()
	b.confirmed.invalidate()
	uncertain := s.uncertainIDs()
	tx.ResetSession(b.sessionID, slices.Sorted(maps.Keys(uncertain))...)
	tx.PutSession(s.record())
	s.subscriptions.all(func(sub *subscription) { tx.PutSubscription(b.sessionID, sub.stored()) })
	s.cursors.store(tx, b.sessionID, &s.subscriptions)
	for id := range s.qos2.received {
		if _, is := uncertain[id]; !is {
			tx.PutReceived(b.sessionID, id)
		}
	}
	if b.opened.Load() {
		b.rewrite(tx, &s.window, s.groupQueue())
	}
}

// rewrite deletes the stored deliveries that the session no longer has, and records which in-flight
// messages got their PUBREC. q is the session's consumer group, or nil.
func (b *backlog) rewrite(tx StoreTx, w *window, q *groupQueue) {
	has := make(map[uint64]struct{}, int(w.used)+b.loaded.len)
	q.eachHeld(func(seq uint64) { has[seq] = struct{}{} })
	for _, d := range w.ordered() {
		has[d.seq] = struct{}{}
		if !b.commitDone(d.seq) || b.isLeaving(d.seq) {
			continue
		}
		switch d.state {
		case awaitStore:
			b.pubrels = append(b.pubrels, d.packetID)
			tx.Release(b.sessionID, d.seq, b.total)
		case awaitRel, awaitCmp:
			tx.Release(b.sessionID, d.seq, b.total)
		case unused, unsent, awaitAck:
		}
	}
	for p := b.loaded.first; p < b.loaded.next; p++ {
		if d := b.loaded.at(p); d.msg != nil {
			has[d.seq] = struct{}{}
		}
	}
	for seq := range b.moving {
		has[seq] = struct{}{}
	}
	for seq := range b.leaving {
		has[seq] = struct{}{}
	}
	for seq := range b.uncertain { // the rollback deletes it
		has[seq] = struct{}{}
	}
	for seq := range b.removed {
		tx.Dequeue(b.sessionID, seq)
	}
	end := min(b.from, b.stable)
	oldest := end
	for seq := range has {
		oldest = min(oldest, seq)
	}
	tx.DequeueBefore(b.sessionID, oldest)
	if q != nil { // it may hold one message for very long; at worst, a restart repeats what has been skipped here
		oldest = max(oldest, end-min(end, packetIDCount))
	}
	for seq := oldest; seq < end; seq++ { // bounded by the number of packet identifiers
		if _, is := has[seq]; !is {
			tx.Dequeue(b.sessionID, seq)
		}
	}
}
