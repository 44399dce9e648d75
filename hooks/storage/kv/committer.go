package kv

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// Group commit works as follows.
//
//   - Submit copies a batch into the last group of the queue (group.go), and wakes the run goroutine unless
//     the submission is lazy.
//   - Under concurrent load, run first waits briefly for the group to fill (commit_delay.go).
//   - run applies the oldest group with one Apply, synced if any submission requires it. New submissions
//     meanwhile collect in the next group.
//   - run calls each submission's done function, in order.
//
// If the disk is full, the group is applied again without the submissions that add data (commitRemovals). Any
// other write error fails the engine handle, which is closed and reopened in the background (failHandle).
// Readers use the current handle directly (handle.go).

// Level is the durability that a submission waits for.
type Level uint8

const (
	// Sync submissions are done when they are on the disk.
	Sync Level = iota
	// Written submissions are done when the engine has them, and wait for no
	// sync: they survive a process crash, but maybe not a machine crash.
	Written
	// Lazy submissions do not trigger a write: they are written with the next non-lazy one, or are written
	// without a sync after Options.LazyDelay or LazyBytes. A crash may lose those that were written alone.
	Lazy
)

// Options configures a Committer. Zero fields mean the default.
type Options struct {
	MaxBatch    int           // submissions in one Apply; 4096
	MaxBytes    int           // bytes in one Apply, unless one submission is larger; 1 MiB
	LazyDelay   time.Duration // the longest a Lazy submission waits; 50 ms
	LazyBytes   int           // bytes of Lazy submissions that are written at once; 256 KiB
	ReopenAfter time.Duration // the first pause before a failed store is reopened; 100 ms
	ReopenMax   time.Duration // pauses double up to this; 10 s

	// OnState is called on every state change, on the Committer's own
	// goroutines, with the error that the store failed with, the error of a
	// failed attempt to reopen it, or nil when it has recovered. It must not
	// block and must not call Close.
	OnState func(err error)
}

// Committer is the only writer of a store. It joins the batches of any number
// of submitters into one Apply with one sync, while the next ones accumulate.
//
// Order: submissions take effect, and their done functions are called, in the
// order of the Submit calls, whatever their level and result.
//
// Failure: when Apply fails, and the store did not merely refuse, that batch and
// every waiting one completes with an error that matches ErrFailed, and so does
// every later one, while the Committer closes the handle, which is never used
// again, and opens a new one with backoff. What the failed batch did is unknown:
// it may be found in the store after reopening, whole or not at all.
//
// An error that matches ErrFenced is final, whether from Apply or from open: the store
// is not opened again, and later submissions get that error.
type Committer struct {
	open     func() (KV, error)
	opts     Options
	counters counters
	pending  atomic.Int64 // bytes
	waiting  atomic.Int64 // submissions
	full     atomic.Bool
	started  time.Time
	applying atomic.Int64 // when the current Apply began, in nanoseconds since started; 0 if none

	wake chan struct{} // capacity 1: there is work to do
	wg   sync.WaitGroup

	unsynced atomic.Bool // something was applied but not synced
	barrier  Batch       // makes an engine sync, and changes nothing
	delay    commitDelay

	mu        sync.Mutex
	queue     []*group // in submission order; the last one is being filled
	free      []*group // a few empty groups for reuse
	lazyTimer *time.Timer
	lazyDue   bool
	urgent    bool // something in queue must not wait
	closing   bool
	closed    bool
	closeErr  error
	done      chan struct{} // closed when everything has ended

	handle handle
}

// NewCommitter opens a store with open and starts its Committer, or returns
// open's error. open is called again, from another goroutine, whenever the store
// has failed.
func NewCommitter(open func() (KV, error), opts Options) (*Committer, error) {
	opts.fill()
	store, err := open()
	if err != nil {
		return nil, err
	}
	c := &Committer{open: open, opts: opts, wake: make(chan struct{}, 1), done: make(chan struct{}), started: time.Now()}
	c.barrier.Delete([]byte{0}) // a key that is never used
	c.handle.set(store, nil)
	c.lazyTimer = time.AfterFunc(time.Hour, c.lazyTimeout)
	c.lazyTimer.Stop()
	c.delay.full = make(chan struct{}, 1)
	c.wg.Go(c.run)
	return c, nil
}

func (o *Options) fill() {
	set := func(v *int, def int) {
		if *v <= 0 {
			*v = def
		}
	}
	set(&o.MaxBatch, 4096)
	set(&o.MaxBytes, 1<<20)
	set(&o.LazyBytes, 256<<10)
	wait := func(v *time.Duration, def time.Duration) {
		if *v <= 0 {
			*v = def
		}
	}
	wait(&o.LazyDelay, 50*time.Millisecond)
	wait(&o.ReopenAfter, 100*time.Millisecond)
	wait(&o.ReopenMax, 10*time.Second)
	if o.OnState == nil {
		o.OnState = func(error) {}
	}
}

// Submit queues b and returns at once; b is copied and may be reused. done, which may be nil, is called
// exactly once, on the Committer's goroutine, with the result. It must not block and must not call Close, but
// may call Submit. After Close it is called with ErrClosed before Submit returns.
//
// Submit applies no backpressure: the caller must watch Pending and stop reading from its clients while it is
// too high.
func (c *Committer) Submit(b *Batch, level Level, done func(error)) {
	if !c.Offer(b, level, done) && done != nil {
		done(ErrClosed)
	}
}

// Offer is like Submit, for a caller that holds a lock that done may need. After Close it returns false and
// does not call done.
func (c *Committer) Offer(b *Batch, level Level, done func(error)) bool {
	c.mu.Lock()
	if c.closing {
		c.mu.Unlock()
		return false
	}
	g := c.openGroupLocked(b.Size())
	g.add(b, level, done)
	c.pending.Add(int64(b.Size()))
	c.waiting.Add(1)
	wake := c.scheduleLocked(g, level)
	c.mu.Unlock()
	if wake {
		c.signal()
	}
	return true
}

// Pending returns the bytes submitted and not yet done.
func (c *Committer) Pending() int64 { return c.pending.Load() }

// PendingSubmissions returns the number of submissions that are not done yet.
func (c *Committer) PendingSubmissions() int64 { return c.waiting.Load() }

// Settled reports whether all submissions are done and have reached a level, so that an empty one would do nothing.
func (c *Committer) Settled(level Level) bool {
	return c.waiting.Load() == 0 && (level != Sync || !c.unsynced.Load())
}

// Full reports whether the last submission which stores anything found no space.
func (c *Committer) Full() bool { return c.full.Load() }

// Waits returns how long the current write has been running, 0 if there is none: a hung disk
// returns no error.
func (c *Committer) Waits() time.Duration {
	if began := c.applying.Load(); began > 0 {
		return time.Since(c.started) - time.Duration(began)
	}
	return 0
}

// Close writes and syncs everything submitted so far, Lazy ones too, waits for
// their done functions, closes the store and returns the first error of these
// steps. Later calls wait for the first and return the same.
func (c *Committer) Close() error {
	c.mu.Lock()
	c.closing, c.urgent = true, true
	c.mu.Unlock()
	c.signal()
	c.wg.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closeErr
}

// openGroupLocked returns the group to add a submission of size bytes to. The caller holds c.mu.
func (c *Committer) openGroupLocked(size int) *group {
	if n := len(c.queue); n > 0 {
		g := c.queue[n-1]
		if len(g.waiters) < c.opts.MaxBatch && g.batch.Size()+size <= c.opts.MaxBytes {
			return g
		}
	}
	var g *group
	if n := len(c.free); n > 0 {
		g, c.free = c.free[n-1], c.free[:n-1]
	} else {
		g = new(group)
	}
	g.since = time.Now()
	c.queue = append(c.queue, g)
	return g
}

// scheduleLocked reports whether the loop must be woken for the submission just added to g, and arms the
// timer for the first lazy one. The caller holds c.mu.
func (c *Committer) scheduleLocked(g *group, level Level) bool {
	if c.urgent {
		c.delay.submitted(len(c.queue), g.awaited)
		return false // the loop has already been woken
	}
	if level != Lazy || len(c.queue) > 1 || g.batch.Size() >= c.opts.LazyBytes {
		c.urgent = true
		return true
	}
	if !c.lazyDue {
		c.lazyDue = true
		c.lazyTimer.Reset(c.opts.LazyDelay)
	}
	return false
}

// lazyTimeout runs on the timer's goroutine.
func (c *Committer) lazyTimeout() {
	c.mu.Lock()
	c.urgent = true
	c.mu.Unlock()
	c.signal()
}

func (c *Committer) signal() { wakeup.Signal(c.wake) }

// run is started by NewCommitter and ends when Close was called and the queue is
// empty. It owns the group being applied and calls every done function.
func (c *Committer) run() {
	defer close(c.done)
	for {
		select {
		case <-c.wake:
		case err := <-c.handle.fenced():
			_ = c.failHandle(err) // reported to OnState and to later submitters
		}
		for g := c.next(); g != nil; g = c.next() {
			began := time.Now()
			c.commit(g)
			c.delay.record(g, time.Since(began))
			c.recycle(g)
		}
		c.mu.Lock()
		ended := c.closing && len(c.queue) == 0
		c.mu.Unlock()
		if ended {
			c.end()
			return
		}
	}
}

// next returns the next group to write, after the commit delay, or nil if there is none.
func (c *Committer) next() *group {
	c.awaitGroup()
	return c.take()
}

// take removes the oldest group if there is reason to write, else returns nil.
func (c *Committer) take() *group {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.urgent || len(c.queue) == 0 {
		c.urgent = c.closing
		return nil
	}
	g := c.queue[0]
	n := copy(c.queue, c.queue[1:])
	c.queue[n] = nil
	c.queue = c.queue[:n]
	if c.lazyDue {
		c.lazyDue = false
		c.lazyTimer.Stop()
	}
	c.urgent = c.closing || c.stillUrgentLocked()
	g.sync = g.sync || c.closing
	return g
}

// stillUrgentLocked reports whether the groups left must be written at once, and arms the timer if they are
// lazy. The caller holds c.mu.
func (c *Committer) stillUrgentLocked() bool {
	switch {
	case len(c.queue) == 0:
		return false
	case len(c.queue) > 1 || c.queue[0].awaited > 0:
		return true
	}
	c.lazyDue = true
	c.lazyTimer.Reset(c.opts.LazyDelay)
	return false
}

// maxFree groups are kept: one being written, one filling, and sometimes one waiting.
const maxFree = 3

func (c *Committer) recycle(g *group) {
	g.reset()
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.free) < maxFree && cap(g.batch.buf) <= 2*c.opts.MaxBytes {
		c.free = append(c.free, g)
	}
}

// commit applies g and calls its done functions.
func (c *Committer) commit(g *group) {
	err := c.apply(&g.batch, g.sync)
	if errors.Is(err, ErrNoSpace) && g.batch.Grows() {
		c.full.Store(true)
		c.commitRemovals(g, err)
		return
	}
	if err == nil && g.batch.Grows() {
		c.full.Store(false)
	}
	c.pending.Add(-int64(g.size))
	c.waiting.Add(-int64(len(g.waiters)))
	c.counters.group(g, err)
	for _, w := range g.waiters {
		w.finish(err)
	}
}

// commitRemovals handles a nearly full disk. Submissions that store data are
// refused. Those that only remove are written, since nothing else frees space, and
// so are those that replace earlier records, which clients need in order to collect
// their messages.
func (c *Committer) commitRemovals(g *group, refusal error) {
	var removals Batch
	for i := range g.waiters {
		w := &g.waiters[i]
		w.grows = w.grows && !c.replaces(g.batch.buf[w.start:w.end])
		if w.err == nil && !w.grows {
			removals.buf = append(removals.buf, g.batch.buf[w.start:w.end]...)
			removals.n += w.ops
		}
	}
	err := c.apply(&removals, g.sync)
	c.pending.Add(-int64(g.size))
	c.waiting.Add(-int64(len(g.waiters)))
	c.counters.group(g, refusal)
	for _, w := range g.waiters {
		if w.grows {
			w.finish(refusal)
		} else {
			w.finish(err)
		}
	}
}

// maxReplacementGrowth is how many bytes larger a record may be than the one it replaces on a full disk.
const maxReplacementGrowth = 8 << 10

// replaces reports whether the operations put no record that is new or much larger.
func (c *Committer) replaces(operations []byte) bool {
	var old []byte
	for op := range (&Batch{buf: operations}).Ops() {
		if op.Kind != Put {
			continue
		}
		var err error
		if old, err = c.Get(op.Key, old[:0]); err != nil || len(op.Value) > len(old)+maxReplacementGrowth {
			return false
		}
	}
	return true
}

// apply writes b to the current handle, and fails the handle on the first write error.
func (c *Committer) apply(b *Batch, durable bool) error {
	store, err := c.handle.writer()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotTried, err)
	}
	if b.Len() == 0 {
		if !durable || !c.unsynced.Load() {
			return nil
		}
		b = &c.barrier // an empty submission waits for the earlier ones
	}
	began := time.Now()
	c.applying.Store(max(1, int64(began.Sub(c.started))))
	err = store.Apply(b, durable)
	c.applying.Store(0)
	c.counters.applied(b, time.Since(began), err)
	if err == nil {
		c.unsynced.Store(!durable)
	}
	if err == nil || Refused(err) {
		return err
	}
	return c.failHandle(err)
}

// failHandle stops using the current handle, closes and reopens it in the background, and returns the error
// that all callers get until then.
func (c *Committer) failHandle(err error) error {
	store, _ := c.handle.writer() // still healthy at this point
	if !errors.Is(err, ErrFailed) {
		err = fmt.Errorf("%w: %w", ErrFailed, err)
	}
	c.handle.fail(err)
	c.opts.OnState(err)
	c.wg.Go(func() {
		c.handle.drain()
		if err := store.Close(); err != nil {
			c.opts.OnState(fmt.Errorf("close failed store: %w", err))
		}
		if !errors.Is(err, ErrFenced) {
			c.reopen()
		}
	})
	return err
}

// reopen is started by failHandle. It returns when the store is open again or lost, or the Committer is done.
func (c *Committer) reopen() {
	pauses := retry.Backoff{First: c.opts.ReopenAfter, Longest: c.opts.ReopenMax}
	for pauses.Wait(c.done) {
		store, err := c.open()
		if err == nil {
			c.counters.reopens.Add(1)
			c.reopened(store)
			return
		}
		err = fmt.Errorf("reopen store: %w", err)
		if errors.Is(err, ErrFenced) {
			c.handle.fail(err)
			c.opts.OnState(err)
			return
		}
		c.opts.OnState(err)
	}
}

// reopened installs the new handle, or closes it if it is no longer wanted.
func (c *Committer) reopened(store KV) {
	c.mu.Lock()
	closed := c.closed
	if !closed {
		c.handle.set(store, nil)
	}
	c.mu.Unlock()
	if !closed {
		c.opts.OnState(nil)
		c.signal() // run is waiting for a result from this handle
	} else if err := store.Close(); err != nil {
		c.opts.OnState(fmt.Errorf("close reopened store: %w", err))
	}
}

// end closes the store after the last group. No lock is held while it waits for readers, which may call
// Submit.
func (c *Committer) end() {
	c.mu.Lock()
	c.closed = true
	c.lazyTimer.Stop()
	c.mu.Unlock()
	store, err := c.handle.writer()
	c.handle.fail(ErrClosed)
	if err == nil { // otherwise failHandle closes the store
		c.handle.drain()
		err = store.Close()
	}
	c.mu.Lock()
	c.closeErr = err
	c.mu.Unlock()
}
