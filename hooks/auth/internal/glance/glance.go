// Package glance limits guesses at remembered passwords. A glance compares a password with the remembered
// one. The lack of a quick answer tells a guesser that it is wrong, without the wait for a hash after which
// it counts as a failure. So there are only so many glances; further logins wait for their hash.
package glance

import (
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/boundedmap"
	"github.com/linnetmq/linnet/internal/ratelimit"
)

// The default for guesses at one user's password: Burst at once, then one more per Every.
const (
	Burst = 20
	Every = 2 * time.Second
)

// Limit counts glances for a bounded number of keys. It is safe for concurrent use.
type Limit[K comparable] struct {
	mu      sync.Mutex
	buckets boundedmap.Map[K, ratelimit.Bucket]
}

// NewLimit returns a Limit that tracks up to most keys.
func NewLimit[K comparable](most int) *Limit[K] {
	return &Limit[K]{buckets: boundedmap.New[K, ratelimit.Bucket](most)}
}

// Take counts a glance if there is room for one. Call giveBack when the password has turned out right,
// or counts as a failure elsewhere; it does nothing if there was no room.
func (l *Limit[K]) Take(key K, rate ratelimit.Rate, now time.Time) (giveBack func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.buckets.Get(key).Take(rate, 1, now) {
		return func() {}, false
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.buckets.Get(key).Add(rate, -1, now)
	}, true
}
