package mqtt

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/publishermark"
	"github.com/linnetmq/linnet/mqtt/internal/dispatch"
)

// dispatcher runs the passes of a group's scheduler, for which groupQueue is the dispatch.Queue. Whoever has news runs a
// pass: a publisher, a worker's reader, or else groupQueue.run. Only one pass runs at a time, and it owns the fields that
// are not atomic. A pass holds no lock of its own, so it can lock the sessions in turn, and they can call hooks.
type dispatcher struct {
	running atomic.Bool
	again   atomic.Bool // there was news during the pass
	rescan  atomic.Bool // the workers or their permissions may have changed

	// These are copies for callers outside a pass.
	listed  atomic.Pointer[[]*worker]
	denied  atomic.Int64
	failing atomic.Pointer[failingSummary] // nil if no message is failing

	scheduler *dispatch.Scheduler
	router    *router     // of the caller of the running pass; may be nil
	served    *shareGroup // the subscription that the workers were found in
	workers   []*worker

	deferred      []*heldMessage // see consumers_adopt.go
	deferredBytes int64

	spare []dispatch.Result
	batch []*heldMessage
}

// dispatch runs a pass, or has one follow the pass that is running. r, which may be nil, flushes the workers' connections
// later. The caller must hold no lock.
func (q *groupQueue) dispatch(r *router) {
	if !q.running.CompareAndSwap(false, true) {
		q.again.Store(true)
		if !q.running.Load() {
			q.resume()
		}
		return
	}
	defer q.endPass() // also if a hook panics
	q.router = r
	q.pass()
}

func (q *groupQueue) pass() {
	needsReview := q.applyResults()
	if q.rescan.Load() && q.rescan.Swap(false) {
		needsReview = true
	}
	q.scheduler.SetOptions(q.schedulerOptions()) // after reading rescan, which follows a change of the options
	if needsReview {
		q.updateWorkers()
		q.scheduler.Review(dispatch.Review{Deleted: q.session.hasEnded(), Suspended: q.group.Load() == nil, Skip: q.takeSkips()})
		q.publishFailing()
	}
	q.scheduler.Serve()
	for _, w := range q.workers {
		w.flush(q.router)
	}
}

func (q *groupQueue) endPass() {
	q.router = nil
	q.publishFailing()
	if n := int64(q.scheduler.Denied()); n != q.denied.Load() {
		q.denied.Store(n)
	}
	needsPass := q.scheduler.NeedsPass()
	q.running.Store(false)
	if q.again.Swap(false) || needsPass {
		q.resume()
	}
}

func (q *groupQueue) schedulerOptions() dispatch.Options {
	o := q.options.Load()
	options := dispatch.Options{MaximumBytes: min(q.maximumBytes()/2, q.server.memory.limit()/4)}
	if o.DeadLetter != nil {
		options.MaximumAttempts, options.DeadLetterBlocking = o.MaximumAttempts, o.DeadLetterBlocking
	}
	return options
}

// report passes results to the next pass, which sees all of them or none. It may be called under a session's lock.
func (q *groupQueue) report(results ...dispatch.Result) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.results = append(q.results, results...)
}

// applyResults begins the scheduler's pass with the reported results, and counts them.
func (q *groupQueue) applyResults() (needsReview bool) {
	q.mu.Lock()
	results := q.results
	q.results = q.spare
	q.mu.Unlock()
	needsReview = q.scheduler.Begin(time.Duration(q.server.clock.Now()), results)
	var acknowledged, redelivered int64
	for _, r := range results {
		if r.Worker != nil {
			workerOf(r.Worker).markReady()
		}
		if r.Outcome == dispatch.Acknowledged {
			acknowledged++
		} else if r.Outcome.IsReturned() {
			redelivered++
		}
	}
	if g := q.group.Load(); g != nil && len(results) > 0 {
		g.completed.Add(acknowledged)
		g.redelivered.Add(redelivered)
	}
	clear(results)
	q.spare = results[:0]
	return needsReview
}

// Finish implements dispatch.Queue.
func (q *groupQueue) Finish(finished []dispatch.Result) {
	q.session.mu.Lock()
	defer q.session.unlock()
	q.finishAllLocked(finished)
}

func (q *groupQueue) finishAllLocked(finished []dispatch.Result) {
	q.publishFailing() // so that Info reports no message as failing that has left the queue
	for _, r := range finished {
		q.finishLocked(r)
	}
}

// Exchange implements dispatch.Queue. A paused group takes no messages.
func (q *groupQueue) Exchange(finished []dispatch.Result, n int) (taken int) {
	paused := q.share.Load().isPaused()
	if paused {
		n = 0
	}
	s := q.session
	s.mu.Lock()
	q.finishAllLocked(finished)
	batch, expiring := q.takeLocked(q.batch[:0], n)
	last := s.ended || (!paused && s.queued() == 0)
	s.unlock()
	if expiring {
		q.again.Store(true)
	}
	q.admitInOrder(batch, last)
	clear(batch)
	q.batch = batch
	return len(batch)
}

// admit gives a message from the queue to the scheduler.
func (q *groupQueue) admit(m *heldMessage) {
	switch mark, order := m.mark(), q.options.Load().Order; {
	case mark != 0 && mark < markAdopted:
		q.scheduler.AdmitDead(&m.Message, deadLetterCause(mark))
	case order == OrderByClient:
		q.scheduler.Admit(&m.Message, publisherKey(m.msg), true)
	default:
		q.scheduler.Admit(&m.Message, m.msg.Topic, order == OrderByTopic)
	}
}

// publisherKey identifies the client that has published a message, or has caused a rule to publish it.
func publisherKey(m *Message) string {
	if !publishermark.IsRule(m.Origin) {
		return m.Origin
	}
	properties, _ := m.Properties()
	return cmp.Or(publishermark.Find(properties.User), m.Origin)
}

// Count implements dispatch.Queue.
func (q *groupQueue) Count() (unread, held int) {
	q.session.mu.Lock()
	defer q.session.mu.Unlock()
	return q.session.queued(), q.held
}

// Expired implements dispatch.Queue.
func (q *groupQueue) Expired(m *dispatch.Message) bool { return q.isExpired(&heldOf(m).delivery) }

// Matches implements dispatch.Queue.
func (q *groupQueue) Matches(m *dispatch.Message) (matches, isCurrent bool) {
	return q.matches(q.served, m.Topic), q.served == q.share.Load()
}

// QoS implements dispatch.Queue.
func (q *groupQueue) QoS(m *dispatch.Message) byte { return q.qosOf(heldOf(m)) }

// MemoryIsScarce implements dispatch.Queue.
func (q *groupQueue) MemoryIsScarce() bool { return q.server.memory.mustSpill() }

func (q *groupQueue) countCompleted() {
	if g := q.group.Load(); g != nil {
		g.completed.Add(1)
	}
}

// updateWorkers makes each connected subscriber a worker, except one that was granted QoS 0 before the group was declared.
// One that has left stays listed while it has messages.
func (q *groupQueue) updateWorkers() {
	known, joined := make(map[*Client]*worker, len(q.workers)), make(map[*worker]bool, len(q.workers))
	unconfirmed := false
	for _, w := range q.workers {
		known[w.client], joined[w], w.sub = w, w.sub != nil, nil
		unconfirmed = unconfirmed || (w.IsUnconfirmed() && !w.gone.Load())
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
				q.scheduler.Add(&w.Worker)
			}
			w.Subscribed(!joined[w] && unconfirmed)
			w.sub, w.ids = sub, sub.ids()
			w.markReady()
		}
	}
	q.workers = slices.DeleteFunc(q.workers, func(w *worker) bool {
		retired := w.sub == nil && !w.HasLoans() && w.retire()
		if retired {
			q.scheduler.Remove(&w.Worker)
		}
		return retired
	})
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
