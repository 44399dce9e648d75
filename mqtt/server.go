package mqtt

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/internal/workerpool"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/delayed"
	"github.com/linnetmq/linnet/mqtt/internal/usage"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Server is an MQTT broker. Create one with New.
type Server struct {
	options            Options
	invalid            error // the configuration error that New found; Serve returns it
	log                *slog.Logger
	limitedInfo        *limitedLog
	limitedWarnings    *limitedLog
	limitedErrors      *limitedLog
	connectionLog      *limitedLog // for connects and disconnects
	unauthenticatedLog *limitedLog // for connections that close without a session

	reserved atomic.Pointer[map[string]error] // by first level, see ReserveTopics
	commands atomic.Pointer[commandEndpoint]  // nil without a CommandRunner
	clock    clock.Clock
	started  time.Time

	hooks          atomic.Pointer[hookSet]
	refusedHooks   map[string]error // by type; guarded by mu
	registry       *registry
	collectors     collectors
	outcomes       outcomeWriter
	expirer        expirer
	consumers      consumerGroups
	tenants        *Tenants // nil without Options.Tenants
	index          filterIndex[uint64, *subscription]
	watches        watches
	shares         shares
	redistributor  redistributor
	retained       retained
	notebooks      memoryNotebooks
	histories      messageHistories
	births         atomic.Pointer[birthRecording] // nil: no hook records Sparkplug births
	delayed        *delayed.Scheduler
	delayedRecords *Notebook
	exclusives     exclusives
	deadlines      *clock.Timers
	stats          counters
	timings        timings
	completer      completer
	held           heldCommits
	ackQueues      sync.Pool     // unused ones; not global, because a channel must stay within its synctest bubble
	lastSessionID  atomic.Uint64 // the highest session number used in the store
	pendingWills   pendingWills
	willExtension  willExtension
	awaited        awaitedSessions
	repair         storeRepair
	spaceReporter  SpaceReporter // options.Store, if it is one
	epoch          storeEpoch
	coalescer      flushCoalescer
	keys           atomic.Uint64
	pausing        atomic.Int32  // number of sessions that are pausing between bursts of retained messages
	streamer       atomic.Uint64 // key of the session that sent the last such burst

	memory       memoryBudget
	pausedTopics pausedTopics
	inline       *Client

	accessEpoch atomic.Uint64 // incremented by RecheckAccess
	// These two override those in options, which are their initial values.
	maximumClients       atomic.Int64
	maximumSessionExpiry atomic.Uint32

	currentMu sync.Mutex                  // held while current is replaced; taken before mu
	current   atomic.Pointer[liveOptions] // read these instead of options for everything that SetOptions can change

	arrivals     arrivals
	serving      chan struct{} // closed when the server starts serving
	stoppingAt   time.Time     // set before stopping is closed
	stopping     chan struct{} // closed when shutdown begins
	done         chan struct{} // closed when background goroutines must exit
	loading      sync.Mutex    // held while the store is loaded
	storeLoaded  atomic.Bool
	deferredLoad deferredLoad     // written before storeLoaded, then owned by Serve
	stopped      chan struct{}    // closed when shutdown is complete
	goroutines   *workerpool.Pool // every goroutine of the server
	bursts       bursts

	storedQueues atomic.Pointer[[]uint64] // while queues are opened: the sessions with stored deliveries, sorted; or nil
	parkOnce     sync.Once
	parker       atomic.Pointer[parker] // nil until the first raw socket
	spawnMu      sync.RWMutex           // keeps spawn from starting a goroutine while finishClose waits for them
	noSpawn      bool
	linkReaders  sync.WaitGroup // other goroutines that are handling packets, see enter

	pendingListenersMu sync.Mutex
	pendingListeners   []Listener // Options.Listeners that have not been added yet

	mu         sync.Mutex
	state      serverState
	listeners  []Listener
	binding    map[string]struct{}      // IDs of the listeners that AddListener is binding
	accepting  map[string]chan struct{} // by listener ID; closed when its Serve has returned
	removed    map[string]bool          // IDs of removed listeners, whose late connections are refused
	clients    map[*Client]struct{}     // all connections, including those before CONNECT
	connecting map[string]int64         // number of connections without a session, by listener
	drained    chan struct{}            // closed during shutdown, when the last client is gone

	arriving        ratelimit.Quota // connections without a session, by address
	preConnectBytes ratelimit.Quota // bytes that they have buffered, see inbound.reservePreConnect

	inlineMu   sync.Mutex
	inlineSubs map[inlineKey]*inlineSubscription
}

type serverState int

const (
	stateNew serverState = iota
	stateRestoring
	stateServing
	stateStopping
	stateClosed
)

// New creates a server. A nil Options selects all defaults. The server rejects every client unless a hook
// accepts it, such as [HookFuncs.OnLogin] or auth.AllowHook. Invalid options and hooks are reported by
// AddListener, Serve and Run.
func New(opts *Options) *Server {
	s := &Server{
		registry:   newRegistry(),
		index:      new(topics.Index[uint64, *subscription]),
		watches:    watches{index: new(topics.Index[struct{}, *watch])},
		started:    time.Now(),
		serving:    make(chan struct{}),
		stopping:   make(chan struct{}),
		done:       make(chan struct{}),
		stopped:    make(chan struct{}),
		clients:    make(map[*Client]struct{}),
		connecting: make(map[string]int64),
		binding:    make(map[string]struct{}),
		accepting:  make(map[string]chan struct{}),
		removed:    make(map[string]bool),
		inlineSubs: make(map[inlineKey]*inlineSubscription),
		goroutines: workerpool.New(),
	}
	s.hooks.Store(new(hookSet))
	s.refusedHooks = make(map[string]error)
	s.options, s.invalid = opts.withDefaults()
	s.storeOptions(s.options)
	s.spaceReporter, _ = s.options.Store.(SpaceReporter)
	s.clock = clock.New(s.options.WallClock)
	s.SetMaximumClients(s.options.Capabilities.MaximumClients)
	s.maximumSessionExpiry.Store(s.options.Capabilities.MaximumSessionExpiryInterval)
	s.log = s.options.Logger
	s.unauthenticatedLog = &limitedLog{log: s.log, clock: s.clock, period: time.Minute, summary: "more unauthenticated connections closed"}
	s.limitedInfo = &limitedLog{log: s.log, clock: s.clock, period: time.Second, summary: "similar log messages suppressed"}
	s.limitedWarnings = &limitedLog{log: s.log, clock: s.clock, level: slog.LevelWarn, period: time.Second, summary: "further warnings suppressed"}
	s.limitedErrors = &limitedLog{log: s.log, clock: s.clock, level: slog.LevelError, period: time.Second, summary: "further errors suppressed"}
	s.connectionLog = &limitedLog{log: s.log, clock: s.clock, period: time.Second, summary: "more clients connected or disconnected"}
	s.shares = shares{seed: s.registry.seed, groups: make(map[string]*shareGroup)}
	s.redistributor = redistributor{server: s, wake: make(chan struct{}, 1)}
	s.retained.server, s.exclusives.server, s.collectors.server, s.pendingWills.server = s, s, s, s
	s.outcomes.server = s
	s.completer.server, s.repair.server = s, s
	s.tenants, s.retained.usage = newTenants(s), usage.New(s.options.Tenants)
	s.memory.init(s)
	s.histories.init(s)
	s.delayedRecords = s.internalNotebook(delayedNotebook)
	s.delayed = newDelayedScheduler(s)
	s.deadlines = clock.NewTimers(s.clock)
	s.expirer.init(s)
	s.held.init(s)
	s.completer.wake = make(chan struct{}, 1)
	s.repair.wake = make(chan struct{}, 1)
	s.inline = s.NewClient(nil, "local", "inline", true)
	s.adoptOptions()
	return s
}

// adoptOptions moves the hooks and listeners from the options into the server, so that Options does not
// return them.
func (s *Server) adoptOptions() {
	hooks := s.options.Hooks
	s.pendingListeners = slices.Clone(s.options.Listeners)
	s.options.Hooks, s.options.Listeners = nil, nil
	for _, hook := range hooks {
		if err := s.AddHook(hook, nil); err != nil {
			s.invalid = errors.Join(s.invalid, err)
		}
	}
}

func (s *Server) nextKey() uint64 { return s.keys.Add(1) }

// Options returns a copy of the effective options, with defaults filled in and without Hooks and Listeners.
func (s *Server) Options() Options {
	options := s.current.Load().Options
	options.Capabilities.MaximumClients = s.maximumClients.Load()
	options.Capabilities.MaximumSessionExpiryInterval = s.maximumSessionExpiry.Load()
	return options
}

// Serve starts the server and returns immediately; connections are served until Shutdown or Close. Use Run to
// block instead. After an error, either retry Serve or call Close to close the store.
func (s *Server) Serve() error {
	if s.invalid != nil {
		return s.invalid
	}
	if err := s.addPendingListeners(); err != nil {
		return err
	}
	if err := s.restoreOnce(); err != nil {
		return err
	}
	s.warnAboutHooks()
	for _, notify := range s.hooks.Load().onStarting {
		notify()
	}
	s.mu.Lock()
	err := s.serveLocked()
	s.mu.Unlock()
	if err != nil {
		return err
	}
	for _, notify := range s.hooks.Load().onStarted {
		notify()
	}
	return nil
}

// restoreOnce restores the state from before the restart. After an error, Serve may be retried.
func (s *Server) restoreOnce() error {
	s.mu.Lock()
	state := s.state
	if state == stateNew {
		s.state = stateRestoring
	}
	s.mu.Unlock()
	switch {
	case state >= stateStopping:
		return ErrServerClosed
	case state != stateNew:
		return errors.New("mqtt: the server is already running")
	}
	err := s.loadStore()
	if err == nil {
		s.startConsumerGroups()
		s.finishLoad()
		err = s.restore()
	}
	if err == nil {
		s.tenants.start()
		s.collectors.startAll()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && s.state == stateRestoring {
		s.state = stateNew
	}
	return err
}

// serveLocked starts the server's goroutines. s.mu is held.
func (s *Server) serveLocked() error {
	if s.state != stateRestoring {
		return ErrServerClosed
	}
	s.state = stateServing
	s.awaited.start(s)
	close(s.serving)
	s.goroutines.Go(func() { s.deadlines.Run(s.done) })
	if s.options.Store != nil {
		s.goroutines.Go(s.completer.run)
		s.goroutines.Go(s.repair.run)
		s.goroutines.Go(s.openStoredQueues)
	}
	s.goroutines.Go(s.runDelayed)
	if s.tenants != nil {
		s.goroutines.Go(s.tenants.maintainQueues)
	}
	if s.histories.enabled.Load() {
		s.goroutines.Go(s.histories.Run)
	}
	s.goroutines.Go(s.runSys)
	s.goroutines.Go(s.memory.run)
	s.goroutines.Go(s.runRetries)
	for _, l := range s.listeners {
		s.serveListener(l)
	}
	return nil
}

// Run serves until ctx is canceled, then shuts down, giving clients five seconds to receive their last
// messages, or half a second with a Store. If the server stops by itself because its store is lost, the error
// matches ErrStoreLost. Call Close after any error: if the server could not start, its store is still open.
func (s *Server) Run(ctx context.Context) error {
	if err := s.Serve(); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-s.done:
	}
	timeout, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	return errors.Join(s.Shutdown(timeout), s.options.storeLost())
}

const shutdownTimeout = 5 * time.Second

// prepare runs before the program publishes or subscribes. If Serve has not been called yet, it loads the
// store and starts the collectors, so that they and the stored sessions miss nothing. It fails if the server
// is closed.
func (s *Server) prepare() error {
	s.mu.Lock()
	state := s.state
	s.mu.Unlock()
	switch {
	case state == stateClosed:
		return ErrServerClosed
	case state >= stateServing:
		return nil
	}
	if err := s.loadStore(); err != nil {
		return err
	}
	s.startConsumerGroups()
	for _, c := range s.collectors.all() {
		if c.options.Load() != nil {
			c.start()
		}
	}
	return nil
}

func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == stateClosed
}

// connections returns all connections, including those before CONNECT.
func (s *Server) connections() []*Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*Client, 0, len(s.clients))
	for c := range s.clients {
		list = append(list, c)
	}
	return list
}

// DisconnectClient closes a client's connection with a Reason Code.
func (s *Server) DisconnectClient(c *Client, code packets.Code) error {
	if c == nil || c.conn == nil {
		return errors.New("mqtt: disconnect: the client has no connection")
	}
	c.stop(code)
	return nil
}

// Client returns the connected client with a ClientID; ok is false if there is none.
func (s *Server) Client(clientID string) (c *Client, ok bool) {
	sess := s.registry.find(clientID)
	if sess == nil {
		return nil, false
	}
	c = sess.online.Load()
	return c, c != nil
}

// spawn runs f on a goroutine that the server waits for. It returns false when
// the server has stopped and f will not run.
func (s *Server) spawn(f func()) bool {
	s.spawnMu.RLock()
	defer s.spawnMu.RUnlock()
	if s.noSpawn {
		return false
	}
	s.goroutines.Go(func() { s.guard(f) })
	return true
}

// enter makes the server wait for the caller as for one of its goroutines, until the caller calls s.linkReaders.Done.
// It returns false when the server has stopped.
func (s *Server) enter() bool {
	s.spawnMu.RLock()
	defer s.spawnMu.RUnlock()
	if !s.noSpawn {
		s.linkReaders.Add(1)
	}
	return !s.noSpawn
}

// guard calls f, which may run hooks, and recovers from a panic. It returns false if f panicked.
func (s *Server) guard(f func()) (ok bool) {
	defer func() {
		if p := recover(); p != nil {
			s.panicked(p)
		}
	}()
	f()
	return true
}

func (s *Server) panicked(p any) {
	s.stats.panics.Add(1)
	s.log.Error("panic in a hook or in the server", "panic", p, "stack", string(debug.Stack()))
}

// wait sleeps for d. It returns false immediately if the server stops.
func (s *Server) wait(d time.Duration) bool { return clock.Sleep(s.done, d) }
