package rules

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// NamePrefix is what the names of rules' bridges begin with.
const NamePrefix = "rule:"

// HookOptions configure a Hook. Name, Filters and Target are required.
type HookOptions struct {
	Name string
	// Filters select the messages that the rule is evaluated on.
	Filters []string
	// Options are the expressions.
	Options
	// Watch selects the topics whose last messages latest() knows, besides those that it names
	// in quotes; default Filters.
	Watch []string
	// Window, if it is not 0, forwards one message for each clock interval in which any arrived.
	// Every is how often such an interval ends, default Window; it is a whole number of seconds,
	// and divides Window into 1 to 60 equal parts.
	Window, Every time.Duration
	// Silence inverts the rule: instead of the messages that pass, it forwards a topic's
	// last one once no other has passed for this long. 0 disables it.
	Silence time.Duration
	// Target is where messages go, see Several.
	Target bridge.Target
	// Queue says how much may wait for the target. Its Filters and Choose are ignored. Its
	// QueuePolicy must not be RejectPublish, which would also refuse messages that the rule
	// does not take.
	Queue mqtt.CollectorOptions
	// Refused says what becomes of messages that the target does not take.
	Refused bridge.RefusedOptions
	// Logger logs messages that the rule cannot be evaluated for, once per reason; nil
	// discards.
	Logger *slog.Logger
}

// Hook is a rule running in a broker: a bridge that the rule chooses messages for. What it
// chooses is stored before the publisher gets its acknowledgement; other messages cost only
// the evaluation. What windows and calls like changed(payload) remember is written to the
// server's notebook "rules" every ten seconds, and when the server stops.
type Hook struct {
	*bridge.Bridge
	*state
	name string
}

// state is what a Hook has besides its bridge.
type state struct {
	log    *slog.Logger
	server *mqtt.Server // nil until Attach
	now    atomic.Pointer[work]
	paused atomic.Bool
	direct atomic.Int64 // messages that were published without waiting in the queue
}

// work is what a Hook does, until Change asks for something else.
type work struct {
	// The fields needed for a message that the sieve drops come first, in as few cache lines as possible.
	sources      *Sources
	sieved       atomic.Int64 // number of messages the sieve dropped
	sampled      atomic.Int64 // when an example was taken, in nanoseconds since 1970
	readsPayload bool
	sieve        sieve

	mark   string
	asked  HookOptions // without the target and its queue
	rule   *Rule
	silent *silence // nil: messages are forwarded as they arrive
	recent recent
	notes  *notes // nil: nothing is stored

	stop    chan struct{}
	ticking sync.WaitGroup
	ending  sync.Once
}

// NewHook returns a Hook, which AddHook starts. An error names the option that is wrong.
func NewHook(o HookOptions) (*Hook, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	h := &Hook{name: o.Name, state: &state{log: o.Logger.With("rule", o.Name)}}
	w, err := h.prepare(&o)
	if err != nil {
		return nil, err
	}
	h.now.Store(w)
	h.Bridge, err = bridge.New(h.bridge(&o, w))
	return h, err
}

// Rule reads the expressions as a Hook would. An error is a *Mistake.
func (o *HookOptions) Rule() (*Rule, error) { return newRule(o) }

func (h *Hook) prepare(o *HookOptions) (*work, error) {
	if o.Queue.QueuePolicy == mqtt.RejectPublish {
		return nil, &Mistake{"queue.policy", errors.New("a rule's queue cannot reject publishers: drop the newest or the oldest message")}
	}
	rule, err := newRule(o)
	if err != nil {
		return nil, err
	}
	rule.failures.tell = func(f Failure) {
		h.log.Warn("a rule cannot work with a message, which does not pass", "topic", f.Topic, "err", f.Err)
	}
	w := &work{
		sources: o.Sources, readsPayload: rule.readsPayload, sieve: rule.sieve,
		mark: markOf(h.name), asked: *o, rule: rule, stop: make(chan struct{}),
	}
	w.asked.Target, w.asked.Queue = nil, mqtt.CollectorOptions{}
	if o.Silence > 0 {
		w.silent = newSilence(o.Silence, o.Filters, &rule.quota)
	}
	return w, nil
}

// bridge returns the bridge options for o, with w as the chooser, so that filters and
// expressions change together.
func (h *Hook) bridge(o *HookOptions, w *work) bridge.Options {
	queue := o.Queue
	queue.Choose, queue.Shortcut = w.choose, nil
	if p, ok := o.Target.(*Publisher); ok {
		queue.Shortcut = h.shortcut(p)
	}
	return bridge.Options{Name: NamePrefix + h.name, Filters: w.rule.filters(o.Filters), Target: o.Target, Queue: queue, Refused: o.Refused, Logger: o.Logger}
}

// isAsked reports whether o asks for the same work, with whatever target.
func (w *work) isAsked(o *HookOptions) bool {
	return w.asked.Sources == o.Sources && w.asked.Silence == o.Silence && w.asked.fingerprint() == o.fingerprint()
}

// Change applies new options, except Name and Logger. No queued message is lost. What the
// rule remembers about topics is discarded if its filters, expressions or times differ;
// with the same filters it still notices when they fall silent. New limits discard nothing.
func (h *Hook) Change(o HookOptions) error {
	next, err := h.prepare(&o)
	if err != nil {
		return err
	}
	if now := h.now.Load(); now.isAsked(&o) || h.server == nil { // the bridge refuses the latter
		if err := h.Bridge.Change(h.bridge(&o, now)); err != nil {
			return err
		}
		now.rule.quota.options.Store(next.rule.quota.limits())
		return nil
	}
	next.rule.quota.moveTo(h.server)
	next.rule.learnRetained(h.server)
	before := h.now.Swap(next) // first: the new target may ask for Stats when it opens
	if err := h.Bridge.Change(h.bridge(&o, next)); err != nil {
		h.now.Store(before)
		next.rule.quota.moveTo(nil)
		return err
	}
	before.end()
	before.notes.erase()
	if before.silent != nil && next.silent != nil && slices.Equal(before.asked.Filters, next.asked.Filters) {
		next.silent.takeOver(before.silent)
	}
	next.notes = h.newNotes(next)
	next.begin(h)
	return nil
}

// ID names the hook.
func (h *Hook) ID() string { return "bridge-" + NamePrefix + h.name }

// Name returns the rule's name.
func (h *Hook) Name() string { return h.name }

// Stats returns what the rule has decided since it was created, or reset by Change.
func (h *Hook) Stats() Stats {
	w := h.now.Load()
	stats := w.rule.Stats()
	stats.Matched += w.sieved.Load()
	return stats
}

// Failures returns one Failure for each kind of error over the same period as Stats, the latest first.
func (h *Hook) Failures() []Failure { return h.now.Load().rule.failures.list() }

// Status returns how the rule's target is doing.
func (h Hook) Status() bridge.Status {
	status, direct := h.Bridge.Status(), h.direct.Load()
	status.Forwarded, status.Received = status.Forwarded+direct, status.Received+direct
	return status
}

// Pause stops delivery to the target until Resume. Messages are queued meanwhile.
func (h Hook) Pause() {
	h.paused.Store(true)
	h.Bridge.Pause()
}

// Resume ends Pause.
func (h Hook) Resume() {
	h.Bridge.Resume()
	h.paused.Store(false)
}

// describe makes m the message of a packet.
func describe(m *bridge.Message, pk *packets.Publish, about *mqtt.Collected) {
	m.Event, m.At, m.ClientID, m.Username = bridge.Published, about.At, about.ClientID, about.Username
	m.Topic, m.Payload, m.QoS, m.Retain, m.Properties = pk.Topic, pk.Payload, about.QoS, about.Retain, pk.Properties
}

// choose returns the payloads to forward for a message.
func (w *work) choose(pk *packets.Publish, about *mqtt.Collected) (payloads [][]byte) {
	if len(pk.Properties.User) > 0 && bridge.Passed(pk.Properties.User, w.mark) {
		return nil
	}
	in, ok := about.Shared.(*reading)
	if !ok || in.sources != w.sources {
		in = share(pk, about, w.sources)
	}
	switch last := w.sampled.Load(); {
	case time.Duration(in.nanos-last).Abs() >= pause && !isLarge(pk.Payload) &&
		propertiesSize(&in.message) <= largestRecent && w.sampled.CompareAndSwap(last, in.nanos):
		payloads = w.recent.ask(w.rule, &in.message)
	case (in.decoded || !w.readsPayload) && w.sieve.drops(in):
		w.sieved.Add(1)
		return nil
	default:
		payloads, _ = w.rule.ask(in) // the rule counts errors, and reports them
	}
	if w.silent == nil || len(payloads) == 0 {
		return payloads
	}
	if err := w.silent.heard(&in.message, payloads[0]); err != nil {
		w.rule.failures.note(&in.message, err)
	}
	return nil
}

// share begins the reading of a message for the rule whose turn it is, and for those after it.
func share(pk *packets.Publish, about *mqtt.Collected, s *Sources) *reading {
	if about.Shared != nil {
		about.Shared.Release()
	}
	in := newReading(s)
	describe(&in.message, pk, about)
	in.nanos, about.Shared = about.At.UnixNano(), in //arch:ok compared with those of other messages
	return in
}

// passing is the memory for a message on a shortcut.
type passing struct {
	message bridge.Message
	packet  packets.Publish
	topic   [128]byte
}

var passings = sync.Pool{New: func() any { return new(passing) }}

// shortcut publishes a message together with the one it was derived from. What fails here goes
// through the queue, where it is tried again or counted.
func (h *Hook) shortcut(p *Publisher) func(*packets.Publish, *mqtt.Collected, func(*packets.Publish) error) bool {
	return func(pk *packets.Publish, about *mqtt.Collected, publish func(*packets.Publish) error) bool {
		x, _ := passings.Get().(*passing) // it holds no other type
		defer passings.Put(x)
		describe(&x.message, pk, about)
		done := !h.paused.Load() && p.fill(&x.packet, &x.message, x.topic[:0]) == nil && publish(&x.packet) == nil
		if x.message.Payload, x.packet.Payload = nil, nil; done {
			h.direct.Add(1)
		}
		return done
	}
}

// Attach is called by AddHook.
func (h *Hook) Attach(s *mqtt.Server) error {
	if h.Bridge == nil {
		return errors.New("rule: make it with NewHook")
	}
	w := h.now.Load()
	h.server = s
	w.notes = h.newNotes(w)
	w.rule.quota.moveTo(s)
	w.notes.restore()
	w.rule.learnRetained(s)
	if err := h.Bridge.Attach(s); err != nil {
		w.notes = nil // they may be those of a rule of this name that runs
		w.rule.quota.moveTo(nil)
		return err
	}
	w.begin(h)
	return nil
}

// OnStarting is called by the server when it has read its store, and before clients come.
func (h *Hook) OnStarting() { h.now.Load().rule.learnRetained(h.server) }

// Stop is called by RemoveHook, and when the server has stopped.
func (h *Hook) Stop() error {
	if h.Bridge == nil || h.server == nil { // Attach has refused it
		return nil
	}
	w := h.now.Load()
	w.end()
	err := h.Bridge.Stop()
	select {
	case <-h.server.Stopping():
		w.notes.save()
	default:
		w.notes.erase()
	}
	return err
}

func (w *work) begin(h *Hook) {
	w.rule.learnRetained(h.server) // those that arrived before it had subscribed
	if w.rule.window != nil || w.rule.waits() || w.notes != nil {
		w.ticking.Go(func() { w.tick(h) })
	}
	if w.silent != nil {
		w.silent.begin(func(last *lastMessage) {
			if last.incomplete { // a target that does not need what is missing still gets the alarm
				w.rule.failures.note(&last.Message, errLongSilent)
			}
			h.add(&last.Message)
		})
	}
}

// add forwards a message that the passage of time produced.
func (h *Hook) add(m *bridge.Message) {
	if err := h.Add(m); err != nil {
		h.log.Warn("lost a message that a rule produced for a window, held() or silence", "topic", m.Topic, "err", err)
	}
}

func (w *work) end() {
	w.ending.Do(func() {
		close(w.stop)
		w.ticking.Wait()
		if w.silent != nil {
			w.silent.end()
		}
		w.rule.quota.moveTo(nil)
	})
}
