// Package ratelimit limits rates and concurrency: of connects, password guesses, messages or bytes. It also
// defines what is treated as one source address. It does not know what is counted, nor what happens when a
// limit is exceeded. The caller supplies the time.
package ratelimit

import "time"

// Rate is an average number of events per second, of which Burst (at least 1) may come at
// once. The zero value is no limit.
type Rate struct{ PerSecond, Burst float64 }

// Limited reports whether there is a limit.
func (r Rate) Limited() bool { return r.PerSecond > 0 }

// Bucket is a leaky bucket: it counts events and drains over time. The zero value is empty.
type Bucket struct {
	used float64
	at   time.Time // when used was last updated
}

// Wait returns how long it takes until there is room for n more, 0 if there is. An n larger
// than the burst fits in an empty bucket.
func (b *Bucket) Wait(r Rate, n float64, now time.Time) time.Duration {
	if !r.Limited() {
		return 0
	}
	b.drain(r, now)
	over := min(b.used, b.used+n-r.Burst)
	return time.Duration(max(0, over) / r.PerSecond * float64(time.Second))
}

// Add counts n, whether or not there is room. A negative n undoes a mistaken count.
func (b *Bucket) Add(r Rate, n float64, now time.Time) {
	if r.Limited() {
		b.drain(r, now)
		b.used = max(0, b.used+n)
	}
}

// Take counts n if there is room.
func (b *Bucket) Take(r Rate, n float64, now time.Time) bool {
	if b.Wait(r, n, now) > 0 {
		return false
	}
	b.Add(r, n, now)
	return true
}

// drain removes what has leaked out over time. Calls may arrive out of time order.
func (b *Bucket) drain(r Rate, now time.Time) {
	if passed := now.Sub(b.at); passed > 0 {
		b.used = max(0, b.used-passed.Seconds()*r.PerSecond)
		b.at = now
	}
}
