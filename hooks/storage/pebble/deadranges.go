package pebble

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// deadRanges tracks the deleted ranges of notebook records that have not been compacted yet, such as the
// oldest messages of a history. Left to itself, Pebble keeps them until their tombstones reach the last
// level, by which time the store has three times the size of its contents.
type deadRanges struct {
	wake chan struct{} // capacity 1; signaled when a range is added

	mu     sync.Mutex
	byRun  map[string]keySpan // one span covers all ranges of a run, see storage.RunEnd
	queues keySpan            // covers the deleted ranges of queues; see flushDeadQueues
}

type keySpan struct{ from, to string }

const (
	// A span is compacted when it takes this many bytes, and this fraction of the store.
	deadBytes, deadFraction = 8 << 20, 16
	// deadPause is the pause after a compaction, as a multiple of the time it took, because a span may also
	// contain many live keys.
	deadPause = 4
	// maximumDeadRuns bounds the memory for a program with very many notebooks.
	maximumDeadRuns = 256
)

// add records the ranges that a committed batch has deleted.
func (d *deadRanges) add(b *kv.Batch) {
	for op := range b.Ops() {
		switch {
		case op.Kind != kv.DeleteRange || string(op.Key) >= string(op.Value):
		case storage.IsNote(op.Key):
			d.extend(string(storage.RunEnd(op.Key)), keySpan{string(op.Key), string(op.Value)})
		case len(op.Key) > 0 && slices.Contains(storage.QueuePrefixes(), op.Key[0]):
			d.extendQueues(keySpan{string(op.Key), string(op.Value)})
		}
	}
}

func (d *deadRanges) extendQueues(span keySpan) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if old := d.queues; old.from != "" {
		span = keySpan{min(old.from, span.from), max(old.to, span.to)}
	}
	d.queues = span
	d.signal()
}

func (d *deadRanges) signal() { wakeup.Signal(d.wake) }

func (d *deadRanges) extend(run string, span keySpan) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if old, found := d.byRun[run]; found {
		span = keySpan{min(old.from, span.from), max(old.to, span.to)}
	} else if len(d.byRun) >= maximumDeadRuns {
		clear(d.byRun)
	}
	d.byRun[run] = span
	d.signal()
}

// compactDeadRanges runs from Open until ctx is canceled. The fence may block it forever.
func (s *Store) compactDeadRanges(ctx context.Context) {
	d := &s.dead
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.wake:
		}
		began := time.Now()
		d.mu.Lock()
		spans, queues := maps.Clone(d.byRun), d.queues
		d.queues = keySpan{}
		d.mu.Unlock()
		s.flushDeadQueues(queues)
		var pause time.Duration
		for run, span := range spans {
			if errors.Is(s.compactDeadRun(ctx, run, span), errNoRoom) {
				pause = minBackoff
			}
		}
		retry.Wait(ctx.Done(), max(pause, deadPause*time.Since(began)))
	}
}

// flushDeadQueues frees the space of large queues that were deleted. They fill whole tables, which Pebble drops without
// reading them as soon as the deletion is in a table too. In a quiet store, that could take days.
func (s *Store) flushDeadQueues(span keySpan) {
	if span.from == "" {
		return
	}
	size, err := s.db.EstimateDiskUsage([]byte(span.from), []byte(span.to))
	if err == nil && size >= deadBytes && s.mayCompact() {
		_, err = s.db.AsyncFlush()
	}
	if err != nil {
		s.opts.Logger.Error("cannot reclaim space from deleted records", "store", s.opts.Dir, "err", err)
	}
}

// compactDeadRun compacts the span of a run if it is large enough. After errNoRoom, the span is scheduled again.
func (s *Store) compactDeadRun(ctx context.Context, run string, span keySpan) error {
	d := &s.dead
	size, err := s.db.EstimateDiskUsage([]byte(span.from), []byte(span.to))
	if err != nil || size < max(deadBytes, s.db.Metrics().DiskSpaceUsage()/deadFraction) {
		return err
	}
	d.mu.Lock()
	span = d.byRun[run]
	delete(d.byRun, run)
	d.mu.Unlock()
	if span.from == "" {
		return nil
	}
	err = errNoRoom
	if s.mayCompact() {
		err = s.db.Compact(ctx, []byte(span.from), []byte(span.to), false)
	}
	if errors.Is(err, errNoRoom) {
		d.extend(run, span)
	} else if err != nil && ctx.Err() == nil {
		s.opts.Logger.Error("cannot reclaim space from deleted records", "store", s.opts.Dir, "err", err)
	}
	return err
}
