package rules

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// NamePrefix is the prefix of the names of the bridges that rules use.
const NamePrefix = "rule:"

// HookOptions configures a Hook. Name, Filters and Target are required.
type HookOptions struct {
	Name string
	// Filters select the messages that the rule is evaluated on.
	Filters []string
	// Events is "published", the default, or one or both of "acknowledged" and "dropped". With those, the rule is
	// evaluated on what becomes of the messages (see mqtt.Outcomes), and must be stateless.
	Events []string
	// Observers are the client IDs that do not count as receivers for those outcomes, such as that of a monitor.
	Observers []string
	// Options are the expressions.
	Options
	// Watch selects the topics whose last messages are available to latest(), besides those that it names as
	// literals; default Filters.
	Watch []string
	// Window, if not 0, aggregates messages by wall-clock interval, and forwards one message for each
	// interval in which any arrived. Every is how often a window ends, by default Window, which gives
	// tumbling windows. It is a whole number of seconds that divides Window into 1 to 60 equal parts.
	Window, Every time.Duration
	// Silence inverts the rule: instead of the messages that pass, it forwards a topic's
	// last one once no other has passed for this long. 0 disables it.
	Silence time.Duration
	// PerTenant gives each tenant its own state for a value of Per. Set it if tenants receive the rule's results.
	// Otherwise, equal values share their state, as for a total of all tenants. In outcomes on a tenant's topics, it also
	// hides the ClientIDs of the operators' subscribers.
	PerTenant bool
	// Target is the destination of the messages; see Several for more than one.
	Target bridge.Target
	// TargetID identifies where Target sends to. Silence forwards a topic's last message only under the TargetID that
	// it arrived with, also after a Change or a restart.
	TargetID string
	// Observer, if not nil, is notified whether each message meets the condition. It is not called with a Window.
	Observer Observer
	// Queue sets the limits of the queue for the target. Its Filters, Choose and Postpone are ignored. By default,
	// a full queue rejects the QoS 1 and 2 messages that match Filters, whether or not they would pass the rule.
	Queue mqtt.CollectorOptions
	// Refused configures the dead-letter queue, which holds the messages that the target rejects.
	Refused bridge.RefusedOptions
	// Logger logs messages that the rule cannot be evaluated for, once per reason; nil
	// discards.
	Logger *slog.Logger
}

// Hook runs a rule in a broker. It is a bridge whose messages are selected by the rule. Selected messages are
// stored before the publisher is acknowledged; other messages cost only the evaluation. The state of windows, of Silence
// and of calls like changed(payload) is written to the server's notebook "rules" every ten seconds, and when
// the server stops.
type Hook struct {
	*bridge.Bridge
	*state
	name string
}

// state holds a Hook's fields other than its bridge.
type state struct {
	log     *slog.Logger
	server  *mqtt.Server // nil until Attach
	current atomic.Pointer[instance]
	input   input
	paused  atomic.Bool

	ignored      routemark.Log // messages that were derived from the rule's own results
	unreportedAt atomic.Pointer[time.Time]
}

// instance is a running rule with one set of options. Change replaces it.
type instance struct {
	// The fields needed for a message that the prefilter drops come first, in as few cache lines as possible.
	sources      *Sources
	prefiltered  atomic.Int64 // the number of messages that the prefilter dropped
	sampled      atomic.Int64 // when an example was taken, in nanoseconds since 1970
	silent       *silence     // nil: messages are forwarded as they arrive
	observer     atomic.Pointer[Observer]
	readsPayload bool
	prefilter    prefilter

	mark      string
	ignored   *routemark.Log
	options   HookOptions // without the target and its queue
	rule      *Rule
	recent    recent
	persister *persister // nil: nothing is stored

	unregister func() // from the server's tenants; nil until begin

	stop    chan struct{}
	ticking sync.WaitGroup
	ending  sync.Once
}

// NewHook returns a Hook, which AddHook starts. An error names the invalid option.
func NewHook(o HookOptions) (*Hook, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	h := &Hook{name: o.Name, state: &state{log: o.Logger.With("rule", o.Name)}}
	w, err := h.prepare(&o)
	if err != nil {
		return nil, err
	}
	h.current.Store(w)
	h.Bridge, err = bridge.New(h.bridge(&o, w))
	return h, err
}

// Rule compiles the expressions as a Hook would. An error is a *Mistake.
func (o *HookOptions) Rule() (*Rule, error) { return newRule(o) }

func (h *Hook) prepare(o *HookOptions) (*instance, error) {
	if o.Queue.QueuePolicy == mqtt.RejectPublish && o.outcomes() != 0 {
		return nil, &Mistake{"queue.policy", errors.New("an outcome has no publisher to reject; use a policy that drops the newest or the oldest message")}
	}
	rule, err := newRule(o)
	if err != nil {
		return nil, err
	}
	rule.failures.notify = func(f Failure) {
		h.log.Warn("rule evaluation failed; message skipped", "topic", f.Topic, "err", f.Err)
	}
	w := &instance{
		sources: o.Sources, readsPayload: rule.readsPayload, prefilter: rule.prefilter,
		mark: markOf(h.name), ignored: &h.ignored, options: *o, rule: rule, stop: make(chan struct{}),
	}
	w.options.Target, w.options.Queue = nil, mqtt.CollectorOptions{}
	rule.observer = &w.observer
	w.setObserver(o.Observer)
	if o.Silence > 0 {
		w.silent = newSilence(o, rule)
	}
	return w, nil
}

// bridge returns the bridge options for o, with w as the chooser, so that filters and
// expressions change together.
func (h *Hook) bridge(o *HookOptions, w *instance) bridge.Options {
	queue := o.Queue
	queue.Choose, queue.Shortcut, queue.Outcomes, queue.Observers = w.choose, nil, o.outcomes(), o.Observers
	if queue.Postpone = nil; len(w.rule.tables) > 0 || h.input.Load() != nil {
		queue.Postpone = h.postpone(w)
	}
	if p, ok := o.Target.(*Publisher); ok {
		queue.Shortcut = h.shortcut(p)
	}
	return bridge.Options{Name: NamePrefix + h.name, Filters: w.rule.filters(o.Filters), Target: o.Target, Queue: queue, Refused: o.Refused, Logger: h.log}
}

// sameRule reports whether o describes the same rule, regardless of its target.
func (w *instance) sameRule(o *HookOptions) bool {
	return w.options.Sources == o.Sources && w.options.Silence == o.Silence && w.options.PerTenant == o.PerTenant &&
		w.options.outcomes() == o.outcomes() && w.options.fingerprint() == o.fingerprint()
}

// Change applies new options, except Name and Logger. No queued message is lost. The rule's state is
// discarded if its filters, expressions or durations differ, but Silence keeps tracking the known topics
// that still match a filter, and reports them if their last message passes the new When and TargetID is the same.
// Changing only the limits discards nothing.
func (h *Hook) Change(o HookOptions) error {
	next, err := h.prepare(&o)
	if err != nil {
		return err
	}
	if h.server != nil {
		if err := h.startInput(next, o.Queue); err != nil {
			return err
		}
	}
	if now := h.current.Load(); now.sameRule(&o) || h.server == nil { // without a server, Bridge.Change returns an error
		previous := now.silent.swapTarget(o.TargetID)
		if err := h.Bridge.Change(h.bridge(&o, now)); err != nil {
			now.silent.swapTarget(previous)
			return err
		}
		now.rule.fields.enabled.Store(o.SkipMissingFields)
		now.setObserver(o.Observer)
		now.rule.quota.options.Store(next.rule.quota.limits())
		return nil
	}
	next.rule.quota.moveTo(h.server)
	h.learnRetained(next.rule)
	before := h.current.Swap(next)                   // first: the new target may ask for Stats when it opens
	previous := before.silent.swapTarget(o.TargetID) // its timers run until the new target is open
	if err := h.Bridge.Change(h.bridge(&o, next)); err != nil {
		before.silent.swapTarget(previous)
		h.current.Store(before)
		next.rule.quota.moveTo(nil)
		return err
	}
	before.end()
	before.persister.erase()
	if before.silent != nil && next.silent != nil {
		next.silent.takeOver(before.silent)
	}
	next.persister = h.newPersister(next)
	next.begin(h)
	return nil
}

// ID returns the hook's ID.
func (h *Hook) ID() string { return "bridge-" + NamePrefix + h.name }

// Name returns the rule's name.
func (h *Hook) Name() string { return h.name }

// Stats returns the rule's counters since it was created, or reset by Change.
func (h *Hook) Stats() Stats {
	w := h.current.Load()
	stats := w.rule.Stats()
	stats.Matched += w.prefiltered.Load()
	if at := h.unreportedAt.Load(); at != nil {
		stats.UnreportedAt = *at
	}
	return stats
}

// Failures returns one Failure for each kind of error over the same period as Stats, the latest first.
func (h *Hook) Failures() []Failure { return h.current.Load().rule.failures.list() }

// Status returns the state and counters of the rule's bridge.
func (h Hook) Status() bridge.Status {
	status := h.Bridge.Status()
	if queue := h.input.Load(); queue != nil {
		s := queue.Status()
		status.Waiting, status.WaitingBytes = status.Waiting+s.Waiting, status.WaitingBytes+s.WaitingBytes
		status.Oldest = cmp.Or(status.Oldest, s.Oldest)
		for reason, n := range s.TotalDropped {
			status.TotalDropped[reason] += n
			status.Dropped[reason] += s.Dropped[reason]
		}
	}
	recent, ignored := h.ignored.List()
	status.Loops += ignored
	for _, topic := range recent {
		status.Looped = append(status.Looped, bridge.LoopedTopic(topic))
	}
	if p, ok := h.Bridge.Options().Target.(*Publisher); ok { // its messages can bypass the bridge
		status.EmptyPlaceholders = append(p.topic.EmptyPlaceholders(), p.payload.EmptyPlaceholders()...)
	}
	return status
}

// Pause stops delivery to the target until Resume. Messages are queued meanwhile.
func (h Hook) Pause() {
	h.paused.Store(true)
	h.Bridge.Pause()
}

// SetPaused is like Pause or Resume, but the pause survives a restart; see bridge.Bridge.SetPaused.
func (h Hook) SetPaused(ctx context.Context, paused bool) error {
	h.paused.Store(paused)
	return h.Bridge.SetPaused(ctx, paused)
}

// Resume restarts delivery after Pause.
func (h Hook) Resume() {
	h.Bridge.Resume()
	h.paused.Store(false)
}

// describe fills in m from a packet.
func describe(m *bridge.Message, pk *packets.Publish, about *mqtt.Collected) {
	m.Event, m.At, m.ClientID, m.Username = bridge.Published, about.At, about.ClientID, about.Username
	m.Topic, m.Payload, m.QoS, m.Retain, m.Properties = pk.Topic, pk.Payload, about.QoS, about.Retain, pk.Properties
}

// choose returns the payloads to forward for a message.
func (w *instance) choose(pk *packets.Publish, about *mqtt.Collected) (payloads [][]byte) {
	if len(pk.Properties.User) > 0 && bridge.Passed(pk.Properties.User, w.mark) && !routemark.IsTenant(about.ClientID) {
		w.ignored.Add(pk.Topic, false)
		return nil
	}
	if w.rule.perTenant && w.sources.foreignReceiver(pk.Properties.User, pk.Topic) >= 0 {
		return w.chooseWithoutReceiver(*pk, *about)
	}
	in, ok := about.Shared.(*evalContext)
	if !ok || in.sources != w.sources {
		in = share(pk, about, w.sources)
	}
	switch last := w.sampled.Load(); {
	case time.Duration(in.nanos-last).Abs() >= sampleInterval && !isLarge(pk.Payload) &&
		propertiesSize(&in.message) <= maxSampleBytes && w.sampled.CompareAndSwap(last, in.nanos):
		payloads = w.recent.evaluate(w.rule, &in.message)
	case (in.decoded || !w.readsPayload) && w.prefilter.drops(in):
		w.prefiltered.Add(1)
		if w.observer.Load() != nil {
			w.rule.notify(in, nil, nil)
		}
	default:
		payloads, _ = w.rule.evaluate(in) // the rule counts errors, and reports them
	}
	if w.silent == nil || len(payloads) == 0 {
		return payloads
	}
	if err := w.silent.record(&in.message, payloads[0]); err != nil {
		w.rule.failures.record(&in.message, err)
	}
	return nil
}

// share creates the evaluation context for a message, and attaches it so that later rules can reuse it.
func share(pk *packets.Publish, about *mqtt.Collected, s *Sources) *evalContext {
	if about.Shared != nil {
		about.Shared.Release()
	}
	in := newContext(s)
	describe(&in.message, pk, about)
	in.nanos, about.Shared = about.At.UnixNano(), in //arch:ok compared with those of other messages
	return in
}

// shortcutBuffer is the reusable memory for an inline republish.
type shortcutBuffer struct {
	message bridge.Message
	packet  packets.Publish
	topic   [128]byte
}

var shortcutBuffers = sync.Pool{New: func() any { return new(shortcutBuffer) }}

// shortcut returns the callback for an inline republish, which publishes a result in the same commit as the
// message it was derived from. A message that fails here goes through the queue instead, where it is retried
// or counted.
func (h *Hook) shortcut(p *Publisher) func(*packets.Publish, *mqtt.Collected, func(*packets.Publish) error) bool {
	return func(pk *packets.Publish, about *mqtt.Collected, publish func(*packets.Publish) error) bool {
		x, _ := shortcutBuffers.Get().(*shortcutBuffer) // it holds no other type
		defer shortcutBuffers.Put(x)
		describe(&x.message, pk, about)
		done := !h.paused.Load() && p.fill(&x.packet, &x.message, x.topic[:0]) == nil && publish(&x.packet) == nil
		x.message.Payload, x.packet.Payload = nil, nil
		return done
	}
}

var (
	_ mqtt.FallibleAttacher = (*Hook)(nil)
	_ mqtt.Stopper          = (*Hook)(nil)
)

// Attach is called by AddHook.
func (h *Hook) Attach(s *mqtt.Server) error {
	if h.Bridge == nil {
		return errors.New("rule: create the hook with NewHook")
	}
	w := h.current.Load()
	h.server = s
	w.persister = h.newPersister(w)
	w.rule.quota.moveTo(s)
	w.persister.restore()
	// On a running server, this discards the state of deleted tenants before the first message arrives.
	s.Tenants().Register(mqtt.TenantResource{Reconcile: w.tenantResource(h).Reconcile})()
	h.learnRetained(w.rule)
	if err := h.attachQueues(w); err != nil {
		w.persister = nil // the stored state may belong to a running rule with this name
		w.rule.quota.moveTo(nil)
		return err
	}
	if w.silent == nil {
		h.eraseTimers()
	}
	h.paused.Store(h.Bridge.Status().Paused)
	w.begin(h)
	return nil
}

// attachQueues adds the input queue first, so that the rule's own queue can divert messages from the start.
func (h *Hook) attachQueues(w *instance) error {
	if err := h.startInput(w, h.Bridge.Options().Queue); err != nil {
		return err
	}
	err := h.Bridge.Attach(h.server)
	if err != nil {
		h.stopInput()
	}
	return err
}

// OnStarting is called by the server after it has loaded its store, and before clients connect.
func (h *Hook) OnStarting() {
	w := h.current.Load()
	w.rule.learnRetained(h.server)
	w.silent.resumeTimers() // again, since loading the store takes time
}

// Stop is called by RemoveHook, and when the server has stopped.
func (h *Hook) Stop() error {
	if h.Bridge == nil || h.server == nil { // Attach has refused it
		return nil
	}
	w := h.current.Load()
	w.end()
	err := h.Bridge.Stop()
	h.stopInput()
	select {
	case <-h.server.Stopping():
		w.persister.save()
	default:
		w.persister.erase()
	}
	return err
}

func (w *instance) begin(h *Hook) {
	w.unregister = h.server.Tenants().Register(w.tenantResource(h))
	h.learnRetained(w.rule) // catches those that arrived before the bridge subscribed
	if w.rule.window != nil || w.rule.usesHeld() || w.persister != nil {
		w.ticking.Go(func() { w.tick(h) })
	}
	if w.silent != nil {
		h.logUnmatched(w.silent)
		w.silent.begin(h.isServing, func(last *lastMessage) {
			if err := w.silent.mayFire(last); err != nil {
				h.logUnreported(last.Topic, err)
				return
			}
			if last.incomplete { // a target that does not need what is missing still gets the alarm
				w.rule.failures.record(&last.Message, errLongSilent)
			}
			h.add(&last.Message)
		})
	}
}

// hasStarted reports whether Serve has run. Before that, the server's accessors would load the store while the program
// is still setting it up.
func (h *Hook) hasStarted() bool {
	poll, cancel := context.WithCancel(context.Background())
	cancel()
	return !errors.Is(h.server.Ready(poll), context.Canceled)
}

// learnRetained does nothing before Serve, which calls OnStarting.
func (h *Hook) learnRetained(r *Rule) {
	if h.hasStarted() {
		r.learnRetained(h.server)
	}
}

// isServing reports whether the rule's queue exists, and clients can publish.
func (h *Hook) isServing() bool {
	select {
	case <-h.server.Stopping():
		return false
	default:
		if !h.hasStarted() {
			return false
		}
		_, ok := h.server.Session(bridge.SessionPrefix + NamePrefix + h.name)
		return ok
	}
}

// add forwards a message that the passage of time produced.
func (h *Hook) add(m *bridge.Message) {
	if err := h.Add(m); err != nil {
		h.log.Warn("cannot queue rule output from a window, held() or silence; message dropped", "topic", m.Topic, "err", err)
	}
}

func (w *instance) end() {
	w.ending.Do(func() {
		if w.unregister != nil {
			w.unregister()
		}
		close(w.stop)
		w.ticking.Wait()
		if w.silent != nil {
			w.silent.end()
		}
		w.rule.quota.moveTo(nil)
	})
}
