// Package source turns data from other systems into messages: Kafka records (kafka.Reader in
// hooks/bridge/kafka), and incoming webhooks in any service's own format (Receiver). A source's position is
// stored in the same commit as its messages, so that a crash neither loses nor repeats one. The broker then
// handles the messages like those of any other publisher.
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

// clientPrefix is the prefix of the ClientID that a source publishes under; its name follows.
const clientPrefix = mqtt.CollectorPrefix + "source:"

// Options specifies where a Source reads records, and how it converts them to messages.
type Options struct {
	// Name identifies the source, and is used to find its position after a restart. It must have 1 to
	// 255 bytes and no slash.
	Name string
	// Origin is the system to read from.
	Origin Origin

	// Topic is the topic template, with the origin's placeholders. A value is escaped to stay within its
	// level, unless its placeholder is the whole template. A record that lacks a value is rejected.
	Topic string
	// Within lists filters, one of which must match the topic. They may be left out if its first
	// level is the same for all records. Topics that begin with $ are never published to.
	Within []string
	// Payload is the payload template. With "", the record's payload is used unchanged.
	Payload string
	// QoS 2 is needed for a message to reach a durable session exactly once.
	QoS    byte
	Retain bool

	// Logger logs when the origin goes up or down, and what is refused; nil discards.
	Logger *slog.Logger
}

// Origin is a system that a Source reads records from.
type Origin interface {
	// Places returns the placeholders that templates may use.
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

// Source publishes the records of its origin. It is a hook: AddHook starts it, and RemoveHook stops it.
type Source struct {
	name  string
	log   *slog.Logger
	stats stats

	changing sync.Mutex // held while the origin is replaced
	server   *mqtt.Server
	options  Options
	open     atomic.Pointer[Options] // nil while no origin is open
}

// stats holds the counters behind Status.
type stats struct {
	received, repeated, refused, expired, denied, behind atomic.Int64

	origin  retry.State
	blocked atomic.Bool // the origin was last reported down with ErrNotNow
}

// New returns a Source, which AddHook starts. An error names the invalid option.
func New(o Options) (*Source, error) {
	if o.Name == "" || len(o.Name) > 255 || strings.ContainsRune(o.Name, '/') { //arch:ok a part of keys and paths
		return nil, fmt.Errorf("source %q: Name must be 1 to 255 bytes long and must not contain a slash", o.Name)
	}
	if err := o.Check(); err != nil {
		return nil, fmt.Errorf("source %q: %w", o.Name, err)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Source{name: o.Name, log: o.Logger.With("source", o.Name), options: o}, nil
}

// ID returns the hook's ID.
func (s *Source) ID() string { return "source-" + s.name }

var (
	_ mqtt.FallibleAttacher = (*Source)(nil)
	_ mqtt.Stopper          = (*Source)(nil)
)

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
		return errors.New("source: the source has not been added to a server")
	}
	s.close()
	o.Origin.Open(&Intake{
		source: s, translator: t, server: s.server, notebook: s.server.Notebook("sources"),
		client: s.server.NewClient(nil, "local", clientPrefix+s.name, true),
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

// ServeHTTP passes a request to the origin if that is an http.Handler, as a Receiver is.
func (s *Source) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o := s.open.Load()
	if o == nil {
		retryLater(w)
	} else if h, ok := o.Origin.(http.Handler); ok {
		h.ServeHTTP(w, r)
	} else {
		http.NotFound(w, r)
	}
}

// Status is a source's current state and its counters since it was created.
type Status struct {
	Name string
	// Connected reports whether records can arrive. Since is when that last changed; zero if they never
	// could.
	Connected bool
	Since     time.Time
	// Blocked reports that Connected is false because this broker accepts no message now, for example
	// because a queue with RejectPublish is full.
	Blocked bool
	// LastError is the most recent error, or "" if there was none. LastErrorAt is its time.
	LastError   string
	LastErrorAt time.Time

	// Received counts the records that became messages, and Repeated the duplicates that were skipped.
	// Refused counts the records that could not be converted or that the broker rejected, and Expired those
	// that were deleted before they were read.
	Received, Repeated, Refused, Expired int64
	// Denied counts the requests with wrong credentials or a wrong signature.
	Denied int64
	// Behind is the lag: how many unread records the origin had at the last check.
	Behind int64
}

// Status returns the source's current state and counters.
func (s *Source) Status() Status {
	f := &s.stats
	now := f.origin.Snapshot()
	st := Status{
		Name: s.name, Connected: now.Reachable, Since: now.Since, LastErrorAt: now.ErrAt,
		Received: f.received.Load(), Repeated: f.repeated.Load(), Refused: f.refused.Load(), Expired: f.expired.Load(),
		Denied: f.denied.Load(), Behind: f.behind.Load(), Blocked: !now.Reachable && f.blocked.Load(),
	}
	if now.Err != nil {
		st.LastError = now.Err.Error()
	}
	return st
}

var _ mqtt.OnStopped = (*Source)(nil)
