// Package source turns data from other systems into messages: Kafka records (kafka.Reader of
// hooks/bridge/kafka), and posts from services in their own format (Receiver). A source's position is
// stored in the same commit as its messages, so that a crash neither loses nor repeats one. What
// becomes of them then is up to the broker, as with any publisher.
package source

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
)

// ClientPrefix is the prefix of the ClientID that a source publishes under; its name follows.
const ClientPrefix = mqtt.CollectorPrefix + "source:"

// Options say where a Source takes records from, and which messages it builds from them.
type Options struct {
	// Name identifies the source, and is used to find its position after a restart. It must have 1 to
	// 255 bytes and no slash.
	Name string
	// Origin is the other system.
	Origin Origin

	// Topic is the template of the topic, with the places of the origin. A value stays within its
	// level, unless its place is the whole template. A record that lacks one is refused.
	Topic string
	// Within lists filters, one of which must match the topic. They may be left out if its first
	// level is the same for all records. Topics that begin with $ are never published to.
	Within []string
	// Payload is the template of the payload; "" is the record's own.
	Payload string
	// QoS 2 is needed for a message to reach a durable session exactly once.
	QoS    byte
	Retain bool

	// Logger logs when the origin goes up or down, and what is refused; nil discards.
	Logger *slog.Logger
}

// Origin is a system that a Source takes records from.
type Origin interface {
	// Places are those that templates may have.
	Places() bridge.Places
	// Open starts passing records to in, and returns without waiting.
	Open(in *Intake)
	// Close returns when in is not used any more.
	Close()
}

// Check returns the error with which New and Change would refuse the options.
func (o *Options) Check() error {
	_, err := o.translator()
	return err
}

// Source publishes what its origin has. It is a hook: AddHook starts it, RemoveHook stops it.
type Source struct {
	name    string
	log     *slog.Logger
	figures figures

	changing sync.Mutex // held while the origin is replaced
	server   *mqtt.Server
	options  Options
	open     atomic.Pointer[Options] // nil while no origin is open
}

// figures are what Status counts.
type figures struct {
	received, repeated, refused, expired, denied, behind atomic.Int64

	origin  retry.State
	blocked atomic.Bool // the origin was last reported down with ErrNotNow
}

// New returns a Source, which AddHook starts. An error names the option that is wrong.
func New(o Options) (*Source, error) {
	if o.Name == "" || len(o.Name) > 255 || strings.ContainsRune(o.Name, '/') { //arch:ok a part of keys and paths
		return nil, fmt.Errorf("source %q: Name must have 1 to 255 bytes, and no slash", o.Name)
	}
	if err := o.Check(); err != nil {
		return nil, fmt.Errorf("source %q: %w", o.Name, err)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Source{name: o.Name, log: o.Logger.With("source", o.Name), options: o}, nil
}

// ID names the hook.
func (s *Source) ID() string { return "source-" + s.name }

// Attach is called by AddHook.
func (s *Source) Attach(server *mqtt.Server) error {
	s.changing.Lock()
	s.server = server
	o := s.options
	s.changing.Unlock()
	return s.Change(o)
}

// Change applies new options, except Name and Logger. The old origin is closed, and the new one
// resumes where it stopped.
func (s *Source) Change(o Options) error {
	t, err := o.translator()
	if err != nil {
		return fmt.Errorf("source %q: %w", s.name, err)
	}
	s.changing.Lock()
	defer s.changing.Unlock()
	if s.server == nil {
		return errors.New("source: it was not added to a server")
	}
	s.close()
	o.Origin.Open(&Intake{
		source: s, translator: t, server: s.server, notebook: s.server.Notebook("sources"),
		client: s.server.NewClient(nil, "local", ClientPrefix+s.name, true),
	})
	s.open.Store(&o)
	return nil
}

// OnStopped closes the origin.
func (s *Source) OnStopped() {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.close()
}

// Stop closes the origin for RemoveHook.
func (s *Source) Stop() error {
	s.OnStopped()
	return nil
}

func (s *Source) close() {
	if o := s.open.Swap(nil); o != nil {
		o.Origin.Close()
	}
}

// ServeHTTP gives a request to the origin, if that handles requests, as a Receiver does.
func (s *Source) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o := s.open.Load()
	if o == nil {
		later(w)
	} else if h, ok := o.Origin.(http.Handler); ok {
		h.ServeHTTP(w, r)
	} else {
		http.NotFound(w, r)
	}
}

// Status is a source's current state and its counters since it was created.
type Status struct {
	Name string
	// Connected reports whether records can come. Since is when that changed; zero if they never could.
	Connected bool
	Since     time.Time
	// Blocked reports that Connected is false because this broker accepts no message now, for example
	// because a queue with RejectPublish is full.
	Blocked bool
	// LastError is the last thing that went wrong, "" if nothing has, and LastErrorAt when.
	LastError   string
	LastErrorAt time.Time

	// Received counts the records that became messages, and Repeated those that already had. Refused
	// counts those that could not be converted or that the broker did not take, and Expired those that
	// were gone before they were read.
	Received, Repeated, Refused, Expired int64
	// Denied are the requests without the right login or signature.
	Denied int64
	// Behind is how many unread records the origin had when it was last asked.
	Behind int64
}

// Status returns how the source is doing.
func (s *Source) Status() Status {
	f := &s.figures
	now := f.origin.Standing()
	st := Status{
		Name: s.name, Connected: now.Answers, Since: now.Since, LastErrorAt: now.ErrAt,
		Received: f.received.Load(), Repeated: f.repeated.Load(), Refused: f.refused.Load(), Expired: f.expired.Load(),
		Denied: f.denied.Load(), Behind: f.behind.Load(), Blocked: !now.Answers && f.blocked.Load(),
	}
	if now.Err != nil {
		st.LastError = now.Err.Error()
	}
	return st
}

var _ mqtt.OnStopped = (*Source)(nil)
