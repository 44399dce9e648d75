package footprint

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// Go collects garbage when the heap has doubled. For a stream through a small heap, that is hundreds of times a
// second. For a quiet broker it wastes memory, because much of its heap is buffers, which cost nothing to collect.
// So after each collection, the pacer gives the heap the headroom that the current rate of allocation needs.
// If that rate was a burst, such as all devices logging in, the next collection is late, and a timer starts it.

const (
	// scanRate is how many bytes per second the collector should scan on average. It takes about 0.6% of a core.
	// At twice that rate, collections would run for about 1% of the time, and so determine the p99 latency.
	scanRate = 2 << 20

	minimumPercent, defaultPercent = 10, 100
	// loadingPercent applies while a store is loaded. Nearly all that is allocated then stays live.
	loadingPercent = 400
	// smallHeap is a size in bytes at which a collection delays nobody.
	smallHeap = 16 << 20
)

// Pacer adjusts GOGC for the whole process. It does nothing if that variable is set.
type Pacer struct {
	allowance Allowance

	mu               sync.Mutex
	stopped, loading bool
	percent          int
	last             heap
	overdue          *time.Timer // nil while the headroom is that of a quiet process
}

// heap is the state of the heap after a collection, in bytes.
type heap struct {
	at                         time.Time
	live, scannable, allocated float64
}

// StartPacer paces the garbage collector until Stop is called.
func StartPacer(a Allowance) *Pacer {
	p := &Pacer{allowance: a, stopped: os.Getenv("GOGC") != "", last: readHeap()}
	p.awaitCollection()
	return p
}

// Stop restores Go's default.
func (p *Pacer) Stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setLocked(defaultPercent)
	p.stopped = true
}

// Relax makes collections rare while a store is loaded, until restore is called.
func (p *Pacer) Relax() (restore func()) {
	p.setLoading(true, loadingPercent)
	return func() { p.setLoading(false, percentAfterLoading()) }
}

// percentAfterLoading returns a GOGC that leaves the heap room to grow by half. A heap beyond its goal would make the first
// clients wait for a whole collection.
func percentAfterLoading() int {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(s)
	live, used := s[0].Value.Uint64(), s[1].Value.Uint64()
	return max(defaultPercent, int(150*used/max(live, smallHeap))-100)
}

func (p *Pacer) setLoading(loading bool, percent int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.loading = loading
	p.setLocked(percent)
}

// awaitCollection has adjust called after the next collection. Unlike a timer, it never wakes an idle process.
func (p *Pacer) awaitCollection() {
	runtime.AddCleanup(new(*byte), (*Pacer).adjust, p) // a pointer, since tiny objects without one share an allocation
}

func (p *Pacer) adjust() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return
	}
	now := readHeap()
	if !p.loading {
		p.paceLocked(now, runtime.GC)
	}
	p.last = now
	p.awaitCollection()
}

// paceLocked sets the headroom after a collection, and has collect called if it lasts longer than it was meant to.
func (p *Pacer) paceLocked(now heap, collect func()) {
	p.setLocked(p.allowance.gcPercent(p.last, now))
	if quiet := p.allowance.gcPercent(now, now); p.percent > quiet {
		seconds := max(now.scannable/scanRate, 1)
		p.overdue = time.AfterFunc(time.Duration(seconds*float64(time.Second)), collect)
	}
}

// setLocked sets GOGC, and cancels the timer for its previous value.
func (p *Pacer) setLocked(percent int) {
	if p.overdue != nil {
		p.overdue.Stop()
		p.overdue = nil
	}
	if !p.stopped && percent != p.percent { // a change briefly stops the world
		p.percent = percent
		debug.SetGCPercent(percent)
	}
}

// gcPercent returns the GOGC for a heap that keeps allocating as it has since the previous collection.
func (a Allowance) gcPercent(previous, now heap) int {
	perSecond := (now.allocated - previous.allocated) / max(now.at.Sub(previous.at), time.Millisecond).Seconds()
	needed := perSecond * now.scannable / scanRate
	least := now.scannable / 3 // lets a collection finish in the background when a burst begins
	headroom := min(max(needed, least), now.live+a.extraHeadroom())
	return max(minimumPercent, int(100*headroom/max(now.live, 1<<20)))
}

func readHeap() heap {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(s)
	value := func(i int) float64 { return float64(s[i].Value.Uint64()) }
	return heap{at: time.Now(), live: value(0), scannable: value(1), allocated: value(2)}
}
