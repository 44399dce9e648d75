package yield

import (
	"runtime"
	"runtime/metrics"
	"time"
)

// Background work runs for a time slice, about as long as a message may be delayed, and may then sleep. Go's
// timers are no finer than that sleep.
const (
	timeSlice     = 200 * time.Microsecond
	throttleSleep = time.Millisecond
)

// If other goroutines compute without a break, the work gets its CPU back only after tens of milliseconds.
// The next slice is then longer, so that the work keeps its share of the time.
const (
	pausePerWork = 9
	maxTimeSlice = 10 * time.Millisecond
)

// contentionMemory is how long the work stays throttled after it has seen contention. A single check would
// miss most goroutines that run often and briefly.
const contentionMemory = 10 * time.Millisecond

// Pace throttles long background work, such as a backup. The work runs at full speed while the rest of the
// program leaves more than half of the CPUs idle, and at about a tenth of that otherwise. Unlike a Point, it
// also yields the CPU to other processes. It is not safe for concurrent use.
type Pace struct {
	point         *Point
	next          time.Time // end of the time slice
	throttleUntil time.Time // when throttling ends

	contended func() bool // reports whether the rest of the program needs half of the CPUs right now
}

// NewPace returns a Pace, which holds two descriptors until Close.
func NewPace() *Pace {
	samples := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	contended := func() bool {
		metrics.Read(samples)
		others := int(samples[0].Value.Uint64()+samples[1].Value.Uint64()) - 1
		return 2*others >= runtime.GOMAXPROCS(0)
	}
	return &Pace{point: New(), contended: contended}
}

// Pass is called between two steps of the work, and pauses if it is time to.
func (p *Pace) Pass() {
	now := time.Now()
	if now.Before(p.next) {
		return
	}
	if p.contended() {
		p.throttleUntil = now.Add(contentionMemory)
	}
	if now.Before(p.throttleUntil) {
		time.Sleep(throttleSleep) //nolint:forbidigo // it waits for nothing: it makes way
	} else {
		p.point.Pass() // goroutines whose input Go has not polled yet would not be counted
	}
	resumed := time.Now()
	p.next = resumed.Add(min(max(timeSlice, resumed.Sub(now)/pausePerWork), maxTimeSlice))
}

// Close releases the descriptors.
func (p *Pace) Close() { p.point.Close() }
