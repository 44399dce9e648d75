package socket

import (
	"runtime"
	"sync"
	"time"
)

// Loop is the event loop of a Poller. Waking goroutines and threads would cost more than a small packet, so its handler
// runs the connection's reader inline, on the loop's goroutine, and writes the output for all events of one poll together.
// Load says which connections get a goroutine instead.
//
// An inline reader may still block, because the loop is not tied to a goroutine. A reader that expects to block calls
// Turn.Leave, and a StallGuard does the same for one that blocks unexpectedly, as in a hook. Either way the reader
// keeps the goroutine, and the loop continues on a new one.
//
// One worker waits for events. While it cannot keep up, more workers poll too, up to one per CPU.
//
// A fleet of quiet clients (see Batching) causes as many acknowledgments as messages, and waking that worker for one costs
// more than handling it. So the sockets that only acknowledge can be parked in a second poller; see Loop.Deferred.
type Loop struct {
	Load

	// These are set before Start.
	Poller     *Poller
	Defers     bool                // see Deferred
	NewHandler func() Handler      // called once for each worker
	Go         func(f func()) bool // starts a goroutine, or returns false if the owner has stopped
	Stopped    func(err error)     // called after the last worker has stopped; err is nil if the poller was closed

	deferred     *deferredPoller // nil without Defers
	releaseTimer func()          // of the first worker's guard

	mu      sync.Mutex
	running int       // workers
	idle    []*worker // additional workers that are not running
	err     error
}

// Handler handles the events of one worker of a Loop.
type Handler interface {
	// Ready handles an event. It must not block, except inside t.Run.
	Ready(t *Turn, e Event)
	// Flush is called after the events of one poll. It must not block.
	Flush()
}

// Event reports that a parked socket has new input. It may also arrive while the socket is being read. Input that
// is left unread is reported again only if the socket is parked again.
type Event struct {
	FD         int32
	Generation uint32 // as passed to Park
	Hangup     bool   // the peer has closed or reset the connection
	Deferred   bool   // the socket is parked in Loop.Deferred
}

const (
	// maxEvents is the number of events per poll.
	maxEvents = 128
	// longPass is how long the events of one poll must take for another worker to start, or to keep running.
	longPass = 500 * time.Microsecond
	// massHangups is the number of hangups in one poll from which many more are likely to follow.
	massHangups = 32
	// maxInlineWait is how long an event may have waited and still be handled inline, under light load. Later ones get
	// goroutines, so that the delays of several slow readers do not add up.
	maxInlineWait = time.Millisecond
)

// worker polls and handles events. One goroutine at a time owns it.
type worker struct {
	loop       *Loop
	handler    Handler
	additional bool // it stops instead of waiting for events
	guard      StallGuard
	buffer     eventBuffer
	events     []Event       // not handled yet
	polledAt   time.Duration // see Now
	waitedFrom time.Duration // the events have waited for other readers since then
	meanIdle   time.Duration // the moving average of the time in a poll
	inline     bool          // readers ran inline at the time of the poll
	loaded     bool          // see Load.isHigh
	deferred   bool          // the events are those of Loop.Deferred
	hangups    int           // among the events of that poll

	// Replaced readers use these too.
	mu        sync.Mutex
	allowance delayAllowance
	blocked   int // replaced readers that have not continued yet
}

// Start starts the loop, which runs until the poller is closed or fails.
func (l *Loop) Start() {
	l.running, l.Batching.Mode = 1, ForcedBatching()
	if l.Defers {
		l.deferred = newDeferredPoller(l.Poller)
	}
	w := l.newWorker(false)
	l.releaseTimer = w.guard.timer.UseKernel(OwnThread, l.Go)
	w.start()
}

// Deferred returns the poller for sockets whose input can wait for up to 2 ms, or nil if the loop has none. Only sockets
// that can be bare may be parked in it.
func (l *Loop) Deferred() *Poller {
	if l.deferred == nil {
		return nil
	}
	return l.deferred.poller
}

func (l *Loop) newWorker(additional bool) *worker {
	w := &worker{loop: l, handler: l.NewHandler(), additional: additional}
	w.guard.Init(func() {
		w.recordStall(Now())
		w.start()
	})
	return w
}

// maxPreempted is how many of a worker's replaced readers may just be waiting for a CPU. If more pile up, they are blocked.
const maxPreempted = 3

// recordStall is called when a reader is replaced.
func (w *worker) recordStall(now time.Duration) {
	w.mu.Lock()
	w.blocked++
	piledUp := w.blocked > maxPreempted
	w.mu.Unlock()
	w.loop.recordReader(now, 2*StallTime)
	if piledUp {
		w.loop.recordDelay(now, 2*StallTime)
	}
}

// recordReturn is called when a replaced reader continues.
func (w *worker) recordReturn() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blocked--
}

// recordHooks records the time that one reader has spent in hooks.
func (w *worker) recordHooks(now, took time.Duration) {
	w.mu.Lock()
	excess := w.allowance.excess(min(took, 2*StallTime))
	w.mu.Unlock()
	w.loop.recordDelay(now, excess)
}

// addWorker starts another worker if there is a CPU for it.
func (l *Loop) addWorker() {
	l.mu.Lock()
	if l.running >= runtime.GOMAXPROCS(0) {
		l.mu.Unlock()
		return
	}
	l.running++
	var w *worker
	if last := len(l.idle) - 1; last >= 0 {
		w, l.idle = l.idle[last], l.idle[:last]
	}
	l.mu.Unlock()
	if w == nil {
		w = l.newWorker(true)
	}
	w.start()
}

// start passes the worker to a new goroutine.
func (w *worker) start() {
	if !w.loop.Go(w.run) {
		w.stop(nil)
	}
}

func (w *worker) stop(err error) {
	l := w.loop
	l.mu.Lock()
	if w.polledAt = 0; w.additional {
		l.idle = append(l.idle, w)
	} else {
		l.err = err
		l.releaseTimer()
	}
	l.running--
	last, err := l.running == 0, l.err
	l.mu.Unlock()
	if last {
		l.deferred.close()
		l.Stopped(err)
	}
}

// run handles events until the worker stops or passes to another goroutine.
func (w *worker) run() {
	for t := (&Turn{worker: w}); ; {
		for len(w.events) > 0 {
			e := w.events[0]
			w.events = w.events[1:]
			if w.handler.Ready(t, e); t.left {
				return
			}
		}
		w.handler.Flush()
		if more, err := w.poll(); !more {
			w.stop(err)
			return
		}
	}
}

// poll gets the next events. It returns false if the worker must stop.
func (w *worker) poll() (more bool, err error) {
	l, now := w.loop, Now()
	if w.polledAt != 0 && !w.deferred { // they extend the pass, once
		w.events = l.deferred.poll(&w.buffer, now)
	}
	if w.deferred = len(w.events) > 0; w.deferred {
		return true, nil
	}
	lastPass := now - w.polledAt
	switch {
	case w.polledAt == 0: // it has just started
		lastPass = 0
	case w.loaded && lastPass >= longPass:
		l.addWorker()
		runtime.Gosched() // other goroutines would otherwise wait until the runtime preempts this one
	case w.additional:
		w.guard.timer.Stop()
		return false, nil
	case w.meanIdle > StallTime/2: // the next Begin is unlikely to come before the timer expires
		w.guard.timer.Stop()
	}
	w.events, more, err = l.Poller.poll(&w.buffer, !w.additional)
	w.events, w.hangups = l.deferred.removeOwnEvents(w.events), 0
	for _, e := range w.events {
		if e.Hangup {
			w.hangups++
		}
	}
	w.polledAt = Now()
	w.waitedFrom = w.polledAt - lastPass
	w.meanIdle += (min(w.polledAt-now, 4*StallTime) - w.meanIdle) / 16
	w.inline, w.loaded = l.Inline(w.polledAt), l.isHigh(w.polledAt)
	return more, err
}

// Turn is a goroutine's ownership of a worker. Only that goroutine may use it.
type Turn struct {
	worker *worker
	number uint64 // from StallGuard.Begin
	began  time.Duration
	left   bool

	timed    bool // see TimesHooks
	hookTime time.Duration
}

// MayRun reports whether the reader for an event should run inline.
func (t *Turn) MayRun(e Event, transport Transport) bool {
	w := t.worker
	isTimely := w.loaded || Now()-w.waitedFrom < maxInlineWait
	return w.inline && isTimely && !e.Hangup && IsBare(transport)
}

// UnderLoad reports whether so many connections send that throughput counts more than the delay of one of them. It
// must be called before Run.
func (t *Turn) UnderLoad() bool { return t.worker.loaded }

// InMassHangup reports whether many connections have ended at once, as when a proxy exits. It must be called before Run.
func (t *Turn) InMassHangup() bool { return t.worker.hangups >= massHangups }

// Run calls a connection's reader inline. From then on the worker may pass to another goroutine, so the caller must
// not use its Handler's state again, except through Locked.
func (t *Turn) Run(read func()) {
	w := t.worker
	t.began = Now()
	t.timed, t.hookTime = w.loop.timesHooks(t.began), 0
	t.number = w.guard.Begin(t.began)
	read()
	if t.end() {
		now := Now()
		w.loop.recordReader(now, now-t.began)
		t.finishTiming(now)
	}
}

// TimesHooks reports whether the inline reader must call AddHookTime. t may be nil.
func (t *Turn) TimesHooks() bool { return t != nil && t.timed }

// AddHookTime records time that the inline reader has spent in hooks.
func (t *Turn) AddHookTime(d time.Duration) { t.hookTime += d }

func (t *Turn) finishTiming(now time.Duration) {
	if t.timed {
		t.timed = false
		t.worker.recordHooks(now, t.hookTime)
	}
}

// Locked lets an inline reader use the worker's Handler. f must not block. If the loop has continued on another
// goroutine, Locked returns false without calling f.
func (t *Turn) Locked(f func(Handler)) bool {
	if !t.end() {
		return false
	}
	f(t.worker.handler)
	t.number = t.worker.guard.Begin(t.began)
	return true
}

// Leave continues the loop on another goroutine, so that the inline reader may block. t may be nil.
func (t *Turn) Leave() {
	if t != nil && t.end() {
		t.left = true
		t.finishTiming(Now())
		t.worker.start()
	}
}

func (t *Turn) end() (current bool) {
	if t.left {
		return false
	}
	t.left = !t.worker.guard.End(t.number)
	if t.left {
		t.worker.recordReturn()
		t.finishTiming(Now())
	}
	return !t.left
}
