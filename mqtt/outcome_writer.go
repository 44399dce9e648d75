package mqtt

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// outcomeWriter stores outcomes in batches, and removes their deliveries from the store in the same commit. Its goroutine
// runs while there is work. It waits for the store, but never for a collector's queue or target.
type outcomeWriter struct {
	server   *Server
	index    atomic.Pointer[outcomeIndex] // nil if nobody collects outcomes
	bytes    atomic.Int64                 // memory of the outcomes that are not stored yet
	lastTime atomic.Int64                 // see uniqueTime

	mu                  sync.Mutex
	pending             []*messageOutcome
	running             bool
	submitted, finished uint64
	err                 error         // of the last attempt
	attempted           chan struct{} // closed after the next attempt; nil if nobody waits
}

const (
	// outcomeOverhead is the memory of a pending outcome without its message.
	outcomeOverhead = 224
	// From outcomeSpillBytes on, a pending outcome leaves its message in the store. From maximumOutcomeBytes on, which is
	// more than a million of those, or from a quarter of the memory budget, it is dropped.
	outcomeSpillBytes   = 4 << 20
	maximumOutcomeBytes = 256 << 20
	// maximumOutcomeBatch and maximumLoadedBytes limit one commit.
	maximumOutcomeBatch = 2048
)

func (w *outcomeWriter) isActive() bool { return w.index.Load() != nil }

// uniqueTime returns at, or the next microsecond that no outcome has had. Targets may identify a message by its publisher
// and time, and the outcomes of a message have the same publisher.
func (w *outcomeWriter) uniqueTime(at time.Time) time.Time {
	for {
		last, next := w.lastTime.Load(), at.UnixMicro()             //arch:ok it is told
		if next <= last && last-next < time.Minute.Microseconds() { // otherwise the clock was set back
			next = last + 1
		}
		if w.lastTime.CompareAndSwap(last, next) {
			return time.UnixMicro(next) //arch:ok it is told
		}
	}
}

// reserve charges the memory of an outcome, and returns false if there is too little.
func (w *outcomeWriter) reserve(o *messageOutcome, isStored bool) bool {
	used, budget := w.bytes.Load(), w.server.memory.limit()
	if used >= maximumOutcomeBytes || used >= max(budget/4, 2*outcomeSpillBytes) {
		return false
	}
	o.size = outcomeOverhead
	if isStored && used >= outcomeSpillBytes {
		o.msg = nil
	} else {
		o.size += o.msg.size()
	}
	w.bytes.Add(o.size)
	return true
}

// beginLeaving leaves the removal of a delivery from the store to the outcomeWriter. s.mu is held.
func (s *session) beginLeaving(seq uint64, o *messageOutcome) {
	b := s.backlog
	if b.leaving == nil {
		b.leaving = make(map[uint64]*messageOutcome)
	}
	b.leaving[seq], o.source = o, durableDelivery{s, seq}
	if b.commitDone(seq) { // otherwise completeDelivery submits it, so that the removal follows the write
		s.server.outcomes.submit(o)
	}
}

func (w *outcomeWriter) submit(o *messageOutcome) {
	w.mu.Lock()
	w.pending = append(w.pending, o)
	w.submitted++
	wasRunning := w.running
	w.running = true
	w.mu.Unlock()
	if !wasRunning {
		w.server.spawn(w.run) // if the server has stopped, closeStore calls it
	}
}

// flush waits until everything that has been submitted is stored. After an error, the writer keeps trying.
func (w *outcomeWriter) flush(ctx context.Context) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for target := w.submitted; w.finished < target; {
		if err != nil {
			return err
		}
		if w.attempted == nil {
			w.attempted = make(chan struct{})
		}
		attempted := w.attempted
		w.mu.Unlock()
		err = w.server.awaitClosed(ctx, attempted)
		w.mu.Lock()
		err = errors.Join(err, w.err)
	}
	return nil
}

// recordAttempt removes the first n pending outcomes, and wakes flush.
func (w *outcomeWriter) recordAttempt(n int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.pending[:n])
	w.pending, w.finished, w.err = w.pending[n:], w.finished+uint64(n), err
	if w.attempted != nil {
		close(w.attempted)
		w.attempted = nil
	}
}

// peek returns the oldest pending outcomes. If there are none, the caller must exit.
func (w *outcomeWriter) peek() []*messageOutcome {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.pending) == 0 {
		w.pending, w.running = nil, false
	}
	return w.pending[:min(len(w.pending), maximumOutcomeBatch)]
}

// outcomeBatch is the content of one commit.
type outcomeBatch struct {
	outcomes []*messageOutcome // their deliveries are removed
	messages []collectorMessage
	// leftovers are the messages of earlier attempts that may have been stored. They are not rolled back on their own,
	// since the deliveries would then be gone without an outcome.
	leftovers []durableDelivery
}

// run writes batches until none is left, or until the store fails after the server has stopped.
func (w *outcomeWriter) run() {
	for pending := w.peek(); len(pending) > 0; pending = w.peek() {
		var batch outcomeBatch
		if !w.retry(func() error { return w.fill(&batch, pending) }) || !w.retry(func() error { return w.write(&batch) }) {
			return
		}
		w.finish(batch.outcomes)
		w.recordAttempt(len(batch.outcomes), nil)
	}
}

// retry calls f until it succeeds. It returns false if the server stops first.
func (w *outcomeWriter) retry(f func() error) bool {
	for err := f(); err != nil; err = f() {
		w.recordAttempt(0, err)
		if !w.server.wait(repairPause) {
			return false
		}
	}
	return true
}

// fill evaluates pending outcomes until the batch is full. After an error, it continues where it has stopped.
func (w *outcomeWriter) fill(batch *outcomeBatch, pending []*messageOutcome) error {
	var bytes int64
	for i := len(batch.outcomes); i < len(pending) && bytes < maximumLoadedBytes; i++ {
		o, before := pending[i], len(batch.messages)
		if o.msg == nil && len(o.collectors) > 0 {
			err := w.load(pending[i:])
			if err != nil && w.server.options.Store.Err() != nil {
				return err
			}
		}
		if o.msg == nil {
			o.countLost(DropNotStored)
		} else {
			o.at = w.uniqueTime(o.at)
			batch.messages = o.appendMessages(batch.messages, w.server)
			bytes += o.msg.size()
		}
		for _, m := range batch.messages[before:] {
			bytes += int64(len(m.msg.Payload))
		}
		batch.outcomes = pending[:i+1]
	}
	return nil
}

// load reads the message of the first outcome from the store, and those of the next ones that follow it in its queue.
func (w *outcomeWriter) load(list []*messageOutcome) error {
	first, n := list[0].source, 1
	for n < len(list) && list[n].source == (durableDelivery{first.session, first.seq + uint64(n)}) {
		n++
	}
	var bytes int64
	return w.server.options.Store.Queue(first.session.backlog.sessionID, first.seq, first.seq+uint64(n), func(d *StoredDelivery) bool {
		if o := list[d.Reference.Place-first.seq]; !d.Released {
			o.msg = w.server.storedMessage(&d.Body)
			bytes += o.msg.size()
		}
		return bytes < maximumLoadedBytes
	})
}

// write stores a batch. A full store must still be able to drain, so it gets the removals first, and then the messages if
// they fit.
func (w *outcomeWriter) write(batch *outcomeBatch) error {
	err := w.commit(batch, batch.messages)
	if !errors.Is(err, ErrStoreFull) {
		return err
	}
	if err := w.commit(batch, nil); err != nil {
		return err
	}
	if err := w.commit(batch, batch.messages); !errors.Is(err, ErrStoreFull) {
		return err
	}
	for _, m := range batch.messages {
		m.to.countLostOutcome(DropNotStored)
	}
	return nil
}

// commit queues messages, removes the batch's deliveries, and waits for the result.
func (w *outcomeWriter) commit(batch *outcomeBatch, messages []collectorMessage) error {
	s := w.server
	r := router{server: s}
	r.queueOutcomeMessages(messages)
	r.flush()
	if s.options.Store == nil {
		return nil
	}
	st, level := r.begin(), StoreWritten
	for _, o := range batch.outcomes {
		level = min(level, o.removeSource(st.tx, messages != nil))
	}
	for _, k := range batch.leftovers {
		st.tx.Dequeue(k.session.backlog.sessionID, k.seq)
	}
	attempt, completed := &move{ofOutcomes: true}, make(chan struct{})
	st.move, st.completed = attempt, completed
	if err := <-r.commitAwaited(level); err != nil {
		if closed := s.awaitClosed(context.Background(), completed); closed != nil {
			return closed
		}
		batch.leftovers = append(batch.leftovers, attempt.sources...)
		return err
	}
	for _, k := range batch.leftovers {
		k.session.finishMoveOut(k.seq, nil)
	}
	batch.leftovers = nil
	return nil
}

// removeSource adds the removal of the outcome's delivery to tx, and returns the level that the commit needs.
//
// A QoS 2 flow in progress needs a record, which a full store may refuse. A commit without messages leaves that to
// finishLeaving, so that it cannot hold up the deletions.
func (o *messageOutcome) removeSource(tx StoreTx, hasMessages bool) StoreLevel {
	s, seq := o.source.session, o.source.seq
	if s == nil {
		return StoreLazy
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	o.wasInFlight = s.window.hasSeq(seq)
	if !o.wasInFlight {
		tx.Dequeue(s.backlog.sessionID, seq)
	} else if hasMessages {
		tx.Release(s.backlog.sessionID, seq, s.backlog.total)
	}
	switch o.reason {
	case "", reasonBridged: // it stays true if a power failure brings the message back
		return StoreLazy
	case DropPurged.String(), reasonPurgedSent:
		return StoreSynced
	}
	return s.storeLevel()
}

// finish tells the sessions that the outcomes are stored. Consecutive ones of a session share its lock and its commit.
func (w *outcomeWriter) finish(list []*messageOutcome) {
	for _, o := range list {
		w.bytes.Add(-o.size)
	}
	for len(list) > 0 {
		s := list[0].source.session
		n := slices.IndexFunc(list, func(o *messageOutcome) bool { return o.source.session != s })
		if n < 0 {
			n = len(list)
		}
		if s != nil && s.finishLeaving(list[:n]) {
			s.sendWaiting()
		}
		list = list[n:]
	}
}

// finishLeaving ends the "leaving" state of deliveries. It reports whether it has continued a QoS 2 flow.
func (s *session) finishLeaving(list []*messageOutcome) (continued bool) {
	s.mu.Lock()
	defer s.unlock()
	b := s.backlog
	for _, o := range list {
		seq := o.source.seq
		delete(b.leaving, seq)
		switch {
		case s.window.hasSeq(seq):
			s.storeDeferredRelease(s.window.find(packetIDFor(seq)))
			continued = true
		case o.wasInFlight:
			s.dequeue(seq)
		default:
			b.markDeleted(seq)
		}
	}
	if len(b.leaving) == 0 {
		b.leaving = nil
	}
	s.eraseIfDrained()
	return continued
}

// awaitClosed waits until a channel is closed, ctx ends, or the server stops.
func (s *Server) awaitClosed(ctx context.Context, c <-chan struct{}) error {
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-s.done:
		return ErrServerClosed
	}
}
