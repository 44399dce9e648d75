package logfile

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/slowness"
)

// Queue keeps a slow or blocked output from delaying those who log. While the output is quick, Write waits for it, so
// that a crash loses no line. Otherwise lines are queued, and the oldest are dropped if there are too many.
type Queue struct {
	// Out and OnDropped are set before the first use. OnDropped is called once the output has caught up, and may log.
	Out       io.Writer
	OnDropped func(lines int64)

	meter   slowness.Meter
	dropped atomic.Int64
	failing atomic.Bool
	writes  atomic.Int64 // that have returned

	mu          sync.Mutex
	lines       [][]byte
	size        int
	unreported  int64
	idle        chan struct{} // closed when everything is written; nil if it is
	behind      bool          // Write does not wait until the queue is empty, and behindUntil has passed
	behindUntil time.Time
	slowWrites  int // consecutive
}

const (
	maxQueuedBytes = 4 << 20
	// maxBatchBytes is the size up to which a write to a pipe is atomic on Linux; see pipe(7).
	maxBatchBytes = 4096

	// After a line has taken maxWait, or maxSlowWrites in a row have taken slowWrite, nobody waits for behindTime.
	maxWait       = 250 * time.Millisecond
	slowWrite     = 5 * time.Millisecond
	maxSlowWrites = 4
	behindTime    = 10 * time.Second
)

// errBlocked is returned by Flush if lines remain queued.
var errBlocked = errors.New("the log's output is blocked or too slow")

// Write queues a line. It never fails.
func (q *Queue) Write(line []byte) (int, error) {
	mayWait := q.add(bytes.Clone(line))
	if mayWait && q.Flush(maxWait) != nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.fallBehindLocked()
	}
	return len(line), nil
}

func (q *Queue) add(line []byte) (mayWait bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) > 0 && q.size+len(line) > maxQueuedBytes {
		q.popLocked()
		q.unreported++
		q.dropped.Add(1)
	}
	q.lines, q.size = append(q.lines, line), q.size+len(line)
	if q.idle == nil {
		q.idle, q.behind = make(chan struct{}), q.behind && time.Now().Before(q.behindUntil)
		go q.drain() //arch:ok it ends when the queue is empty; see Idle
	}
	return !q.behind
}

func (q *Queue) popLocked() []byte {
	line := q.lines[0]
	q.lines[0], q.lines, q.size = nil, q.lines[1:], q.size-len(line)
	return line
}

func (q *Queue) fallBehindLocked() { q.behind, q.behindUntil = true, time.Now().Add(behindTime) }

func (q *Queue) drain() {
	defer q.meter.Begin().End() // an output that never catches up is slow, even if each write is quick
	for {
		switch batch, dropped := q.next(); {
		case batch != nil:
			began := time.Now()
			n, err := q.Out.Write(batch)
			q.writes.Add(1)
			q.failing.Store(err != nil && n < len(batch))
			q.dropped.Add(int64(bytes.Count(batch[n:], []byte("\n"))))
			q.recordWrite(time.Since(began))
		case dropped > 0:
			q.OnDropped(dropped)
		default:
			return
		}
	}
}

// next returns lines to write, or else a loss to report. Without either, the queue has become idle.
func (q *Queue) next() (batch []byte, dropped int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case len(q.lines) > 0:
		for batch = []byte{}; len(q.lines) > 0 && (len(batch) == 0 || len(batch)+len(q.lines[0]) <= maxBatchBytes); {
			batch = append(batch, q.popLocked()...)
		}
	case q.unreported > 0:
		dropped, q.unreported = q.unreported, 0
	default:
		close(q.idle)
		q.idle, q.lines = nil, nil
	}
	return batch, dropped
}

func (q *Queue) recordWrite(took time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.slowWrites++
	if took < slowWrite {
		q.slowWrites = 0
	}
	if q.slowWrites >= maxSlowWrites {
		q.fallBehindLocked()
	}
}

// Idle returns a channel that is closed when the queue has become empty, or nil if it is empty.
func (q *Queue) Idle() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.idle
}

// Flush waits until the queue is empty, or returns errBlocked.
func (q *Queue) Flush(timeout time.Duration) error {
	idle := q.Idle()
	if idle == nil {
		return nil
	}
	select {
	case <-idle:
		return nil
	case <-time.After(timeout):
		return errBlocked
	}
}

// FlushUnlessStalled waits until the queue is empty, however slow the output is. It returns errBlocked after an interval
// in which the output has accepted nothing.
func (q *Queue) FlushUnlessStalled(interval time.Duration) error {
	for {
		before := q.writes.Load()
		err := q.Flush(interval)
		if err == nil || q.writes.Load() == before {
			return err
		}
	}
}

// IsSlow reports whether the output is slow or blocked, or has refused the last line.
func (q *Queue) IsSlow() bool { return q.failing.Load() || q.meter.IsSlow() }

// Dropped returns the number of lines that were dropped.
func (q *Queue) Dropped() int64 { return q.dropped.Load() }
