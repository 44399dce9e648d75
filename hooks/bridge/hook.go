package bridge

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// SessionPrefix is the prefix of the ClientIDs of bridges' sessions; the name follows.
const SessionPrefix = mqtt.CollectorPrefix + "bridge:"

// Options say what a Bridge forwards, where to, and how much may wait for that.
type Options struct {
	// Name identifies the bridge: its session is named after it, and is found by it
	// after a restart. It must not be empty or contain a slash.
	Name string
	// Filters select the messages that it forwards; none, if it only brings messages or
	// forwards events.
	Filters []string
	// Events are what else it forwards; Published is governed by Filters and ignored here.
	Events []Event
	// Target is where messages go.
	Target Target
	// Hops is how many bridges a message may cross, including this one; 0: any number. So 1
	// leaves out what another bridge has brought. An MQTT 3 bridge counts as one hop, whatever
	// came before it, and a message that it retained here counts as none.
	Hops int

	// Queue says how much may wait while the target is unreachable, and what happens
	// then. Its Filters, Skip and Retries are ignored.
	Queue mqtt.CollectorOptions
	// Window is how many messages the target may have outstanding at a time; default
	// 10,000, at most 65,535. That many may be redelivered after a crash.
	Window int
	// Refused says what becomes of messages that the target does not take.
	Refused RefusedOptions

	// Logger logs when the target goes up or down, and what it refuses; nil discards.
	Logger *slog.Logger
}

func (o *Options) withDefaults() (Options, error) {
	out := *o
	out.Window = cmp.Or(out.Window, 10_000)
	if out.Logger == nil {
		out.Logger = slog.New(slog.DiscardHandler)
	}
	out.Logger = out.Logger.With("bridge", out.Name)
	out.Queue.Filters, out.Queue.Skip, out.Queue.Retries = out.Filters, nil, IsPassing
	if out.Hops > 0 {
		out.Queue.Skip = func(pk *packets.Publish, about *mqtt.Collected) bool {
			return hops(pk.Properties.User, about) >= out.Hops
		}
	}
	switch {
	case out.Name == "" || strings.ContainsRune(out.Name, '/'): //arch:ok a path of the management API
		return out, fmt.Errorf("bridge %q: Name must not be empty, nor have a slash", out.Name)
	case out.Target == nil:
		return out, fmt.Errorf("bridge %q: Target is nil", out.Name)
	case out.Window < 1 || out.Window > 65_535:
		return out, fmt.Errorf("bridge %q: Window is %d, want 1 to 65,535", out.Name, out.Window)
	case out.Hops < 0:
		return out, fmt.Errorf("bridge %q: Hops must not be negative", out.Name)
	}
	for _, e := range out.Events {
		if !slices.Contains([]Event{Started, Published, Connected, Disconnected, Subscribed, Unsubscribed}, e) {
			return out, fmt.Errorf("bridge %q: there is no event %q", out.Name, e)
		}
	}
	if err := errors.Join(out.Refused.setDefaults(), out.Queue.Check()); err != nil { // before Change ends the last target
		return out, fmt.Errorf("bridge %q: %w", out.Name, err)
	}
	return out, nil
}

// Bridge forwards what is published to its target. It is a hook: AddHook before Serve
// starts it so that it misses nothing; RemoveHook ends it for good. Messages to forward
// wait in a session of its own, which stays when the server stops, and when RemoveHook
// finds messages in it.
type Bridge struct {
	log       *slog.Logger
	server    *mqtt.Server
	collector *mqtt.Collector
	member    string // the server's name among members; "": it is none
	figures   figures
	circle    circle
	shelf     shelf
	streak    streak

	changing sync.Mutex // held while a carrier is replaced

	mu      sync.Mutex
	options Options
	carrier *carrier      // nil until Attach, and when it could not be opened
	resumed chan struct{} // closed while the bridge is not paused
	paused  bool
}

// New returns a Bridge, which AddHook starts. An error names the option that is wrong.
func New(o Options) (*Bridge, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	b := &Bridge{log: o.Logger, options: o, resumed: make(chan struct{})}
	close(b.resumed)
	return b, nil
}

// ID names the hook.
func (b *Bridge) ID() string { return "bridge-" + b.Name() }

// Name returns the bridge's name.
func (b *Bridge) Name() string { return b.current().Name }

func (b *Bridge) current() Options {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.options
}

// Attach is called by AddHook.
func (b *Bridge) Attach(s *mqtt.Server) error {
	o := b.current()
	if o.Target == nil {
		return errors.New("bridge: make it with New")
	}
	c, err := s.AddCollector(SessionPrefix+o.Name, b.streak.endOnShortcut(o.Queue))
	if err != nil {
		return err
	}
	if err := b.shelf.open(s, o.Name); err != nil {
		b.log.Warn("the refused messages of a bridge cannot be counted", "err", err)
	}
	b.server, b.collector = s, c
	b.streak.resume(b.shelf.last.Load())
	if m := s.Members(); m != nil {
		b.member = m.Name()
	}
	return b.begin(&o)
}

// begin opens the target and carries messages to it.
func (b *Bridge) begin(o *Options) error {
	c := newCarrier(b, o)
	b.circle.restart()
	if err := o.Target.Open(c); err != nil {
		return fmt.Errorf("bridge %q: %w", o.Name, err)
	}
	b.mu.Lock()
	b.carrier = c
	b.mu.Unlock()
	c.start()
	return nil
}

// Change applies new options, except Name and Logger. The old target is closed and the new
// one opened, even if it is of the same kind. No queued message is lost.
func (b *Bridge) Change(o Options) error {
	b.changing.Lock()
	defer b.changing.Unlock()
	before := b.current()
	o.Name, o.Logger = before.Name, before.Logger
	o, err := o.withDefaults()
	if err != nil {
		return err
	}
	o.Logger = before.Logger
	if b.collector == nil {
		return errNotAdded
	}
	b.end() // first: the last target would refuse what other filters bring
	if err := b.collector.SetOptions(b.streak.endOnShortcut(o.Queue)); err != nil {
		return err
	}
	b.mu.Lock()
	b.options = o
	b.mu.Unlock()
	return b.begin(&o)
}

// end stops the current carrier.
func (b *Bridge) end() {
	b.mu.Lock()
	c := b.carrier
	b.carrier = nil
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
	b.end()
	if b.collector == nil {
		return nil
	}
	select {
	case <-b.collector.Stopping():
	default:
		b.collector.Remove()
	}
	return nil
}

// Add appends a message from the program itself to the queue.
func (b *Bridge) Add(m *Message) error {
	if b.collector == nil {
		return errNotAdded
	}
	return b.enqueue(m, "")
}

var errNotAdded = errors.New("bridge: it was not added to a server")

// Pause stops delivery to the target until Resume. Messages are queued meanwhile.
func (b *Bridge) Pause() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.paused {
		b.paused, b.resumed = true, make(chan struct{})
		b.log.Info("bridge paused")
	}
}

// Resume ends Pause.
func (b *Bridge) Resume() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.paused {
		b.paused = false
		close(b.resumed)
		b.log.Info("bridge resumed")
	}
}

// gate is closed while messages may go to the target.
func (b *Bridge) gate() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.resumed
}

// retryTime is the pause before reconnecting to a lost session.
const retryTime = time.Second

// farewellTime is how long a target may take to finish what it has when the bridge ends.
const farewellTime = 2 * time.Second
