package guard

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/internal/cachecheck"
	"github.com/linnetmq/linnet/internal/boundedmap"
	"github.com/linnetmq/linnet/internal/ratelimit"
)

// limiter counts failures. Attackers choose the names, so it keeps hashes of them: a name of
// 64 KiB takes no more room than another. The caller supplies the time.
type limiter struct {
	perAddress, perUser, perPair ratelimit.Rate
	seed                         maphash.Seed
	userChecks                   *ratelimit.Counter[uint64] // unresolved cache checks, per user
	pairChecks                   *ratelimit.Counter[pair]   // the same, per pair

	mu        sync.Mutex
	addresses boundedmap.Map[pair, ratelimit.Bucket] // see addressOf
	repeats   boundedmap.Map[pair, ratelimit.Bucket] // the same, for repeated passwords
	users     boundedmap.Map[uint64, ratelimit.Bucket]
	pairs     boundedmap.Map[pair, ratelimit.Bucket] // users and the addresses they have logged in from before
	clients   knownClients
	// wrong is true for the passwords that have been counted against a user. Repeating one guesses nothing, so a repeat
	// counts only against the repeats of its address.
	wrong boundedmap.Map[userPassword, bool]
}

// pair is a login, with the hash of its tenant and user.
type pair struct {
	user    uint64
	address netip.Prefix
}

// userPassword has the hashes of a user, as in pair, and of a password.
type userPassword struct{ user, password uint64 }

func newLimiter(o *Options) *limiter {
	return &limiter{
		perAddress: o.PerAddress.limit(), perUser: o.PerUser.limit(), perPair: o.PerPair.limit(), seed: maphash.MakeSeed(),
		addresses:  boundedmap.New[pair, ratelimit.Bucket](2 * o.Remember),
		repeats:    boundedmap.New[pair, ratelimit.Bucket](2 * o.Remember),
		users:      boundedmap.New[uint64, ratelimit.Bucket](2 * o.Remember),
		pairs:      boundedmap.New[pair, ratelimit.Bucket](2 * o.Remember),
		clients:    newKnownClients(2*o.Remember, o.PerPair.limit()),
		wrong:      boundedmap.New[userPassword, bool](2 * o.Remember),
		userChecks: ratelimit.NewCounter[uint64](o.PerUser.limit(), 2*o.Remember),
		pairChecks: ratelimit.NewCounter[pair](o.PerPair.limit(), 2*o.Remember),
	}
}

func (l *limiter) pair(who login) pair {
	return pair{maphash.Comparable(l.seed, [...]string{who.tenant, who.user}), who.address}
}

// addressOf returns the key of a login's address. Tenants behind one proxy are counted separately.
func (l *limiter) addressOf(who login) pair {
	return pair{maphash.String(l.seed, who.tenant), who.address}
}

// exhaustedLocked reports whether the failure limit has been reached. It adds no entry. The caller holds
// l.mu.
func (l *limiter) exhaustedLocked(who login, p pair, now time.Time) bool {
	full := func(b *ratelimit.Bucket, r ratelimit.Rate) bool { return b != nil && b.Wait(r, 1, now) > 0 }
	if l.clients.exempts(who, now) {
		return false
	}
	address := l.addressOf(who)
	if l.isRepeatLocked(who, p) && full(l.repeats.Find(address), l.perAddress) {
		return true
	}
	if known := l.pairs.Find(p); known != nil {
		return full(known, l.perPair)
	}
	return full(l.addresses.Find(address), l.perAddress) || full(l.users.Find(p.user), l.perUser)
}

// isRepeatLocked reports whether a login's password has already been counted against its user.
func (l *limiter) isRepeatLocked(who login, p pair) bool {
	counted := l.wrong.Find(userPassword{p.user, who.password})
	return counted != nil && *counted
}

// exhausted reports whether there were too many failures to consider another attempt.
func (l *limiter) exhausted(who login, now time.Time) bool {
	p := l.pair(who)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.exhaustedLocked(who, p, now)
}

// allowCacheCheck reports whether a password may be compared with the cached one. Cache checks have the same
// limit as failures, per pair or per user. Call refund once the login has its result.
func (l *limiter) allowCacheCheck(who login, now time.Time) (refund func(), ok bool) {
	p := l.pair(who)
	l.mu.Lock()
	known := l.pairs.Find(p) != nil
	l.mu.Unlock()
	if known {
		return cachecheck.Take(l.pairChecks, p, now)
	}
	return cachecheck.Take(l.userChecks, p.user, now)
}

// failed counts a wrong password, unless there were too many before.
func (l *limiter) failed(who login, now time.Time) (counts bool) {
	p := l.pair(who)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.exhaustedLocked(who, p, now) {
		return false
	}
	isRepeat, known := l.isRepeatLocked(who, p), l.pairs.Find(p)
	*l.wrong.Get(userPassword{p.user, who.password}) = true
	l.clients.failed(who, !isRepeat, now)
	// Take does not overfill a bucket with the failures of exempt clients.
	switch {
	case isRepeat:
		l.repeats.Get(l.addressOf(who)).Take(l.perAddress, 1, now)
	case known != nil:
		known.Take(l.perPair, 1, now)
	default:
		l.addresses.Get(l.addressOf(who)).Take(l.perAddress, 1, now)
		l.users.Get(p.user).Take(l.perUser, 1, now)
	}
	return true
}

// succeeded reports whether a login is accepted, which it is not after too many
// failures. If the user proved its identity, the address and the client are remembered for it.
func (l *limiter) succeeded(who login, proven bool, now time.Time) (counts bool) {
	p := l.pair(who)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.exhaustedLocked(who, p, now) {
		return false
	}
	if proven {
		l.pairs.Get(p)
		l.clients.succeeded(who)
		if counted := l.wrong.Find(userPassword{p.user, who.password}); counted != nil {
			*counted = false // the password has become the right one
		}
	}
	return true
}
