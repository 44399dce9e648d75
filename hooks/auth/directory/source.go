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
	"github.com/linnetmq/linnet/hooks/auth/internal/glance"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/auth/verified"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/mqtt"
)

// Options configure a Source; a zero duration selects its default.
type Options struct {
	// Name identifies the source in logs, statistics and explanations.
	Name string
	// Format is how passwords are stored.
	Format passwd.Format
	// WithoutRights is for a Backend that has users but no rights: their rights are
	// left to other sources, and everything is allowed if none has any.
	WithoutRights bool

	// Timeout bounds a query to the Backend; default 5 s.
	Timeout time.Duration
	// Refresh is how often the data of connected clients is reread; default one
	// minute. A revoked right, a changed password or a deleted user takes effect
	// within this time.
	Refresh time.Duration
	// AdmitKnown admits a client while the Backend is unavailable, if the Backend
	// returned its user within this time and the password is the same. By default
	// nobody is admitted.
	AdmitKnown time.Duration
	// Verified remembers right passwords over a restart; nil remembers them in memory only.
	Verified *verified.Passwords
	// Logger logs outages of the Backend; nil discards.
	Logger *slog.Logger
}

// fresh is the maximum age of an answer used for a login, so that many devices of
// one user reconnecting at once cause one query. If the password does not match it,
// the Backend is queried again.
const fresh = 5 * time.Second

// Source asks a Backend about users. It is an auth.Authenticator and Authorizer.
type Source struct {
	o       Options
	backend Backend
	log     *slog.Logger
	hashing *ratelimit.Queue              // one turn per password being hashed
	asking  *ratelimit.Queue              // one turn per login that asks the Backend
	glances *ratelimit.Counter[uint64]    // that are not known to be right
	standIn atomic.Pointer[passwd.Stored] // compared against for unknown users
	flights singleflight.Group            // queries in progress
	health  health
	version version

	mu    sync.Mutex
	users map[string]*entry // by key

	server    atomic.Pointer[mqtt.Server]
	notify    func()
	wake      chan struct{} // asks run for a refresh
	changed   chan struct{} // asks run to notify
	doubt     chan struct{} // asks run to ping the Backend
	stop      func()        // nil until Attach
	refresher sync.WaitGroup
}

// entry is what was read of a user. It is immutable, except for needed and the proof.
type entry struct {
	user    *User // nil: no such user
	stored  *passwd.Stored
	rules   *auth.UserRules
	where   string
	asked   time.Time
	needed  time.Time // when a client last needed it; under Source.mu
	proof   *proof
	answers *answers // of a Decider
}

// proof is the correct password, once a client has presented it.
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

// New makes a Source. It does not wait for the Backend.
func New(backend Backend, o Options) (*Source, error) {
	if err := o.Format.Check(); err != nil {
		return nil, fmt.Errorf("%s: %w", o.Name, err)
	}
	if o.Timeout < 0 || o.Refresh < 0 || o.AdmitKnown < 0 {
		return nil, fmt.Errorf("%s: Timeout, Refresh and AdmitKnown must not be negative", o.Name)
	}
	if o.Timeout == 0 {
		o.Timeout = 5 * time.Second
	}
	if o.Refresh == 0 {
		o.Refresh = time.Minute
	}
	s := &Source{
		o: o, backend: backend, log: o.Logger, users: map[string]*entry{}, notify: func() {},
		hashing: ratelimit.NewQueue(max(1, runtime.GOMAXPROCS(0)/2)), asking: ratelimit.NewQueue(concurrentLogins),
		glances: ratelimit.NewCounter[uint64](ratelimit.Rate{PerSecond: 1 / glance.Every.Seconds(), Burst: glance.Burst}, glancedUsers),
		wake:    make(chan struct{}, 1), changed: make(chan struct{}, 1), doubt: make(chan struct{}, 1),
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	s.standIn.Store(o.Format.StandIn())
	if weak := o.Format.Weak(); weak != "" && !s.judges() {
		s.log.Warn("passwords are stored in a weak form", "why", weak, "source", o.Name, "hash", o.Format.Hash)
	}
	return s, nil
}

func (s *Source) judges() bool {
	_, ok := s.backend.(Judge)
	return ok
}

// Name returns the name.
func (s *Source) Name() string { return s.o.Name }

// Notify sets the function to call when a client's rights change.
func (s *Source) Notify(changed func()) { s.notify = changed }

// known returns what was read of a user, nil if nothing.
func (s *Source) known(key string) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.users[key]
}

// needed is like known, for a client about to connect or subscribe: the entry is not
// evicted before the client counts as connected.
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
	if e := s.known(key); e != nil && time.Since(e.asked) <= fresh {
		return e, nil
	}
	return s.read(ctx, key, r)
}

// read asks the Backend about a user, or waits for an answer that is under way.
func (s *Source) read(ctx context.Context, key string, r *auth.Request) (*entry, error) {
	return s.fly(ctx, key, r, func() (*entry, error) {
		q := *r
		q.Password, q.Secret, q.Client, q.Packet, q.Action, q.Topic = nil, auth.Secret{}, nil, nil, auth.Connect, ""
		asked := time.Now()
		var user *User
		err := s.ask(context.Background(), func(ctx context.Context) (err error) {
			user, err = s.backend.Lookup(ctx, &q)
			return err
		})
		if err != nil {
			return nil, err
		}
		return s.keep(key, s.ready(key, user, asked)), nil
	})
}

// readAdmitted is like read, for a client admitted by another source. It also caches that
// a user does not exist, since deliveries are decided from the cache.
func (s *Source) readAdmitted(ctx context.Context, key string, r *auth.Request) (*entry, error) {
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

// ask makes one query, unless the Backend is known to be unavailable. A failed query is
// retried once: its connection may have just closed.
func (s *Source) ask(ctx context.Context, f func(ctx context.Context) error) error {
	asked := time.Now()
	if err := s.health.admit(asked); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.o.Timeout)
	defer cancel()
	err := f(ctx)
	if err != nil && ctx.Err() == nil && !errors.Is(err, ErrNoAnswer) && s.health.away() == nil {
		err = f(ctx)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no answer within %v: %w", s.o.Timeout, err)
	}
	switch s.health.note(asked, err) {
	case wentAway:
		s.log.Warn("access source is unavailable, clients that need it are refused as \"server unavailable\" until it answers", "source", s.o.Name, "err", err)
	case cameBack:
		s.log.Info("access source answers", "source", s.o.Name)
		signal(s.changed) // for connected clients whose data could not be read
	case asBefore:
		if errors.Is(err, ErrNoAnswer) && s.health.complain(time.Now()) {
			s.log.Warn("access source has no answer", "source", s.o.Name, "err", err)
			signal(s.doubt)
		}
	}
	return err
}

// ready prepares an answer for use in decisions.
func (s *Source) ready(key string, user *User, asked time.Time) *entry {
	e := &entry{user: user, where: s.o.Name + " " + strings.ReplaceAll(key, "\x00", " "), asked: asked, proof: new(proof)}
	if user == nil {
		return e
	}
	var mistakes, err error
	e.rules, mistakes = user.Rights.Compile(e.where)
	if !s.judges() && user.Password != "" { // otherwise another source admits the user, and only rights come from here
		if e.stored, err = s.o.Format.Read(user.Password, user.Salt); err == nil {
			s.standIn.Store(e.stored)
		} else {
			err = fmt.Errorf("%s: %w", e.where, err)
		}
	}
	if err = errors.Join(mistakes, err); err != nil {
		s.log.Warn("an access source returned invalid data for a user", "source", s.o.Name, "err", err)
	}
	return e
}

// keep caches an answer. Nonexistent users are cached only if they already have an
// entry: anybody can try to log in with any name.
func (s *Source) keep(key string, e *entry) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.users[key]
	if e.answers == nil && old != nil {
		e.answers = old.answers
	} else if e.answers == nil {
		e.answers = new(answers)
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
	if !reflect.DeepEqual(old.user, e.user) || e.answers.differs(old.answers) {
		signal(s.changed)
	}
	return e
}
