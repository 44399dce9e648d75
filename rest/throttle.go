package rest

import (
	"hash/maphash"
	"net/netip"

	"github.com/linnetmq/linnet/internal/ratelimit"
)

// throttleKey is the key under which failed logins are counted. Many users may share a proxy's address, so
// only the name being guessed is locked. The name is hashed to one byte, so an address has few counters
// whatever names it tries, and they do not reveal which names exist.
type throttleKey struct {
	source netip.Prefix
	name   byte
}

var nameSeed = maphash.MakeSeed()

func throttleKeyOf(addr netip.Addr, name string) throttleKey {
	return throttleKey{ratelimit.SourcePrefix(addr), byte(maphash.String(nameSeed, name))}
}

const (
	freeFailures        = 20
	forgivenPerSecond   = 1      // failures forgiven per second
	maximumThrottleKeys = 10_000 // maximum number of keys
)

// newThrottle returns the counter of failed logins. Its rate makes guessing impractical, while a mistyped
// password does not lock a user out for long.
func newThrottle() *ratelimit.Counter[throttleKey] {
	return ratelimit.NewCounter[throttleKey](ratelimit.Rate{PerSecond: forgivenPerSecond, Burst: freeFailures}, maximumThrottleKeys)
}
