package directory

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/internal/cachecheck"
	"github.com/linnetmq/linnet/hooks/auth/internal/rulewarning"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/auth/verified"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/internal/yield"
	"github.com/linnetmq/linnet/mqtt"
)

// The cache holds one immutable entry per Backend key, and is used in three ways.
//
//   - A login (login.go) uses an entry that is at most loginMaxAge old, and otherwise queries the Backend.
//     Concurrent queries for one key are merged, and both queries and hashes wait for a slot
//     (concurrency.go). A correct password is cached, so that a reconnect needs no hash.
//   - Authorization (access.go) reads the entry. A Decider is queried per topic, and its decisions are cached
//     per client (topics.go, decision_cache.go). A delivery never queries the Backend.
//   - The run goroutine (refresh.go) rereads the entries of connected clients, or only checks a version
//     (version.go), and evicts the others. When an entry changes, it notifies auth.Hook, which rechecks its
//     clients.
//
// Every query goes through a circuit breaker (health.go). During an outage, connected clients keep their
// cached permissions, and new logins fail as "server unavailable" unless Options.AdmitKnown applies.

// Options configures a Source; a zero duration selects its default.
type Options struct {
	// Name identifies the source in logs, statistics and explanations.
	Name string
	// Format is how passwords are stored.
	Format passwd.Format
	// WithoutRights is for a Backend that has users but no permissions. Authorization is left to other
	// sources, and everything is allowed if none has any rules.
	WithoutRights bool
	// Searchable is for a Judge whose Lookup can tell without a password whether a user exists, as LDAP can.
	// If its User.Password changes, which may be any text, the user's clients must log in again.
	Searchable bool

	// Timeout bounds a query to the Backend; default 5 s.
	Timeout time.Duration
	// Refresh is how often the data of connected clients is reread; default one minute. A revoked permission,
	// a changed password or a deleted user takes effect within this time.
	Refresh time.Duration
	// AdmitKnown lets a client connect while the Backend is unavailable, if the Backend returned its user
	// within this time and the password is the same. By default no client can connect during an outage.
	AdmitKnown time.Duration
	// Verified caches correct passwords across restarts. With nil they are cached in memory only.
	Verified *verified.Passwords
	// Logger logs outages of the Backend; nil discards.
	Logger *slog.Logger
}

// loginMaxAge is the maximum age of a cached entry used for a login, so that many devices of one user
// reconnecting at once cause one query. If the password does not match the entry, the Backend is queried
// again.
const loginMaxAge = 5 * time.Second

// Source is a caching front end for a Backend. It is an auth.Authenticator and Authorizer.
type Source struct {
	timing atomic.Pointer[timing] // read this instead of the durations in o

	o           Options
	backend     Backend
	log         *slog.Logger
	hashing     *ratelimit.Queue // one slot per password being hashed
	cores       *yield.Cores
	querying    *ratelimit.Queue              // one slot per login that queries the Backend
	cacheChecks *ratelimit.Counter[uint64]    // counts the cache checks that are not known to be correct
	dummyHash   atomic.Pointer[passwd.Stored] // compared against for unknown users
	flights     singleflight.Group            // queries in progress
	health      health
	version     version
	warnings    rulewarning.Limiter

	mu    sync.Mutex
	users map[string]*entry // by key

	server    atomic.Pointer[mqtt.Server]
	notify    func()
	wake      chan struct{} // asks run for a refresh
	changed   chan struct{} // asks run to notify
	pingNow   chan struct{} // asks run to ping the Backend
	stop      func()        // nil until Attach
	refresher sync.WaitGroup
}

// entry is the cached data of a user. It is immutable, except for needed and the proof.
type entry struct {
	user      *User // nil: no such user
	stored    *passwd.Stored
	rules     *auth.UserRules
	where     string
	fetchedAt time.Time
	needed    time.Time // when a client last needed it; guarded by Source.mu
	proof     *proof
	decisions *decisionCache // a Decider's decisions
}

// proof caches the correct password as a MAC, once a client has presented it.
type proof struct{ last atomic.Pointer[proven] }

type proven struct {
	secret auth.Secret
	at     time.Time
}

func (p *proof) put(r *auth.Request, at time.Time) { p.last.Store(&proven{r.Secret, at}) }

func (p *proof) is(r *auth.Request) bool {
	last := p.last.Load()
	return last != nil && last.secret.Is(r.Secret)
}

// New creates a Source. It does not wait for the Backend.
func New(backend Backend, o Options) (*Source, error) {
	if err := o.Format.Check(); err != nil {
		return nil, fmt.Errorf("%s: %w", o.Name, err)
	}
	if o.Timeout < 0 || o.Refresh < 0 || o.AdmitKnown < 0 {
		return nil, fmt.Errorf("%s: Timeout, Refresh and AdmitKnown must not be negative", o.Name)
	}
	s := &Source{
		o: o, backend: backend, log: o.Logger, users: map[string]*entry{}, notify: func() {},
		hashing: ratelimit.NewQueue(runtime.GOMAXPROCS(0)), cores: yield.NewCores(runtime.GOMAXPROCS(0)), querying: ratelimit.NewQueue(concurrentLogins),
		cacheChecks: ratelimit.NewCounter[uint64](ratelimit.Rate{PerSecond: 1 / cachecheck.Every.Seconds(), Burst: cachecheck.Burst}, maxTrackedUsers),
		wake:        make(chan struct{}, 1), changed: make(chan struct{}, 1), pingNow: make(chan struct{}, 1),
	}
	s.SetTiming(o.Timeout, o.Refresh, o.AdmitKnown)
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	s.dummyHash.Store(o.Format.StandIn())
	if weak := o.Format.Weak(); weak != "" && !s.backendVerifies() {
		s.log.Warn("passwords are stored in a weak format", "why", weak, "source", o.Name, "hash", o.Format.Hash)
	}
	return s, nil
}

func (s *Source) backendVerifies() bool {
	_, ok := s.backend.(Judge)
	return ok
}

// findsUsers reports whether the Backend's Lookup tells whether a user exists.
func (s *Source) findsUsers() bool { return s.o.Searchable || !s.backendVerifies() }

// Name returns the name.
func (s *Source) Name() string { return s.o.Name }

// Backend returns the Backend.
func (s *Source) Backend() Backend { return s.backend }

// Notify sets the function to call when a client's permissions change.
func (s *Source) Notify(changed func()) { s.notify = changed }

// cached returns a user's cached entry, or nil.
func (s *Source) cached(key string) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.users[key]
}

// needed is like cached, for a client about to connect or subscribe: the entry is not evicted before the
// client counts as connected.
func (s *Source) needed(key string) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.users[key]
	if e != nil {
		e.needed = time.Now()
	}
	return e
}

// find returns a user's cached entry if it is fresh, and otherwise queries the Backend.
func (s *Source) find(ctx context.Context, key string, r *auth.Request) (*entry, error) {
	if e := s.cached(key); e != nil && time.Since(e.fetchedAt) <= loginMaxAge {
		return e, nil
	}
	return s.read(ctx, key, r)
}

// read queries the Backend for a user, or joins a query that is in progress.
func (s *Source) read(ctx context.Context, key string, r *auth.Request) (*entry, error) {
	return s.doOnce(ctx, key, r, func() (*entry, error) {
		q := *r
		q.Password, q.Secret, q.Client, q.Packet, q.Action, q.Topic = nil, auth.Secret{}, nil, nil, auth.Connect, ""
		fetchedAt := time.Now()
		var user *User
		err := s.query(context.Background(), func(ctx context.Context) (err error) {
			user, err = s.backend.Lookup(ctx, &q)
			return err
		})
		if err != nil {
			return nil, err
		}
		return s.store(key, s.newEntry(key, user, fetchedAt)), nil
	})
}

// readForeign is like read, for a client that another source has authenticated. It also caches that a user
// does not exist, since deliveries are decided from the cache.
func (s *Source) readForeign(ctx context.Context, key string, r *auth.Request) (*entry, error) {
	e, err := s.read(ctx, key, r)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users[key] == nil {
		s.users[key] = e
	}
	return e, nil
}

// query runs one query, unless the Backend is known to be unavailable. A failed query is retried once,
// because its connection may have just closed.
func (s *Source) query(ctx context.Context, f func(ctx context.Context) error) error {
	fetchedAt := time.Now()
	if err := s.health.allow(fetchedAt); err != nil {
		return err
	}
	timeout := s.timing.Load().timeout
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := f(ctx)
	if err != nil && ctx.Err() == nil && !errors.Is(err, ErrNoAnswer) && s.health.outage() == nil {
		err = f(ctx)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no response within %v: %w", timeout, err)
	}
	switch s.health.record(fetchedAt, err) {
	case wentDown:
		s.log.Warn(`authentication backend unavailable; clients that need it are refused with "server unavailable" until it recovers`, "source", s.o.Name, "err", err)
	case recovered:
		s.log.Info("authentication backend available", "source", s.o.Name)
		wakeup.Signal(s.changed) // for connected clients whose data could not be read
	case unchanged:
		if errors.Is(err, ErrNoAnswer) && s.health.shouldLog(time.Now()) {
			s.log.Warn("authentication backend returned no valid response", "source", s.o.Name, "err", err)
			wakeup.Signal(s.pingNow)
		}
	}
	return err
}

// newEntry builds the cache entry for a query result.
func (s *Source) newEntry(key string, user *User, fetchedAt time.Time) *entry {
	e := &entry{user: user, where: s.o.Name + " " + strings.ReplaceAll(key, "\x00", " "), fetchedAt: fetchedAt, proof: new(proof)}
	if user == nil {
		return e
	}
	var compileErr, err error
	e.rules, compileErr = user.Rights.Compile(e.where)
	s.warnings.Check(s.log, e.where, &user.Rights)
	if !s.backendVerifies() && user.Password != "" { // otherwise another source authenticates the user, and only permissions come from here
		if e.stored, err = s.o.Format.Read(user.Password, user.Salt); err == nil {
			s.dummyHash.Store(e.stored)
		} else {
			err = fmt.Errorf("%s: %w", e.where, err)
		}
	}
	if err = errors.Join(compileErr, err); err != nil {
		s.log.Warn("authentication backend returned invalid user data", "source", s.o.Name, "err", err)
	}
	return e
}

// store caches an entry. Nonexistent users are cached only if they already have an entry, because anybody can
// try to log in with any name.
func (s *Source) store(key string, e *entry) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.users[key]
	if e.decisions == nil && old != nil {
		e.decisions = old.decisions
	} else if e.decisions == nil {
		e.decisions = new(decisionCache)
	}
	if old == nil {
		if e.user != nil {
			s.users[key] = e
		}
		return e
	}
	if e.user != nil && samePassword(old, e) {
		e.proof = old.proof
	}
	s.users[key] = e
	if !reflect.DeepEqual(old.user, e.user) || e.decisions.differs(old.decisions) {
		wakeup.Signal(s.changed)
	}
	return e
}
