package kv

import "time"

// group is what goes into one Apply. The Committer's queue owns it while it
// fills, its loop while it is written.
type group struct {
	batch   Batch
	waiters []waiter
	size    int       // bytes submitted, including rejected submissions
	sync    bool      // at least one submission has the level Sync
	awaited int       // submissions that are not lazy
	since   time.Time // when the first submission arrived
}

// waiter is one submission: its part of the batch and its callback.
type waiter struct {
	done       func(error)
	err        error // the batch was invalid, and was not added
	start, end int   // its bytes in group.batch.buf
	ops        int
	grows      bool
}

// add appends b, unless b has an error: then its submitter gets that error, in
// order, and the others are unaffected.
func (g *group) add(b *Batch, level Level, done func(error)) {
	w := waiter{done: done, err: b.Err(), start: g.batch.Size()}
	if w.err == nil {
		g.batch.Append(b)
		w.ops, w.grows = b.Len(), b.Grows()
	}
	w.end = g.batch.Size()
	g.waiters = append(g.waiters, w)
	g.size += b.Size()
	g.sync = g.sync || level == Sync
	if level != Lazy {
		g.awaited++
	}
}

func (g *group) reset() {
	g.batch.Reset()
	clear(g.waiters) // releases what the done functions reference
	g.waiters, g.size, g.sync, g.awaited = g.waiters[:0], 0, false, 0
}

func (w *waiter) finish(err error) {
	if w.err != nil {
		err = w.err
	}
	if w.done != nil {
		w.done(err)
	}
}
