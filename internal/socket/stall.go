package socket

import (
	"sync/atomic"
	"time"
)

const (
	// StallTime is how long a goroutine must have been blocked for a StallGuard to replace it.
	StallTime = 5 * time.Millisecond
	// maxStall is when it is replaced at the latest.
	maxStall = 2*StallTime - maxInlineWait
)

// StallGuard is a watchdog for a goroutine that serves many connections. If the goroutine blocks between Begin and
// End, it is left to that connection, and another one serves the rest. Begin postpones the timer, so it does not expire
// while the guard is in steady use.
type StallGuard struct {
	replace func()
	timer   Timer

	turn  atomic.Uint64 // odd between Begin and End; whoever makes it even again is the owner
	began atomic.Int64  // the time of the last Begin
}

// Init sets the function that starts the other goroutine, which owns whatever the blocked one owned before Begin.
func (g *StallGuard) Init(replace func()) { g.replace, g.timer.Expired = replace, g.check }

// Begin is called before code that may block, with a recent result of Now. It returns the argument for End.
func (g *StallGuard) Begin(now time.Duration) (turn uint64) {
	g.began.Store(int64(now))
	turn = g.turn.Add(1)
	g.timer.Set(now, now+StallTime, now+maxStall)
	return turn
}

// End returns false if the caller has been replaced.
func (g *StallGuard) End(turn uint64) (current bool) { return g.turn.CompareAndSwap(turn, turn+1) }

// Stop stops the timer permanently.
func (g *StallGuard) Stop() { g.timer.Close() }

// check replaces the goroutine if its turn has lasted for StallTime.
func (g *StallGuard) check() {
	turn := g.turn.Load()
	switch began, now := time.Duration(g.began.Load()), Now(); {
	case turn&1 == 0:
	case now-began < StallTime:
		g.timer.Set(now, began+StallTime, began+maxStall)
	case g.End(turn):
		g.replace()
	}
}
