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

	last time.Duration // 0: the next is the first
}

// Next returns how long to wait now.
func (p *Backoff) Next() time.Duration {
	switch {
	case p.last == 0:
		p.last = p.First
		if p.Random && p.First < p.Longest {
			return rand.N(p.First)
		}
	case p.Random:
		p.last = min(p.First+rand.N(3*p.last-p.First), p.Longest)
	default:
		p.last = min(2*p.last, p.Longest)
	}
	return p.last
}

// Reset restarts the backoff, after a success.
func (p *Backoff) Reset() { p.last = 0 }

// Wait waits for the next pause, and reports whether it elapsed before end was closed.
func (p *Backoff) Wait(end <-chan struct{}) bool { return Wait(end, p.Next()) }

// Wait waits for a duration, and reports whether it elapsed before end was closed.
func Wait(end <-chan struct{}, pause time.Duration) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-end:
		return false
	case <-timer.C:
		return true
	}
}
