// Package webhook is superseded by package hooks/bridge/webhook, which posts the same JSON
// from a queue that is in the store, if the server has one, and so survives a restart.
//
// It posts events of a broker to an HTTP address: clients that connect and
// disconnect, subscriptions, and messages on chosen topics. Events wait in a
// bounded queue in memory and leave in batches, in order, as the receiver accepts
// them. The broker never waits: if the queue is full, events are dropped and
// counted.
package webhook

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// Event names what is posted.
type Event string

// The event kinds. Started means that the broker is starting, whether after a clean shutdown or a crash, and
// that no client is connected.
const (
	Started      Event = "started"
	Connected    Event = "connected"
	Disconnected Event = "disconnected"
	Subscribed   Event = "subscribed"
	Unsubscribed Event = "unsubscribed"
	Published    Event = "published"
)

// Options configures a Hook. A zero field selects the default.
type Options struct {
	// URL is where batches are posted; http or https.
	URL string
	// Events to post; empty: all but Started. Published also needs Filters.
	Events []Event
	// Filters select messages by topic; empty: none is posted.
	Filters []string
	// Secret, if not empty, signs each batch: the header X-Linnet-Signature is
	// "sha256=" and the HMAC-SHA256, in hex, of the header X-Linnet-Timestamp, a
	// dot and the body.
	Secret string
	// Header is sent with each batch.
	Header http.Header
	// QueueSize is the maximum number of queued events; 0 means 10,000.
	// QueueBytes is their approximate maximum size; 0 means 64 MiB.
	QueueSize  int
	QueueBytes int64
	// BatchSize is how many events go in one request; 0 means 100. BatchDelay is
	// how long the first of a batch waits for others; 0 means 100 ms.
	BatchSize  int
	BatchDelay time.Duration
	// Timeout bounds one request; 0 means 10 s. For a single event it grows up to two minutes.
	Timeout time.Duration
	// Attempts is how many times an event that causes an error is sent before it is dropped; 0
	// means 8. While the receiver is unavailable, or refuses everything because the URL or the
	// credentials are wrong, events wait. The pauses start at Backoff (0 means 500 ms) and
	// double up to ten seconds.
	Attempts int
	Backoff  time.Duration
	// Client makes the requests; if nil, the hook creates one that follows no
	// redirects.
	Client *http.Client
	// Logger logs the receiver's outages and recoveries, and dropped events; nil discards.
	Logger *slog.Logger
}

// Selects reports whether an event is posted: one that Events names or, if it names none, every
// one about a client.
func (o *Options) Selects(e Event) bool {
	if len(o.Events) == 0 {
		return e != Started
	}
	return slices.Contains(o.Events, e)
}

func (o *Options) withDefaults() (Options, error) {
	out := *o
	for _, e := range out.Events {
		if !slices.Contains([]Event{Started, Connected, Disconnected, Subscribed, Unsubscribed, Published}, e) {
			return out, fmt.Errorf("webhook: Events: unknown event %q", e)
		}
	}
	for _, filter := range out.Filters {
		if err := topics.ValidFilter(filter); err != nil {
			return out, fmt.Errorf("webhook: Filters: %q: %w", filter, err)
		}
	}
	if out.QueueSize < 0 || out.QueueBytes < 0 || out.BatchSize < 0 || out.BatchDelay < 0 {
		return out, errors.New("webhook: sizes and durations must not be negative")
	}
	out.QueueSize = cmp.Or(out.QueueSize, 10_000)
	out.QueueBytes = cmp.Or(out.QueueBytes, 64<<20)
	out.BatchSize = cmp.Or(out.BatchSize, 100)
	out.BatchDelay = cmp.Or(out.BatchDelay, 100*time.Millisecond)
	out.Attempts = cmp.Or(out.Attempts, 8)
	if out.Logger == nil {
		out.Logger = slog.New(slog.DiscardHandler)
	}
	return out, nil
}
