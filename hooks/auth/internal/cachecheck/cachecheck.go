// Package cachecheck rate-limits cached credential checks, in which a password is compared with a cached correct
// one. If no quick success follows, an attacker knows that the guess was wrong, and need not wait for the
// hash after which it would count as a failure. These checks are therefore limited too; further logins wait
// for their hash.
package cachecheck

import (
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
)

// The default limit on guesses at one user's password: Burst at once, then one more per Every.
const (
	Burst = 20
	Every = 2 * time.Second
)

// Take counts a check if the limit allows it. Call refund when the password has turned out to be correct, or
// has been counted as a failure elsewhere. refund does nothing if the check was not allowed.
func Take[K comparable](checks *ratelimit.Counter[K], key K, now time.Time) (refund func(), ok bool) {
	if !checks.Take(key, now) {
		return func() {}, false
	}
	return func() { checks.Add(key, -1, now) }, true
}
