package auth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Hook handles three events.
//
//   - On CONNECT, the login guard, if any, applies its limits, and the chain's Authenticators are consulted
//     in order (chain.go). The result is attached to the client as its identity.
//   - On PUBLISH and SUBSCRIBE, the Authorizers are consulted in order. Each decision is cached in the
//     identity (cache.go). A subscription that is allowed only in part has each delivery checked
//     (delivery.go).
//   - On a change in any source, Changed increments the generation, which invalidates all cached decisions,
//     and the server rechecks its clients (reload.go).
//
// An unavailable source fails closed, but is distinguished from a denial so that no queued message is dropped
// because of it. source.go defines the interfaces for sources. Rule lists of all formats share the evaluation
// in rules.go, pattern.go and topictree.go.

// Options configures a Hook. Its sources are consulted in this order: Sources, Ledger, Data.
type Options struct {
	// Sources are consulted first, in order.
	Sources []Source
	// Ledger is a list of users and rules, which is copied.
	Ledger *Ledger
	// Data is a ledger in JSON or YAML.
	Data []byte
	// Order, if it is set, chooses among Sources and orders them.
	Order *Order
	// Private lists topics that stay closed when there are no rules, and with Order.AllowRest. Include
	// EMQXEvents if the server uses the hook of package emqx.
	Private Private

	// Guard protects the sources against brute-force attacks. It counts wrong passwords across all of them
	// and delays the rejection; it does not see rejections by later hooks. The default is the guard from
	// FromPasswords, if there is one.
	Guard LoginGuard

	// SoleAuthenticator reports whether this is the only hook that authenticates clients on a listener. After
	// a restart, the hook no longer knows which hook authenticated the publisher of a delayed message. It
	// then treats a user that no source knows as deleted only if this returns true. nil means false.
	SoleAuthenticator func(listener string) bool

	// Authenticates, if set, reports whether a source identifies and authenticates the clients of a listener.
	Authenticates func(s Source, listener string) bool
	// OtherUser, if set, reports whether a source's user with the client's name is someone else, as in another
	// tenant. The source then grants the client nothing by that name. It must not block for a Receive.
	OtherUser func(ctx context.Context, s Source, r *Request) bool
	// PassUndecided leaves clients and requests that no source decides on to the hooks added later. By
	// default they are rejected.
	PassUndecided bool
	// PartialSubscriptions grants every filter with wildcards, even to clients that may receive only a part
	// of what it matches, or nothing: each delivery is checked. By default such a filter is refused. If the
	// rules are a Mosquitto acl_file, it also grants every plain topic, so that messages arrive once the file
	// allows them.
	PartialSubscriptions bool
	// Timeout bounds the time a source may take; default 10 s.
	Timeout time.Duration
	// ReloadInterval is how often file sources are checked for changes. A change
	// is applied once the file looks the same twice, so that a file being
	// written is left alone. 0 means that only Reload reads them again.
	ReloadInterval time.Duration
	// Logger logs reloads; nil discards.
	Logger *slog.Logger
}

// Hook authenticates clients and authorizes their requests, using the sources in its Options. Create it with
// New.
type Hook struct {
	versions *versions
	retired  atomic.Bool // a successor has replaced it

	fromNew    bool // it was created by New
	options    Options
	chain      *chain
	guard      LoginGuard // nil without one
	log        *slog.Logger
	server     atomic.Pointer[mqtt.Server]
	generation atomic.Uint64 // of the rules; cached decisions from an older one are invalid

	reloading  sync.Mutex
	lastLogged string // the last error that Reload has logged; guarded by reloading
	stop       chan struct{}
	watcher    sync.WaitGroup
}

var (
	_ mqtt.Attacher    = (*Hook)(nil)
	_ mqtt.Stopper     = (*Hook)(nil)
	_ mqtt.Initializer = (*Hook)(nil)
	_ mqtt.Identifier  = (*Hook)(nil)
)

// ID returns the hook's ID.
func (*Hook) ID() string { return "auth" }

// New creates a hook for mqtt.Options.Hooks or AddHook. It loads the ledgers, and fails if any is invalid.
// The server stops the hook; call Stop yourself if you never add it.
func New(o Options) (*Hook, error) {
	h := new(Hook)
	if err := h.Init(&o); err != nil {
		return nil, fmt.Errorf("auth: %w", err)
	}
	h.fromNew = true
	return h, nil
}

// Init configures a Hook allocated with new. It receives the *Options passed to AddHook.
func (h *Hook) Init(config any) error {
	if h.fromNew && config == nil {
		return nil
	}
	if h.fromNew {
		return errors.New("the hook was already configured by New; add it with a nil configuration")
	}
	options, ok := config.(*Options)
	if !ok || options == nil {
		return fmt.Errorf("expected *auth.Options, got %T; create the hook with auth.New", config)
	}
	if err := h.configure(options); err != nil {
		return err
	}
	h.versions = new(versions)
	h.versions.active.Store(h)
	for _, source := range h.chain.sources {
		if n, ok := source.(Notifier); ok {
			n.Notify(h.Changed)
		}
	}
	h.warnOfRules()
	h.watch()
	return nil
}

// configure builds the chain, without starting anything.
func (h *Hook) configure(options *Options) error {
	h.options = *options
	if h.options.Timeout == 0 {
		h.options.Timeout = 10 * time.Second
	}
	h.log = h.options.Logger
	if h.log == nil {
		h.log = slog.New(slog.DiscardHandler)
	}
	sources := append([]Source(nil), options.Sources...)
	if options.Ledger != nil {
		l, err := NewLedger("ledger", options.Ledger)
		if err != nil {
			return err
		}
		sources = append(sources, l)
	}
	if options.Data != nil {
		var ledger Ledger
		if err := ledger.Unmarshal(options.Data); err != nil {
			return err
		}
		l, err := NewLedger("ledger", &ledger)
		if err != nil {
			return err
		}
		sources = append(sources, l)
	}
	if len(sources) == 0 {
		return errors.New("no authentication backend is configured; set Sources, Ledger or Data, or use AllowHook to allow everything")
	}
	chain, err := newChain(sources)
	if err != nil {
		return err
	}
	chain.private, chain.authenticates, chain.otherUser = options.Private, options.Authenticates, options.OtherUser
	chain.applyOrder(options.Order)
	h.chain = chain
	h.guard = options.Guard
	if h.guard == nil {
		h.guard = chain.guard()
	}
	h.generation.Add(1)
	return nil
}

// Attach receives the server, whose clients are rechecked after a reload.
func (h *Hook) Attach(s *mqtt.Server) {
	h.server.Store(s)
	parts := []any{h.guard}
	for _, source := range h.chain.sources {
		parts = append(parts, source)
	}
	for _, part := range parts {
		if a, ok := part.(mqtt.Attacher); ok {
			a.Attach(s)
		}
	}
}

// Stop stops watching files, and stops the sources that have a Stop method.
func (h *Hook) Stop() error {
	h.stopWatching()
	var wrong []error
	for _, source := range h.chain.sources {
		if s, ok := source.(mqtt.Stopper); ok {
			wrong = append(wrong, s.Stop())
		}
	}
	return errors.Join(wrong...)
}

// warnOfRules warns when every authenticated client may do everything, when a ledger allows nothing at all,
// or when rules may not do what was intended.
func (h *Hook) warnOfRules() {
	for _, source := range h.chain.sources {
		if l, ok := source.(*LedgerSource); ok && l.lacksRules() {
			h.log.Warn("ledger has no ACL rules left and denies everything", "source", l.Name(), "cure", `add ACL rules; the line "acl: [{}]" allows everything for all clients`)
		}
		if w, ok := source.(Warner); ok {
			for _, warning := range w.Warnings() {
				h.log.Warn("ACL rule may not work as intended", "rule", warning)
			}
		}
	}
	v, err := h.chain.authorize(context.Background(), &Request{Action: Publish, Topic: "a"}, nil)
	if err == nil && v.NoRules {
		h.log.Warn("no ACL rules configured; connected clients can publish and subscribe to any topic")
	}
}

// context returns a context with the timeout for sources that may block.
func (h *Hook) context() (context.Context, context.CancelFunc) {
	if !h.chain.mayBlock {
		return context.Background(), func() {}
	}
	return context.WithTimeout(context.Background(), h.options.Timeout)
}

// OnConnect lets sources identify the client.
func (h *Hook) OnConnect(cl *mqtt.Client, pk *packets.Connect) error {
	for _, source := range h.chain.sources {
		if i, ok := source.(Identifier); ok && h.chain.serves(source, cl.Listener()) {
			i.Identify(cl, pk)
		}
	}
	return nil
}

// OnConnectAuthenticate consults the sources, behind the guard if there is one. The error for a rejection
// names the rule, for the log; the client gets only the Reason Code.
func (h *Hook) OnConnectAuthenticate(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
	if h.guard == nil {
		d, _, err := h.authenticate(cl, pk)
		return d, err
	}
	return h.guard.Login(cl, pk, func() (mqtt.Decision, bool, error) { return h.authenticate(cl, pk) })
}

// authenticate consults the sources. proven reports whether the client was authenticated by its password.
func (h *Hook) authenticate(cl *mqtt.Client, pk *packets.Connect) (d mqtt.Decision, proven bool, err error) {
	id := &identity{request: RequestOf(cl)}
	r := id.request
	r.Password, r.Packet = passwordOf(pk), pk
	if pk.PasswordFlag {
		id.request.Secret = NewSecret(r.Password)
		r.Secret = id.request.Secret
	}
	ctx, cancel := h.context()
	defer cancel()
	a, err := h.chain.authenticate(ctx, &r)
	switch {
	case err != nil:
		if _, ok := errors.AsType[packets.Code](err); !ok {
			err = fmt.Errorf("%w: %w", packets.ErrServerUnavailable, err)
		}
		return mqtt.Deny, false, err
	case a.decision == mqtt.Allow:
		id.request.by = a.by
		if err := h.ready(id, pk); err != nil {
			return mqtt.Deny, false, err
		}
		cl.SetValue(h.versions, id)
		h.closeOnExpiry(a.by, &r)
		return mqtt.Allow, a.proven, nil
	case a.decision == mqtt.Deny:
		return mqtt.Deny, false, fmt.Errorf("%w (%s)", packets.ErrBadUsernameOrPassword, a.rule)
	case h.options.PassUndecided:
		return mqtt.Pass, false, nil
	}
	return mqtt.Deny, false, fmt.Errorf("%w: client not found in any authentication backend", packets.ErrBadUsernameOrPassword)
}

// OnACLCheck consults the sources, or uses their cached decision. The error for a denied subscription names
// the rule, for the log; the client gets only the Reason Code. If a source is unavailable, the code is not an
// authorization failure. MQTT 3.x cannot express that difference, so the connection is closed.
func (h *Hook) OnACLCheck(cl *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	q := cacheKey{topic, Subscribe}
	if write {
		q.action = Publish
	}
	d, err := h.check(h.identity(cl), q)
	if err == nil {
		return d, nil
	}
	return mqtt.Deny, checkError(cl, write, err)
}

// checkError returns the error for a request that check has refused.
func checkError(cl *mqtt.Client, write bool, err error) error {
	if !isUnavailable(err) {
		return err
	}
	if !write && cl.Version() < packets.V5 { // for a PUBLISH the server disconnects
		holdBack(cl, err)
	}
	return fmt.Errorf("%w: %w: %w", packets.ErrImplementationSpecific, packets.ErrServerUnavailable, err)
}

func (h *Hook) check(id *identity, q cacheKey) (mqtt.Decision, error) {
	v, err := h.decide(id, q)
	if err != nil {
		return mqtt.Deny, err
	}
	refused := v.Decision == mqtt.Deny || v.Decision == mqtt.Pass && !h.options.PassUndecided
	write := q.action == Publish
	narrow := refused && !write && h.grantsPartially(id, q, v)
	switch {
	case refused && write: // may be frequent, so no error is built
		return mqtt.Deny, nil
	case refused && !narrow && v.Rule == "":
		return mqtt.Deny, fmt.Errorf("%w: no ACL rule allows this action", packets.ErrNotAuthorized)
	case refused && !narrow:
		return mqtt.Deny, fmt.Errorf("%w: denied by %s", packets.ErrNotAuthorized, v.Rule)
	case write:
		return v.Decision, nil
	}
	if _, err := h.deliversAll(id, q.plain()); err != nil {
		return mqtt.Deny, err
	}
	if narrow {
		if id.dryRun != nil {
			id.dryRun.result.grantPartially()
		}
		return mqtt.Allow, nil // OnDeliveryCheck narrows it
	}
	return v.Decision, nil
}

// RequestOf is like the function of that name, and adds what the hook has recorded at the client's login.
func (h *Hook) RequestOf(cl *mqtt.Client) Request {
	if cl.Value(h.versions) == nil {
		return RequestOf(cl)
	}
	return h.identity(cl).request
}

// identity returns the hook's state for the client, creating it if another hook authenticated the client.
func (h *Hook) identity(cl *mqtt.Client) *identity {
	id, ok := cl.Value(h.versions).(*identity)
	switch {
	case !ok:
		id = &identity{request: RequestOf(cl)}
	case id.request.Client == nil && id.dryRun == nil: // see Detach
		id = &identity{request: id.request}
		id.request.Client = cl
	default:
		return id
	}
	cl.SetValue(h.versions, id)
	return id
}

func (h *Hook) decide(id *identity, q cacheKey) (Verdict, error) {
	generation := h.generation.Load() // load first: a decision by newer rules may be labeled older, but not the reverse
	if v, ok := id.find(q, generation); ok {
		return v, nil
	}
	r := id.request
	if r.Action, r.Topic = q.action, q.topic; q.action == subscribeShared {
		r.setFilter(q.topic)
	}
	if id.dryRun != nil {
		return h.explainDecision(id.dryRun, &r)
	}
	ctx, cancel := h.context()
	defer cancel()
	v, err := h.chain.authorize(ctx, &r, nil)
	if err == nil {
		id.store(q, v, generation)
	}
	return v, err
}

// OnReadmit rejects a connected client that would no longer be allowed to connect.
func (h *Hook) OnReadmit(cl *mqtt.Client) error {
	id, ok := cl.Value(h.versions).(*identity)
	if !ok || id.request.by == nil {
		return nil // another hook authenticated it
	}
	a, err := h.chain.recheck(&id.request, id.request.by)
	switch {
	case err != nil:
		h.log.Warn("cannot reauthorize client; keeping it connected", "client_id", cl.ID(), "err", err)
		return nil
	case a.decision == mqtt.Deny:
		return fmt.Errorf("%w (%s)", packets.ErrNotAuthorized, a.rule)
	case a.decision == mqtt.Pass:
		return fmt.Errorf("%w: client no longer exists in any authentication backend", packets.ErrNotAuthorized)
	}
	return nil
}

var (
	_ mqtt.OnConnect            = (*Hook)(nil)
	_ mqtt.ConnectAuthenticator = (*Hook)(nil)
	_ mqtt.ACLChecker           = (*Hook)(nil)
	_ mqtt.OnReadmit            = (*Hook)(nil)
)

// Warner is an ACL source that lists its rules that may not work as intended.
type Warner interface{ Warnings() []string }
