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

	"github.com/linnetmq/linnet/internal/crew"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Server is an MQTT broker. Make one with New.
type Server struct {
	options            Options
	invalid            error // what New found wrong; Serve returns it
	log                *slog.Logger
	hookWarningLog     *slog.Logger // log, or standard error if log is the discarding default
	limitedInfo        *limitedLog
	limitedWarnings    *limitedLog
	limitedErrors      *limitedLog
	connectionLog      *limitedLog // of clients that connect and disconnect
	unauthenticatedLog *limitedLog // of connections that end without a session

	reserved atomic.Pointer[map[string]error] // by first level, see ReserveTopics
	clock    clock
	started  time.Time

	hooks           atomic.Pointer[hookSet]
	registry        *registry
	collectors      collectors
	members         *Members // nil if there are none
	index           topics.Index[uint64, *subscription]
	watches         watches
	shares          shares
	redistributor   redistributor
	busyThreshold   queueLimits // see Capabilities.much
	retained        retained
	notebooks       memoryNotebooks
	histories       messageHistories
	births          atomic.Pointer[birthRecording] // nil: no hook records Sparkplug births
	delayed         delayedMessages
	exclusives      exclusives
	deadlines       *deadlines
	stats           counters
	timings         timings
	completer       completer
	lastSessionID   atomic.Uint64 // number of the newest session in the store
	pendingWills    pendingWills
	repair          storeRepair
	coalescer       flushCoalescer
	keys            atomic.Uint64
	pausing         atomic.Int32  // sessions that pause in sending retained messages
	streamer        atomic.Uint64 // key of the session that sent a burst of them last
	memoryTight     atomic.Bool   // the memory budget is nearly exhausted
	memoryExhausted atomic.Bool   // it is exhausted: nothing that is held may grow

	warnedFull atomic.Bool // the log has said that all queues together are full
	inline     *Client

	accessEpoch atomic.Uint64 // counts RecheckAccess
	// These two override those in options, which are their initial values.
	maximumClients       atomic.Int64
	maximumSessionExpiry atomic.Uint32

	arrivals     arrivals
	serving      chan struct{} // closed when the server serves
	stoppingAt   time.Time     // set before stopping is closed
	stopping     chan struct{} // closed when it begins to stop
	done         chan struct{} // closed when the server stops
	loading      sync.Mutex    // held while the store is read
	storeLoaded  atomic.Bool
	deferredLoad deferredLoad  // written before storeLoaded, then owned by Serve
	stopped      chan struct{} // closed when it has stopped
	goroutines   *crew.Crew    // every goroutine of the server
	parkOnce     sync.Once
	parker       atomic.Pointer[parker] // nil until the first raw socket
	spawnMu      sync.RWMutex           // lets finishClose wait without a goroutine slipping in
	noSpawn      bool

	pendingListenersMu sync.Mutex
	pendingListeners   []Listener // those of Options.Listeners that are not added yet

	mu         sync.Mutex
	state      serverState
	listeners  []Listener
	binding    map[string]struct{}  // the IDs of those that AddListener is about to bind
	clients    map[*Client]struct{} // connections, also those before CONNECT
	connecting map[string]int64     // those without a session, by listener
	drained    chan struct{}        // closed when the last client has gone, while stopping

	arriving        ratelimit.Places // connections without a session, by address
	preConnectBytes ratelimit.Places // bytes that they have sent, see inbound.reservePreConnect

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

// New makes a server. A nil Options means all defaults. It refuses every client
// unless a hook admits it, such as [HookFuncs.OnLogin] or auth.AllowHook. Invalid
// options and hooks are reported by AddListener, Serve and Run.
func New(opts *Options) *Server {
	s := &Server{
		registry:   newRegistry(),
		started:    time.Now(),
		serving:    make(chan struct{}),
		stopping:   make(chan struct{}),
		done:       make(chan struct{}),
		stopped:    make(chan struct{}),
		clients:    make(map[*Client]struct{}),
		connecting: make(map[string]int64),
		binding:    make(map[string]struct{}),
		inlineSubs: make(map[inlineKey]*inlineSubscription),
		goroutines: crew.New(),
	}
	s.hooks.Store(new(hookSet))
	s.options, s.invalid = opts.withDefaults()
	s.clock = newClock(s.options.WallClock)
	s.arriving.Each = s.options.ArrivingPerAddress
	s.preConnectBytes.All = preConnectLimit(s.options.MaximumConnectPacketSize)
	s.SetMaximumClients(s.options.Capabilities.MaximumClients)
	s.maximumSessionExpiry.Store(s.options.Capabilities.MaximumSessionExpiryInterval)
	s.log = s.options.Logger
	s.unauthenticatedLog = &limitedLog{log: s.log, clock: s.clock, period: time.Minute, summary: "more connections ended without being admitted"}
	s.limitedInfo = &limitedLog{log: s.log, clock: s.clock, period: time.Second, summary: "more lines of this kind were left out"}
	s.limitedWarnings = &limitedLog{log: s.log, clock: s.clock, level: slog.LevelWarn, period: time.Second, summary: "more warnings were left out"}
	s.limitedErrors = &limitedLog{log: s.log, clock: s.clock, level: slog.LevelError, period: time.Second, summary: "more errors were left out"}
	s.connectionLog = &limitedLog{log: s.log, clock: s.clock, period: time.Second, summary: "more clients connected or disconnected"}
	s.shares = shares{seed: s.registry.seed, groups: make(map[string]*shareGroup)}
	s.redistributor = redistributor{server: s, wake: make(chan struct{}, 1)}
	s.busyThreshold = s.options.Capabilities.busyThreshold()
	s.retained.server = s
	s.histories.init(s)
	s.delayed.init(s)
	s.deadlines = newDeadlines(s.clock)
	s.completer.wake = make(chan struct{}, 1)
	s.repair.wake = make(chan struct{}, 1)
	s.inline = s.NewClient(nil, "local", "inline", true)
	s.hookWarningLog = hookWarningLog(opts)
	var err error
	if s.members, err = newMembers(s, s.options.Members); err != nil {
		s.invalid = errors.Join(s.invalid, err)
	}
	s.histories.advertiseFilters()
	s.adoptOptions()
	return s
}

// adoptOptions takes hooks and listeners out of the options: they belong to this server alone.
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

// Options returns a copy of the options in force, defaults filled in, without Hooks and Listeners.
func (s *Server) Options() Options {
	options := s.options
	options.Capabilities.MaximumClients = s.maximumClients.Load()
	options.Capabilities.MaximumSessionExpiryInterval = s.maximumSessionExpiry.Load()
	return options
}

// Serve starts the server and returns at once; the listeners' connections are
// served until Shutdown or Close. Run blocks instead. After an error Serve may be
// tried again; Close gives up and closes the store.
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

// restoreOnce loads what an earlier run left. After an error Serve may be tried
// again.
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
		return errors.New("mqtt: the server serves already")
	}
	err := s.loadStore()
	if err == nil {
		s.finishLoad()
		err = s.restore()
	}
	if err == nil {
		s.startCollectors()
		s.members.start()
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
	close(s.serving)
	s.goroutines.Go(func() { s.deadlines.run(s.done) })
	if s.options.Store != nil {
		s.goroutines.Go(func() { s.completer.run(s) })
		s.goroutines.Go(s.maintainStore)
	}
	s.goroutines.Go(s.delayed.run)
	if s.histories.active != nil {
		s.goroutines.Go(s.histories.maintain)
	}
	if s.options.SysTopicResendInterval > 0 {
		s.goroutines.Go(s.runSys)
	}
	if s.options.MemoryBudget > 0 {
		s.goroutines.Go(s.watchMemory)
	}
	if s.options.RetryInterval > 0 {
		s.goroutines.Go(s.runRetries)
	}
	if s.members != nil {
		s.goroutines.Go(s.members.run)
	}
	for _, l := range s.listeners {
		s.serveListener(l)
	}
	return nil
}

// Run serves until ctx ends, then shuts down, giving clients five seconds to receive their last
// messages, or half a second with a Store. If the server stops on its own because its store is
// lost, the error matches ErrStoreLost. After any error call Close: if the server could not
// start, its store is still open.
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
	return errors.Join(s.Shutdown(timeout), s.storeLost())
}

const shutdownTimeout = 5 * time.Second

// prepare runs before the program itself publishes or subscribes. Before Serve it reads
// the store and starts the existing collectors, so that they and the sessions of an
// earlier run miss nothing. It fails when the server is closed.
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
	for _, c := range s.collectors.all() {
		if c.options.Load() != nil {
			c.start()
		}
	}
	s.members.start()
	return nil
}

func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == stateClosed
}

// connections returns all connections, also those before CONNECT.
func (s *Server) connections() []*Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*Client, 0, len(s.clients))
	for c := range s.clients {
		list = append(list, c)
	}
	return list
}

// DisconnectClient ends a client's connection with a Reason Code.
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

// guard calls f, which may run hooks, and survives its panic; ok reports whether
// there was none.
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

// wait waits, and returns false at once when the server stops.
func (s *Server) wait(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-s.done:
		return false
	case <-timer.C:
		return true
	}
}
