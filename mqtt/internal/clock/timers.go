package clock

import (
	"container/heap"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/pause"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// Timer calls its owner at a set instant, for example at the end of a Keep Alive, a session, a Will Delay
// Interval or a retained message. It costs a heap entry, but no goroutine or runtime timer. The zero value is
// stopped; set Owner before first use.
type Timer struct {
	at    Instant
	index int // position in the heap plus one; 0 if stopped; or retired
	Owner interface{ Expire(now Instant) }
}

// retired is the index of a timer that can no longer be set.
const retired = -1

// Timers runs timers on a single goroutine, so their owners must not block. Its lock is a leaf lock.
type Timers struct {
	clock Clock
	wake  chan struct{} // capacity 1; signals that wakeAt has become earlier

	mu   sync.Mutex
	heap timerHeap
	// wakeAt is when Run next looks at the heap. It stays when its timer is stopped or postponed, as each CONNECT timeout
	// is, so that the next such timer need not wake Run.
	wakeAt Instant
}

// NewTimers returns an empty set of timers. They fire only while Run is running.
func NewTimers(c Clock) *Timers {
	return &Timers{clock: c, wake: make(chan struct{}, 1)}
}

// Set starts or reschedules a timer, unless it is retired.
func (ts *Timers) Set(t *Timer, at Instant) {
	ts.mu.Lock()
	if t.index == retired {
		ts.mu.Unlock()
		return
	}
	t.at = at
	if t.index > 0 {
		heap.Fix(&ts.heap, t.index-1)
	} else {
		heap.Push(&ts.heap, t)
	}
	earlier := at < ts.wakeAt
	ts.wakeAt = min(ts.wakeAt, at)
	ts.mu.Unlock()
	if earlier {
		wakeup.Signal(ts.wake)
	}
}

// Stop cancels a timer. Its owner may already be running.
func (ts *Timers) Stop(t *Timer) {
	ts.mu.Lock()
	if t.index > 0 {
		heap.Remove(&ts.heap, t.index-1)
	}
	ts.mu.Unlock()
}

// When returns the instant at which a timer will fire; ok is false if it is not set.
func (ts *Timers) When(t *Timer) (at Instant, ok bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return t.at, t.index > 0
}

// Retire cancels a timer permanently. Call it when the owner ends, so that a concurrent or late Set cannot keep
// the owner in memory.
func (ts *Timers) Retire(t *Timer) {
	ts.mu.Lock()
	if t.index > 0 {
		heap.Remove(&ts.heap, t.index-1)
	}
	t.index = retired
	ts.mu.Unlock()
}

// Run fires the timers until done is closed. After a pause of the process, none fires during a grace period.
func (ts *Timers) Run(done <-chan struct{}) {
	for running := true; running; {
		running = pause.Sleep(ts.expireDue(), ts.wake, done)
	}
}

// expireDue fires the timers that are due, and returns how long Run may sleep.
func (ts *Timers) expireDue() time.Duration {
	for {
		now := ts.clock.Now()
		ts.mu.Lock()
		if len(ts.heap) == 0 || ts.heap[0].at > now {
			wait := ts.planWakeLocked(now)
			ts.mu.Unlock()
			return wait
		}
		first := ts.heap[0]
		heap.Pop(&ts.heap)
		ts.mu.Unlock()
		first.Owner.Expire(now)
	}
}

// planWakeLocked updates wakeAt when no timer is due, and returns the time until then.
func (ts *Timers) planWakeLocked(now Instant) time.Duration {
	if ts.wakeAt <= now {
		ts.wakeAt = now + Instant(time.Hour)
	}
	if len(ts.heap) > 0 {
		ts.wakeAt = min(ts.wakeAt, ts.heap[0].at)
	}
	return time.Duration(ts.wakeAt - now)
}

type timerHeap []*Timer

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].at < h[j].at }
func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i+1, j+1
}

func (h *timerHeap) Push(x any) {
	t, _ := x.(*Timer) // nothing else is pushed
	*h = append(*h, t)
	t.index = len(*h)
}

func (h *timerHeap) Pop() any {
	old := *h
	t := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	t.index = 0
	return t
}

// Sleep waits for d and returns true. It returns false as soon as done is closed.
func Sleep(done <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-done:
		return false
	case <-timer.C:
		return true
	}
}
