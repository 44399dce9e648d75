package guard

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/internal/cachecheck"
	"github.com/linnetmq/linnet/hooks/auth/verified"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/internal/yield"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// A login takes these steps:
//
//   - Login (login.go) rejects it at once if its address or user has had too many failures (limiter.go).
//     Otherwise it runs the authentication chain, which may include Verify.
//   - verify compares the password with the cached one (cache.go, then Options.Verified). These cache checks
//     have their own rate limit; see package cachecheck.
//   - On a miss, the hasher (hasher.go) waits for a slot, checks the limits again, and calls the Source. The
//     client's connect timeout is paused meanwhile (wait.go). In a cluster, the client's node computes the hash (remote.go).
//   - Login counts the result. A rejection by another source also costs one hash, so that all rejections take
//     the same work, and is then delayed.

// Source verifies passwords. A *passwd.File is one.
type Source interface {
	// Verify reports whether the password is the user's, and whether there is such a user. It should take as
	// long for unknown users. It may block, and is called by up to Options.Workers goroutines at once.
	Verify(username string, password []byte) (ok, known bool, err error)
	// Knows reports, at negligible cost, whether the user exists. Guard.Verify
	// calls it.
	Knows(username string) bool
	// Generation increases with every change of any password; until then a
	// verified password is the user's only one.
	Generation() uint64
}

// HashSource is a Source that exposes its hashes, as a *passwd.File does. Options.Verified needs one.
type HashSource interface {
	Source
	// Encoded returns the stored hash of a user's password, "" if there is no such user.
	Encoded(username string) string
}

// Rate is how many failures are tolerated: Burst at once, then one more per
// Every.
type Rate struct {
	Burst int
	Every time.Duration
}

func (r Rate) limit() ratelimit.Rate {
	return ratelimit.Rate{PerSecond: 1 / r.Every.Seconds(), Burst: float64(r.Burst)}
}

// Options configures a Guard. The zero value of each field selects its default.
type Options struct {
	// Source verifies the passwords. Without one, the Guard only counts the failures and delays the
	// rejections that pass through Login.
	Source Source
	// Account returns Source's name for the user that a client claims to be;
	// default its username. If listeners have their own user lists, it
	// distinguishes them.
	Account func(cl *mqtt.Client, username string) string

	// Verified caches correct passwords across restarts; Source must then be a HashSource. With nil they are
	// cached in memory only.
	Verified *verified.Passwords

	// Workers is how many passwords are hashed at a time. By default, hashes use the cores that connected clients
	// do not need.
	Workers int
	// Queue is how many logins may wait for a hashing slot; the others are rejected at once. By default all
	// wait, each on its connection's goroutine.
	Queue int
	// Wait is how long a login may wait; by default as long as its client stays connected. The
	// server's ConnectTimeout does not run meanwhile.
	Wait time.Duration

	// PerAddress is how many failures an address may have (for IPv6: its /64); default 50 and 5 a second.
	// PerUser counts for a username, from any address; default 20 and one in 2 s. PerPair replaces both if
	// the user has logged in from that address before; default 10 and one in 2 s. A ClientID that has done so
	// has its own PerPair. Repeated wrong passwords have a separate PerAddress. PerUser and PerPair also limit
	// checks against the Source's cached passwords. For databases and HTTP services, that limit is always the
	// default of PerUser.
	PerAddress, PerUser, PerPair Rate
	// Remember limits the size of each of the tables of addresses, users and pairs; default 65536. A table
	// holds at most twice that.
	Remember int

	// Delay is the minimum time from a CONNECT with a wrong password to its
	// refusal; default 1 s, negative for none. At most MaximumDelayed clients
	// are delayed at a time, default 1024; the others are answered at once.
	Delay          time.Duration
	MaximumDelayed int

	// Logger replaces the server's.
	Logger *slog.Logger
}

// Stats holds counters since the start, except for Waiting.
type Stats struct {
	Remembered uint64 // logins accepted from the cache, without hashing
	Verified   uint64 // logins accepted by the source
	Wrong      uint64 // wrong passwords and unknown users
	Limited    uint64 // refused without hashing, for too many failures
	Busy       uint64 // rejected because no hashing slot became available
	Failed     uint64 // refused because the source failed
	Waiting    int    // logins that are currently waiting for a hashing slot
}

// Guard is a hook that authenticates by username and password, or, through
// Login, protects a chain of other sources that do.
type Guard struct {
	*counters

	o       Options
	log     *slog.Logger
	limiter *limiter
	cache   *passwordCache
	hasher  *hasher
	tenants Tenants // nil without tenants
}

// counters are shared by a guard and its successors.
type counters struct {
	delayed atomic.Int64

	remembered, verified, wrong, limited, busy, failed atomic.Uint64
}

// New returns a Guard. Its error names the invalid field.
func New(o Options) (*Guard, error) {
	var cores *yield.Cores
	if o.Workers == 0 {
		o.Workers = runtime.GOMAXPROCS(0)
		cores = yield.NewCores(o.Workers)
	}
	setDefault(&o.Queue, math.MaxInt)
	setDefault(&o.PerAddress, Rate{50, time.Second / 5})
	setDefault(&o.PerUser, Rate{cachecheck.Burst, cachecheck.Every})
	setDefault(&o.PerPair, Rate{10, 2 * time.Second})
	setDefault(&o.Remember, 1<<16)
	setDefault(&o.Delay, time.Second)
	setDefault(&o.MaximumDelayed, 1024)
	if o.Account == nil {
		o.Account = func(_ *mqtt.Client, username string) string { return username }
	}
	if o.Workers < 0 || o.Queue < 0 || o.Wait < 0 || o.Remember < 0 || o.MaximumDelayed < 0 {
		return nil, errors.New("guard: Workers, Queue, Wait, Remember and MaximumDelayed must not be negative")
	}
	for name, r := range map[string]Rate{"PerAddress": o.PerAddress, "PerUser": o.PerUser, "PerPair": o.PerPair} {
		if r.Burst < 1 || r.Every <= 0 {
			return nil, fmt.Errorf("guard: %s has a burst of %d and an interval of %v; both must be positive", name, r.Burst, r.Every)
		}
	}
	if _, ok := o.Source.(HashSource); o.Verified != nil && !ok {
		return nil, errors.New("guard: Verified requires a Source that is a HashSource, such as a *passwd.File")
	}
	g := &Guard{
		o: o, log: o.Logger, limiter: newLimiter(&o), cache: newPasswordCache(o.Remember), hasher: newHasher(o.Workers, o.Queue, o.Remember),
	}
	g.hasher.cores, g.counters = cores, new(counters)
	if g.log == nil {
		g.log = slog.New(slog.DiscardHandler)
	}
	return g, nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// ID returns the hook's ID.
func (*Guard) ID() string { return "password-guard" }

var _ mqtt.Attacher = (*Guard)(nil)

// Attach fills in unset options from the server.
func (g *Guard) Attach(s *mqtt.Server) {
	o := s.Options()
	if g.o.Logger == nil && o.Logger != nil {
		g.log = o.Logger
	}
}

// Tenants attributes logins to tenants before they are verified. Its methods return a [mqtt.Tenant.ID] or another
// string from a bounded set, and "" for a login that they cannot attribute.
type Tenants interface {
	// Claimed returns the tenant that a login's failures are counted for. It must not depend on whether the user
	// exists, which the limits would then reveal.
	Claimed(cl *mqtt.Client, username string) string
	// OfUser returns the tenant that the hashing is charged to if none is claimed.
	OfUser(cl *mqtt.Client) string
}

// SetTenants separates the logins of tenants. Call it before the first login.
func (g *Guard) SetTenants(t Tenants) { g.tenants = t }

// Stats returns the counts.
func (g *Guard) Stats() Stats {
	return Stats{
		Remembered: g.remembered.Load(), Verified: g.verified.Load(), Wrong: g.wrong.Load(),
		Limited: g.limited.Load(), Busy: g.busy.Load(), Failed: g.failed.Load(), Waiting: int(g.hasher.waiting.Load()),
	}
}

// OnConnectAuthenticate accepts or rejects any client that sends a username, using only the Source. The
// reason code is 0x86 for a wrong password, 0x97 for too many failures, and 0x89 if the login cannot wait for
// a hashing slot any longer. It blocks the client's goroutine.
func (g *Guard) OnConnectAuthenticate(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
	if g.o.Source == nil || !pk.UsernameFlag || pk.Username == "" {
		return mqtt.Pass, nil
	}
	return g.Login(cl, pk, func() (mqtt.Decision, bool, error) {
		d, err := g.decide(cl, pk)
		return d, true, err
	})
}

// Verify returns the Source's decision on a client whose user it knows; other
// clients pass. It is meant for a chain behind Login, and neither counts failures
// nor delays.
func (g *Guard) Verify(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
	if g.o.Source == nil || !pk.UsernameFlag || pk.Username == "" || !g.o.Source.Knows(g.o.Account(cl, pk.Username)) {
		return mqtt.Pass, nil
	}
	return g.decide(cl, pk)
}

func (g *Guard) decide(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
	if err := g.verify(cl, g.loginOf(cl, pk), pk.Password); err != nil {
		return mqtt.Deny, err
	}
	return mqtt.Allow, nil
}

// The guard's own rejections.
var (
	errWrong   = &packets.Error{Code: packets.ErrBadUsernameOrPassword}
	errLimited = &packets.Error{Code: packets.ErrQuotaExceeded, Detail: "too many failed logins"}
	errBusy    = &packets.Error{Code: packets.ErrServerBusy, Detail: "too many concurrent logins are waiting for password verification"}
)

// verify returns nil for the correct password. Otherwise it returns errWrong, errLimited, errBusy, or
// ErrServerUnavailable if the Source fails.
func (g *Guard) verify(cl *mqtt.Client, l login, password []byte) error {
	k := flightKey{g.o.Source.Generation(), g.cache.mac(l.user, password)}
	refund, mayCheck := g.limiter.allowCacheCheck(l, time.Now())
	if mayCheck && g.isCached(k, l, password) {
		refund()
		g.remembered.Add(1)
		return nil
	}
	if l.chargedTo = l.tenant; l.tenant == "" && g.tenants != nil {
		l.chargedTo = g.tenants.OfUser(cl)
	}
	before := g.stored(l, password)
	wait := loginWait{client: cl, limit: g.o.Wait}
	defer wait.end()
	ok, err := g.hasher.verify(g.workerFor(cl), k, l, password, wait.begin, func() error {
		if g.limiter.exhausted(l, time.Now()) {
			return errLimited
		}
		return nil
	})
	switch {
	case errors.Is(err, errLimited), errors.Is(err, errBusy):
		return err
	case err != nil:
		g.failed.Add(1)
		g.log.Error("cannot verify password", "username", l.user, "remote", l.address, "err", err)
		return packets.ErrServerUnavailable
	}
	if refund(); !ok {
		return errWrong
	}
	g.verified.Add(1)
	g.cache.put(k.generation, l.user, k.sum)
	if before.Hash != "" && g.stored(l, password).Hash == before.Hash && g.o.Source.Generation() == k.generation { // otherwise a different hash may have matched
		g.o.Verified.Add(before)
	}
	return nil
}

// isCached reports whether the password is known to be correct without hashing it.
func (g *Guard) isCached(k flightKey, l login, password []byte) bool {
	if g.cache.has(k.generation, l.user, k.sum) {
		return true
	}
	if !g.o.Verified.Has(g.stored(l, password)) { // also for an unknown user, which takes as long
		return false
	}
	g.cache.put(k.generation, l.user, k.sum)
	return true
}

// stored returns a login in the form that Options.Verified uses. It has no Hash without that option, or for
// an unknown user.
func (g *Guard) stored(l login, password []byte) verified.Login {
	source, ok := g.o.Source.(HashSource)
	if !ok || g.o.Verified == nil {
		return verified.Login{}
	}
	return verified.Login{Account: "guard\x00" + l.user, Hash: source.Encoded(l.user), Password: password}
}

var _ mqtt.ConnectAuthenticator = (*Guard)(nil)
