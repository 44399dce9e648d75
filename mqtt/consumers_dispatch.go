package mqtt

import (
	"hash/maphash"
	"slices"
	"sync/atomic"
	"time"
)

// dispatcher is the state with which a group assigns messages to workers. Whoever has news for it runs a pass: a
// publisher, a worker's reader, or else groupQueue.run. Only one pass runs at a time, and it owns the fields that are not
// atomic. It holds no lock of its own, so it can lock the sessions in turn, and they can call hooks.
type dispatcher struct {
	running atomic.Bool
	again   atomic.Bool // there was news during the pass
	rescan  atomic.Bool // the workers or their permissions may have changed

	listed       atomic.Pointer[[]*worker]      // a copy of workers
	denied       atomic.Int64                   // the messages in deniedLanes
	worstFailing atomic.Pointer[failingSummary] // nil if no message is failing

	served  *shareGroup // the subscription that the workers were found in
	workers []*worker
	turn    int // where the search for a worker starts

	lanes           map[string]*lane // by key, in an ordered group
	waitingLanes    []*lane          // those with messages to send
	deniedLanes     []*lane          // the same, if no worker may receive the first one
	waitingBytes    int64            // of the held messages that no worker has
	unstoredLetters int              // the dead letters among those
	admitted        uint64           // the number of the last message

	deferred      []*heldMessage // see consumers_adopt.go
	deferredBytes int64

	poisonState
	retryState

	budget   int // how many more messages this pass may send
	finished []result
	spare    []result
	batch    []*heldMessage
}

// result is what has become of a held message.
type result struct {
	message *heldMessage
	worker  *worker // nil if it was waiting
	outcome outcome
	cause   deadLetterCause // for outcomeDead
	reason  DropReason      // for outcomeDropped
}

type outcome byte

const (
	outcomeAcknowledged outcome = iota
	outcomeSentOnce             // at QoS 0
	outcomeReturned             // its worker has disconnected
	outcomeDead                 // it must be stored as a dead letter
	outcomeDropped
)

const (
	// These limit how far a group reads past messages that cannot be sent yet; see mayReadAhead.
	maximumWaitingLanes = 10_000
	maximumWaitingBytes = 64 << 20
	scarceWaitingBytes  = 16 << 20
	// takeBatch is how many messages are taken from the queue at once.
	takeBatch = 32
	// joinDelay is how long QoS 0 messages are given to arrive before a new worker takes over their keys.
	joinDelay = time.Second
)

// dispatch runs a pass, or has one follow the pass that is running. r, which may be nil, flushes the workers' connections
// later. The caller must hold no lock.
func (q *groupQueue) dispatch(r *router) {
	if !q.running.CompareAndSwap(false, true) {
		if q.again.Store(true); !q.running.Load() {
			q.resume()
		}
		return
	}
	defer func() {
		if q.running.Store(false); q.again.Swap(false) {
			q.resume()
		}
	}()
	q.pass(r)
}

func (q *groupQueue) pass(r *router) {
	q.budget = 4 * pumpBudget
	q.applyResults()
	if q.rescan.Load() && q.rescan.Swap(false) {
		q.updateWorkers()
		q.reviewWaiting()
		q.sendProbes(r)
		q.sortWaiting()
	}
	q.serveLanes(r, &q.blamedLanes, 0)
	q.serveLanes(r, &q.waitingLanes, 0)
	for more := true; more; {
		from := len(q.waitingLanes)
		more = q.exchange(normalDepth)
		q.serveLanes(r, &q.waitingLanes, from)
	}
	if len(q.finished) > 0 {
		q.finish()
	}
	for _, w := range q.workers {
		w.endPass()
		w.flush(r)
	}
	if q.budget <= 0 {
		q.again.Store(true)
	}
}

// report passes results to the next pass, which sees all of them or none. It may be called under a session's lock.
func (q *groupQueue) report(results ...result) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.results = append(q.results, results...)
}

func (q *groupQueue) applyResults() {
	q.mu.Lock()
	results := q.results
	q.results = q.spare
	q.mu.Unlock()
	var returned map[*worker][]*heldMessage
	acknowledged, redelivered := 0, 0
	for _, r := range results {
		m, w := r.message, r.worker
		if w == nil { // a dead letter has been stored
			q.unstoredLetters--
			q.countWaiting(-1, m)
			q.finished = append(q.finished, r)
			continue
		}
		if w.confirmedBy == m {
			w.unconfirmed, w.confirmedBy = r.outcome != outcomeAcknowledged, nil
		}
		q.endLoan(m, w)
		switch r.outcome {
		case outcomeReturned:
			if returned == nil {
				returned = make(map[*worker][]*heldMessage)
			}
			returned[w] = append(returned[w], m)
			redelivered++
			continue
		case outcomeDead:
			q.countWaiting(1, m)
			q.deadLetter(m, r.cause)
		default:
			acknowledged++
			w.recordSuccess(m)
			q.forgetFailures(m)
			q.finished = append(q.finished, r)
		}
		q.dropIfEmpty(m.lane)
	}
	clear(results)
	q.spare = results[:0]
	for w, lost := range returned {
		q.recordFailure(w, lost)
		q.putBack(lost)
	}
	if g := q.group.Load(); g != nil && len(results) > 0 {
		g.completed.Add(int64(acknowledged))
		g.redelivered.Add(int64(redelivered))
	}
}

func (q *groupQueue) beginLoan(m *heldMessage, w *worker) {
	l := m.lane
	if l.inflight++; l.holder == nil {
		l.holder = w
		w.lanes++
	}
	w.recordLoan(m)
	w.countLoan(m, 1)
	if w.unconfirmed && w.confirmedBy == nil {
		w.confirmedBy = m
	}
}

func (q *groupQueue) endLoan(m *heldMessage, w *worker) {
	l := m.lane
	if l.inflight--; l.inflight == 0 {
		l.holder = nil
		w.lanes--
	}
	w.countLoan(m, -1)
	w.markReady()
}

// finish removes the finished messages from the queue.
func (q *groupQueue) finish() {
	q.session.mu.Lock()
	defer q.session.unlock()
	q.finishAllLocked()
}

func (q *groupQueue) finishAllLocked() {
	for _, r := range q.finished {
		q.forgetFailures(r.message)
		q.finishLocked(r)
	}
	clear(q.finished)
	q.finished = q.finished[:0]
}

// exchange removes the finished messages from the queue, and takes new ones if a worker may have room. It reports whether
// the queue may have more.
func (q *groupQueue) exchange(depth readDepth) (more bool) {
	n, paused := 0, q.share.Load().isPaused()
	if !paused && q.canSend(&q.waitingLanes) && q.mayReadAhead(depth) {
		n = takeBatch
	}
	s := q.session
	s.mu.Lock()
	q.finishAllLocked()
	batch, expiring := q.takeLocked(q.batch[:0], n)
	last := s.ended || !paused && s.queued() == 0
	s.unlock()
	if expiring {
		q.again.Store(true)
	}
	q.admitInOrder(batch, last)
	clear(batch)
	q.batch = batch
	return len(batch) == takeBatch
}

// readDepth is a percentage of the limits on reading ahead.
type readDepth int64

const (
	normalDepth readDepth = 100
	// probeDepth leaves a reserve for probes. Without it, a suspect whose key fills the limits could never be judged.
	probeDepth readDepth = 150
)

// hasMoreToRead reports whether a backlog is left that the group may read, for example once it is loaded from the store.
func (q *groupQueue) hasMoreToRead() bool {
	if !q.mayReadAhead(normalDepth) {
		return false
	}
	q.session.mu.Lock()
	defer q.session.mu.Unlock()
	return q.session.queued() >= takeBatch
}

// mayReadAhead reports whether the group may hold more messages. Each lane costs time in a pass, whereas the messages
// within one cost only memory.
func (q *groupQueue) mayReadAhead(depth readDepth) bool {
	scaled := func(limit int64) int64 { return limit * int64(depth) / 100 }
	if q.waitingBytes > scaled(scarceWaitingBytes) && q.server.memory.mustSpill() {
		return false
	}
	lanes := len(q.waitingLanes) + len(q.blamedLanes) + int(q.denied.Load()) + q.unstoredLetters
	maximumBytes := min(maximumWaitingBytes, q.options.Load().MaximumBytes/2, q.server.memory.limit()/4)
	return int64(lanes) < scaled(maximumWaitingLanes) && q.waitingBytes <= scaled(maximumBytes)
}

// canSend reports whether some worker may have room for a message of waitingLanes or blamedLanes.
func (q *groupQueue) canSend(list *[]*lane) bool {
	if list == &q.blamedLanes {
		return q.budget > 0 && slices.ContainsFunc(q.workers, (*worker).mayRetry)
	}
	return q.budget > 0 && slices.ContainsFunc(q.workers, (*worker).isAvailable)
}

// serveLanes sends the messages of waitingLanes or blamedLanes, starting at an index, while workers have room.
func (q *groupQueue) serveLanes(r *router, list *[]*lane, from int) {
	lanes := (*list)[from:]
	if len(lanes) == 0 {
		return
	}
	visited := 0
	defer func() { // also if a delivery check panics
		kept := slices.DeleteFunc(lanes[:visited], func(l *lane) bool { return l == nil || q.unlistIfServed(l) })
		*list = slices.Delete(*list, from+len(kept), from+visited)
	}()
	for ; visited < len(lanes) && q.canSend(list); visited++ {
		l := lanes[visited]
		if next := q.serve(r, l, list); next != list {
			lanes[visited] = nil
			q.moveLane(l, next)
		}
	}
}

func (q *groupQueue) moveLane(l *lane, to *[]*lane) {
	*to = append(*to, l)
	if to != &q.deniedLanes {
		q.again.Store(true) // this pass may have served that list already
		return
	}
	q.denied.Add(int64(l.waiting()))
}

// listFor returns the list for a lane that begins with a message.
func (q *groupQueue) listFor(m *heldMessage) *[]*lane {
	if m.level > 0 {
		return &q.blamedLanes
	}
	return &q.waitingLanes
}

// serve sends a lane's messages while a worker has room. It returns the list in which the lane belongs afterward.
func (q *groupQueue) serve(r *router, l *lane, list *[]*lane) *[]*lane {
	for l.first != nil && q.budget > 0 && q.served == q.share.Load() { // a rescan follows a change of the filter
		m := l.first
		if q.isExpired(&m.delivery) {
			q.dropFirst(l, DropExpired)
			continue
		}
		if !q.matches(q.served, m.msg.Topic) {
			q.deadLetterFirst(l, causeFilterChanged)
			continue
		}
		q.updateLevel(m)
		if next := q.listFor(m); next != list {
			return next
		}
		if w := q.choose(l); w != nil {
			q.offer(r, l, w)
			continue
		}
		if l.holder != nil {
			return list
		}
		switch allowed, fits := q.anyAccepts(m); {
		case fits:
			return list
		case !allowed:
			return &q.deniedLanes
		}
		q.deadLetterFirst(l, causeTooLarge)
	}
	return list
}

// anyAccepts reports whether some worker is allowed to receive a message, and whether it also fits one of those.
func (q *groupQueue) anyAccepts(m *heldMessage) (allowed, fits bool) {
	for _, w := range q.workers {
		if w.sub != nil && w.sub.delivers(m.msg.Topic) {
			if allowed = true; w.fits(m) {
				return true, true
			}
		}
	}
	return allowed, false
}

// choose returns the worker for a lane's next message, or nil if it must wait. That is the available worker with the
// fewest lanes. A lane that has a holder stays there, but gets nothing more while another worker has far fewer lanes, so
// that it becomes free to move.
func (q *groupQueue) choose(l *lane) *worker {
	m, holder := l.first, l.holder
	if holder != nil && (!holder.isAvailableFor(m) || !holder.accepts(m)) {
		return nil
	}
	if home := q.homeOf(l); home != nil {
		if !home.isAvailableFor(m) || home.startsAt != 0 || holder != nil && holder != home {
			return nil
		}
		return home
	}
	var best *worker
	q.turn++
	for i := range q.workers {
		w := q.workers[uint(q.turn+i)%uint(len(q.workers))]
		if w.isAvailableFor(m) && (best == nil || w.lanes < best.lanes) && w.accepts(m) {
			if best = w; w.lanes == 0 {
				break
			}
		}
	}
	switch {
	case best == nil:
	case holder != nil && best.lanes+1 < holder.lanes:
		return nil
	case holder != nil:
		return holder
	}
	return best
}

// homeOf returns the only worker that may get a lane's next message, or nil if any may. No acknowledgment shows when a
// QoS 0 message has arrived, so it goes to the worker that its key hashes to. So do the key's other messages, until that
// worker has acknowledged a later one.
func (q *groupQueue) homeOf(l *lane) (home *worker) {
	m := l.first
	if !l.keyed || q.qosOf(m) > 0 && !slices.ContainsFunc(q.workers, (*worker).keepsKeys) {
		return nil
	}
	var top uint64
	for _, w := range q.workers {
		h := maphash.Comparable(q.server.shares.seed, [2]string{l.key, w.session.clientID})
		if w.sub != nil && (home == nil || h > top) && w.accepts(m) {
			home, top = w, h
		}
	}
	if home == nil || q.qosOf(m) > 0 && !home.keepsKeys() {
		return nil
	}
	return home
}

// keepsKeys reports whether QoS 0 messages of the keys that hash to the worker may not have arrived yet.
func (w *worker) keepsKeys() bool { return w.unconfirmed || w.startsAt != 0 }

// offer gives a lane's next message to a worker, or else marks that worker as having no room.
func (q *groupQueue) offer(r *router, l *lane, w *worker) {
	m := l.first
	if m.level == strikeLevel && w.mustTakeOverdue() {
		w.tookOverdue, w.catchUp = true, q.countUnblamed()
		return
	}
	if m.level > 0 && !w.fitsBatch(m) {
		w.draining = true
		return
	}
	qos := w.qosFor(m)
	if !w.take(r, m, qos) {
		return
	}
	q.budget--
	w.advanceCatchUp(1)
	q.pop(l)
	switch qos {
	case 0:
		q.finished = append(q.finished, result{message: m, outcome: outcomeSentOnce})
		q.countCompleted()
		w.unconfirmed, w.confirmedBy = true, nil
	case 1:
		q.beginLoan(m, w)
	default:
		q.moveToWorker(m, w.sub)
	}
}

func (q *groupQueue) countCompleted() {
	if g := q.group.Load(); g != nil {
		g.completed.Add(1)
	}
}

// updateWorkers makes each connected subscriber a worker, except one that was granted QoS 0 before the group was declared.
// One that has left stays listed while it has messages.
func (q *groupQueue) updateWorkers() {
	known, joined := make(map[*Client]*worker, len(q.workers)), make(map[*worker]bool, len(q.workers))
	now, unconfirmed := q.server.clock.Now(), false
	for _, w := range q.workers {
		known[w.client], joined[w], w.sub = w, w.sub != nil, nil
		unconfirmed = unconfirmed || w.unconfirmed && !w.gone.Load()
	}
	q.served = q.share.Load()
	if q.served != nil && q.group.Load() != nil {
		q.server.reserveLoanIDs()
		for _, sub := range q.served.subscribers.all() {
			sub.session.reserveAhead()
			c := sub.session.online.Load()
			if c == nil || sub.qos == 0 {
				continue
			}
			w := known[c]
			if w == nil || w.gone.Load() {
				w = q.addWorker(sub.session, c)
				known[c], q.workers = w, append(q.workers, w)
				w.beginCatchUp(now)
			}
			if !joined[w] && unconfirmed {
				w.startsAt = now + instant(joinDelay)
			} else if w.startsAt <= now {
				w.startsAt = 0
			}
			w.sub, w.ids = sub, sub.ids()
			w.markReady()
		}
	}
	q.workers = slices.DeleteFunc(q.workers, func(w *worker) bool { return w.sub == nil && w.lanes == 0 && w.retire() })
	listed := slices.Clone(q.workers)
	q.listed.Store(&listed)
}

// listedWorkers returns the workers for callers outside a pass.
func (q *groupQueue) listedWorkers() []*worker {
	if list := q.listed.Load(); list != nil {
		return *list
	}
	return nil
}
