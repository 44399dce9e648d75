package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// SessionPrefix, followed by a bridge's name, is the ClientID of the bridge's session.
const SessionPrefix = mqtt.CollectorPrefix + "bridge:"

// Options configures what a Bridge forwards, where to, and how much it may queue.
type Options struct {
	// Name identifies the bridge and its session, also across restarts. It must not be empty or contain a
	// slash.
	Name string
	// Filters select the messages to forward. It may be empty for a bridge that only receives messages or
	// only forwards events.
	Filters []string
	// Events lists the events to forward. Published is controlled by Filters and is ignored here.
	Events []Event
	// Target is the destination of the messages.
	Target Target
	// Hops is the maximum number of bridges that a message may cross, including this one; 0 means no limit.
	// For example, 1 excludes messages that arrived over another bridge. An MQTT 3 bridge counts as one hop
	// regardless of earlier ones, and a message that it retained here counts as none. Between brokers, the count
	// starts again with the result of a rule, and with an answer that has another payload.
	Hops int

	// Queue sets the limits and the overflow policy of the queue that holds messages while the target is
	// unreachable. By default it drops no QoS 1 or 2 message, and rejects publishers when it is full.
	// Its Filters, Skip and Retries are ignored.
	Queue mqtt.CollectorOptions
	// QueueBurst raises the limits that Queue sets while an OfflineTarget is connected: by this many bytes, and by one
	// message for each 128 of them.
	QueueBurst int64
	// Window is how many messages the target may have outstanding at a time; default
	// 10,000, at most 65,535. That many may be redelivered after a crash.
	Window int
	// Refused configures the dead-letter queue, which holds the messages that the target rejects.
	Refused RefusedOptions

	// Logger logs when the target goes up or down, and what it rejects. Nil disables logging.
	Logger *slog.Logger

	skip func(*packets.Publish, *mqtt.Collected) bool // nil except for a priority bridge
}

func (o *Options) withDefaults() (Options, error) {
	out := *o
	out.Window = cmp.Or(out.Window, 10_000)
	if out.Logger == nil {
		out.Logger = slog.New(slog.DiscardHandler)
	}
	out.Logger = out.Logger.With("bridge", out.Name)
	out.Queue.Filters, out.Queue.Skip, out.Queue.Retries = out.mainFilters(), nil, IsPassing
	switch {
	case out.Name == "" || strings.ContainsRune(out.Name, '/'): //arch:ok a path of the management API
		return out, fmt.Errorf("bridge %q: Name must not be empty or contain a slash", out.Name)
	case out.Target == nil:
		return out, fmt.Errorf("bridge %q: Target is nil", out.Name)
	case out.Window < 1 || out.Window > 65_535:
		return out, fmt.Errorf("bridge %q: Window is %d; must be 1 to 65,535", out.Name, out.Window)
	case out.Hops < 0 || out.QueueBurst < 0:
		return out, fmt.Errorf("bridge %q: QueueBurst and Hops must not be negative", out.Name)
	}
	for _, e := range out.Events {
		if !slices.Contains([]Event{Started, Published, Connected, Disconnected, Subscribed, Unsubscribed}, e) {
			return out, fmt.Errorf("bridge %q: unknown event %q", out.Name, e)
		}
	}
	if err := errors.Join(out.Refused.setDefaults(), out.Queue.Check()); err != nil { // validate before Change closes the previous target
		return out, fmt.Errorf("bridge %q: %w", out.Name, err)
	}
	return out, nil
}

// Bridge forwards published messages to its target. It is a hook: call AddHook before Serve so that it misses
// nothing, and RemoveHook to remove it permanently. Outbound messages are queued in its own session, which
// survives a server shutdown, and also survives RemoveHook unless it is empty.
type Bridge struct {
	log         *slog.Logger
	server      *mqtt.Server
	collector   *mqtt.Collector
	lease       lease.Check
	stats       stats
	loops       loopDetector
	looped      loopLog
	deadLetters deadLetterQueue
	persister   persister
	priority    priority

	changing sync.Mutex // held while the forwarder is replaced

	mu        sync.Mutex
	options   Options
	forwarder *forwarder    // nil before Attach, and if the target could not be opened
	resumed   chan struct{} // closed while the bridge is not paused
}

// New returns a Bridge, which AddHook starts. An error names the invalid option.
func New(o Options) (*Bridge, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	b := &Bridge{log: o.Logger, options: o, resumed: make(chan struct{})}
	close(b.resumed)
	return b, nil
}

// ID returns the hook's ID.
func (b *Bridge) ID() string { return "bridge-" + b.Name() }

// Name returns the bridge's name.
func (b *Bridge) Name() string { return b.Options().Name }

// Options returns the current options with defaults applied, except for those of Queue, whose limits are in Status. The
// caller must not modify the slices.
func (b *Bridge) Options() Options {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.options
}

func (b *Bridge) currentForwarder() *forwarder {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.forwarder
}

var (
	_ mqtt.FallibleAttacher = (*Bridge)(nil)
	_ mqtt.Stopper          = (*Bridge)(nil)
)

// Attach is called by AddHook.
func (b *Bridge) Attach(s *mqtt.Server) error {
	o := b.Options()
	if o.Target == nil {
		return errors.New("bridge: create the bridge with New")
	}
	queue := newQueueControl(b, &o)
	c, err := s.AddCollector(SessionPrefix+o.Name, queue.options)
	if err != nil {
		return err
	}
	b.deadLetters.onResize = c.SetDeadLetterBytes
	if err := b.deadLetters.open(s, o.Name); err != nil {
		b.log.Warn("cannot count dead-lettered messages", "err", err)
	}
	b.restoreState(s)
	b.server, b.collector, b.lease = s, c, s.Options().Lease
	if err := b.startPriority(&o); err != nil {
		return err
	}
	if err := b.startForwarder(&o, queue); err != nil {
		b.stopPriority()
		return err
	}
	b.startSaving()
	return nil
}

// startForwarder opens the target and starts forwarding to it.
func (b *Bridge) startForwarder(o *Options, queue *queueControl) error {
	c := newForwarder(b, o, queue)
	b.loops.restart()
	if err := o.Target.Open(c); err != nil {
		return fmt.Errorf("bridge %q: %w", o.Name, err)
	}
	c.opened.Store(true)
	b.mu.Lock()
	b.forwarder = c
	b.mu.Unlock()
	c.start()
	return nil
}

// Change applies new options, except Name and Logger. The old target is closed and the new
// one opened, even if it is of the same kind. No queued message is lost.
func (b *Bridge) Change(o Options) error {
	b.changing.Lock()
	defer b.changing.Unlock()
	before := b.Options()
	o.Name, o.Logger = before.Name, before.Logger
	o, err := o.withDefaults()
	if err != nil {
		return err
	}
	o.Logger = before.Logger
	if b.collector == nil {
		return errNotAdded
	}
	old := b.currentForwarder()
	var onlineSince time.Time
	if _, ok := o.Target.(OfflineTarget); ok && old != nil {
		onlineSince = old.queue.beginReload()
	}
	b.beginPriorityReload()
	b.stopForwarder() // first, or the old target would reject messages that match the new filters
	queue := newQueueControl(b, &o)
	queue.since, queue.changed = onlineSince, true
	queue.reloading.Store(!onlineSince.IsZero())
	endHandover := b.priority.beginHandover(before.Target)
	if err = b.startPriority(&o); err == nil {
		err = b.collector.SetOptions(queue.currentOptions())
	}
	endHandover()
	if err != nil {
		return err
	}
	b.mu.Lock()
	b.options = o
	b.mu.Unlock()
	return b.startForwarder(&o, queue)
}

// stopForwarder stops the current forwarder and waits for its goroutines.
func (b *Bridge) stopForwarder() {
	b.mu.Lock()
	c := b.forwarder
	b.forwarder = nil
	b.mu.Unlock()
	if c != nil {
		c.close()
		c.routines.Wait()
	}
}

// Stop is called by RemoveHook, and when the server has stopped.
func (b *Bridge) Stop() error {
	b.changing.Lock()
	defer b.changing.Unlock()
	b.stopForwarder()
	b.stopPriority()
	if b.collector == nil {
		return nil
	}
	isRemoved := !wakeup.IsClosed(b.collector.Stopping())
	if b.stopSaving(isRemoved); isRemoved {
		b.collector.Remove()
	}
	return nil
}

// Add appends a message from the embedding program to the queue.
func (b *Bridge) Add(m *Message) error {
	if b.collector == nil {
		return errNotAdded
	}
	return b.enqueue(m, "")
}

// AddBatch appends messages as Add does, and returns when they are on disk. After an error, add all of them again; the
// target may then receive some twice.
func (b *Bridge) AddBatch(ctx context.Context, messages []*Message) (err error) {
	if b.collector == nil {
		return errNotAdded
	}
	all := make([]*packets.Publish, len(messages))
	for i, m := range messages {
		if all[i], err = m.toPublish(); err != nil {
			return err
		}
		delivered("").attachTo(all[i])
	}
	return b.collector.AddBatch(ctx, func(yield func(*packets.Publish, mqtt.Collected) bool) {
		for i, pk := range all {
			if !yield(pk, messages[i].metadata()) {
				return
			}
		}
	})
}

var errNotAdded = errors.New("bridge: the bridge has not been added to a server")

// Pause stops delivery to the target until Resume or a restart; see also SetPaused. Messages are queued meanwhile.
func (b *Bridge) Pause() {
	if high := b.priority.bridge.Load(); high != nil {
		high.Pause()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if wakeup.IsClosed(b.resumed) {
		b.resumed = make(chan struct{})
		b.log.Info("bridge paused")
	}
}

// Resume restarts delivery after Pause.
func (b *Bridge) Resume() {
	if high := b.priority.bridge.Load(); high != nil {
		high.Resume()
	}
	b.persister.paused.Store(false)
	b.mu.Lock()
	defer b.mu.Unlock()
	if !wakeup.IsClosed(b.resumed) {
		close(b.resumed)
		b.log.Info("bridge resumed")
	}
}

// gate returns a channel that is closed while the bridge is not paused.
func (b *Bridge) gate() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.resumed
}

// reconnectDelay is the delay before reconnecting to the session.
const reconnectDelay = time.Second

// closeTimeout is how long a target may take to finish its in-flight messages when the bridge stops.
const closeTimeout = 2 * time.Second
