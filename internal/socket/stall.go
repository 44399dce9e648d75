package socket

import (
	"sync"
	"sync/atomic"
	"time"
)

// StallTime is the interval at which a StallGuard checks. It detects a stall within twice that time.
const StallTime = 5 * time.Millisecond

// StallGuard is a watchdog for a goroutine that serves many connections. If the goroutine blocks between Begin and
// End, it is left to that connection, and another one serves the rest. The timer runs only while the guard is in use.
type StallGuard struct {
	// Replace starts the other goroutine. It owns whatever the blocked one owned before Begin.
	Replace func()

	turn  atomic.Uint64 // odd between Begin and End; whoever makes it even again is the owner
	armed atomic.Bool

	mu      sync.Mutex
	timer   *time.Timer
	seen    uint64 // turn at the last check
	stopped bool
}

// Begin is called before code that may block. It returns the argument for End.
func (g *StallGuard) Begin() (turn uint64) {
	turn = g.turn.Add(1)
	g.arm()
	return turn
}

// End returns false if the caller has been replaced.
func (g *StallGuard) End(turn uint64) (current bool) { return g.turn.CompareAndSwap(turn, turn+1) }

// Stop stops the timer permanently.
func (g *StallGuard) Stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped = true; g.timer != nil {
		g.timer.Stop()
	}
}

// arm schedules a check, unless one is pending.
func (g *StallGuard) arm() {
	if g.armed.Load() || !g.armed.CompareAndSwap(false, true) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.seen = g.turn.Load()
	switch {
	case g.stopped:
	case g.timer == nil:
		g.timer = time.AfterFunc(StallTime, g.check)
	default:
		g.timer.Reset(StallTime)
	}
}

// check replaces the goroutine if it is in the same turn as at the last check.
func (g *StallGuard) check() {
	g.mu.Lock()
	seen := g.seen
	g.mu.Unlock()
	if seen&1 == 1 && g.End(seen) {
		g.Replace()
	}
	g.armed.Store(false)
	if g.turn.Load() != seen {
		g.arm()
	}
}
