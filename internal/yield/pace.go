package yield

import (
	"runtime"
	"runtime/metrics"
	"time"
)

// Work that can wait goes on for a stretch, about as long as a message may be held up, and
// then may rest. Go's timers are no finer than that rest.
const (
	stretch = 200 * time.Microsecond
	rest    = time.Millisecond
)

// Where others compute without a break, the work gets its processor back only after tens of milliseconds.
// The next stretch is then longer, so that the work keeps its share of the time.
const (
	pausePerWork   = 9
	maximumStretch = 10 * time.Millisecond
)

// wary is how long work keeps resting after it has met others: a single look misses most of
// those that run often and briefly.
const wary = 10 * time.Millisecond

// Pace is for long work that nobody hurries, such as a backup. It has full speed while the rest of
// the program leaves more than half of the processors free, and about a tenth of that otherwise.
// Unlike a Point it gives its processor to other programs, too. It is for one goroutine.
type Pace struct {
	point *Point
	next  time.Time // end of the stretch
	calm  time.Time // from then on the work need not rest

	crowded func() bool // the rest of the program needs half of the processors right now
}

// NewPace returns a Pace, which takes two descriptors until Close.
func NewPace() *Pace {
	samples := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	crowded := func() bool {
		metrics.Read(samples)
		others := int(samples[0].Value.Uint64()+samples[1].Value.Uint64()) - 1
		return 2*others >= runtime.GOMAXPROCS(0)
	}
	return &Pace{point: New(), crowded: crowded}
}

// Pass is called between two steps of the work, and pauses if it is time to.
func (p *Pace) Pass() {
	now := time.Now()
	if now.Before(p.next) {
		return
	}
	if p.crowded() {
		p.calm = now.Add(wary)
	}
	if now.Before(p.calm) {
		time.Sleep(rest) //nolint:forbidigo // it waits for nothing: it makes way
	} else {
		p.point.Pass() // those whose input Go has not seen yet are not counted
	}
	back := time.Now()
	p.next = back.Add(min(max(stretch, back.Sub(now)/pausePerWork), maximumStretch))
}

// Close gives the descriptors back.
func (p *Pace) Close() { p.point.Close() }
