package ratelimit

import (
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/boundedmap"
)

// Counter has a Bucket for each of a bounded number of keys. It is safe for concurrent use. The
// zero value has no limit.
type Counter[K comparable] struct {
	rate Rate

	mu      sync.Mutex
	buckets boundedmap.Map[K, Bucket]
}

// NewCounter returns a Counter for a Rate that tracks up to maxKeys keys.
func NewCounter[K comparable](r Rate, maxKeys int) *Counter[K] {
	return &Counter[K]{rate: r, buckets: boundedmap.New[K, Bucket](maxKeys)}
}

// Wait returns how long it takes until there is room for one more event for a key, 0 if there
// is.
func (c *Counter[K]) Wait(key K, now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.buckets.Find(key); b != nil {
		return b.Wait(c.rate, 1, now)
	}
	return 0
}

// Add counts n for a key, as Bucket.Add does.
func (c *Counter[K]) Add(key K, n float64, now time.Time) {
	if !c.rate.Limited() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.buckets.Get(key).Add(c.rate, n, now)
}

// Take counts one for a key if there is room.
func (c *Counter[K]) Take(key K, now time.Time) bool {
	if !c.rate.Limited() {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.buckets.Get(key).Take(c.rate, 1, now)
}
