// Package glance limits guesses at remembered passwords. A glance compares a password with the remembered
// one. The lack of a quick answer tells a guesser that it is wrong, without the wait for a hash after which
// it counts as a failure. So there are only so many glances; further logins wait for their hash.
package glance

import (
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
)

// The default for guesses at one user's password: Burst at once, then one more per Every.
const (
	Burst = 20
	Every = 2 * time.Second
)

// Take counts a glance if there is room for one. Call giveBack when the password has turned out right,
// or counts as a failure elsewhere; it does nothing if there was no room.
func Take[K comparable](glances *ratelimit.Counter[K], key K, now time.Time) (giveBack func(), ok bool) {
	if !glances.Take(key, now) {
		return func() {}, false
	}
	return func() { glances.Add(key, -1, now) }, true
}
