// Package retry provides exponential backoff, and tracks outages so that each is logged once. What is
// retried, and how often, is up to the caller. It imports no other package of ours.
package retry

import (
	"math/rand/v2"
	"time"
)

// Backoff is an exponential backoff. The first delay is First, and each later one doubles, up to Longest.
type Backoff struct {
	First, Longest time.Duration
	// Random adds jitter, so that many clients that lost the same server do not reconnect
	// together. Unless all pauses are equally long, the first is then between 0 and First.
	Random bool

	last time.Duration // the previous delay; 0 before the first
}

// Next returns the next delay.
func (b *Backoff) Next() time.Duration {
	switch {
	case b.last == 0:
		b.last = b.First
		if b.Random && b.First < b.Longest {
			return rand.N(b.First)
		}
	case b.Random:
		b.last = min(b.First+rand.N(3*b.last-b.First), b.Longest)
	default:
		b.last = min(2*b.last, b.Longest)
	}
	return b.last
}

// Reset restarts the backoff, after a success.
func (b *Backoff) Reset() { b.last = 0 }

// Wait sleeps for the next delay, and reports whether it elapsed before done was closed.
func (b *Backoff) Wait(done <-chan struct{}) bool { return Wait(done, b.Next()) }

// Wait sleeps for a duration, and reports whether it elapsed before done was closed.
func Wait(done <-chan struct{}, pause time.Duration) bool {
	if pause <= 0 { // with fake time, timers that are already due can crash the race detector: go.dev/issue/78156
		select {
		case <-done:
			return false
		default:
			return true
		}
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-done:
		return false
	case <-timer.C:
		return true
	}
}
