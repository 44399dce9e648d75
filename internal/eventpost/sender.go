package eventpost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/hosts"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/internal/retry"
)

// Event is an event to post.
type Event struct {
	Notice any         // is encoded as JSON, or is the input for a Form's request
	Done   func(error) // gets the final outcome: nil if the receiver has the event, else why it never will
	// Withdraw, if not nil, is called before each request. True means that the event has had its outcome, and is left out.
	Withdraw func() bool
}

func (e Event) isWithdrawn() bool { return e.Withdraw != nil && e.Withdraw() }

// Link is notified of the receiver's state whenever it is known, even if it has not changed.
type Link interface {
	// Up reports that the receiver is responding.
	Up()
	// Down reports why the receiver is unavailable. Pending events stay queued.
	Down(err error)
}

// Options configure a Sender. Zero values select the defaults.
type Options struct {
	URL    string // http or https
	Secret string // signs batches, if not empty
	Header http.Header
	// Timeout bounds one request; 0 means 10 s. For a single event it grows up to two minutes.
	Timeout time.Duration
	// Attempts is how many times an event that causes an error is posted before it is given up; 0 means
	// until it is accepted.
	Attempts int
	// Suspect, if not nil, replaces Attempts: an event that causes an error when posted alone is done at
	// once, with the error that Suspect returns, and Deliver ends.
	Suspect func(error) error
	// SuspectOrAway, if not nil, is like Suspect for 502, 504, and timeouts.
	SuspectOrAway func(error) error
	// Refused, if not nil, marks the error of an event that the receiver refuses when it is posted alone: for its content, or
	// with 403 or 404. Deliver continues with the others.
	Refused func(status int, err error) error
	// Form, if not nil, replaces the webhook format. URL then only names the receiver.
	Form Form
	// Pause is the initial retry backoff; 0 means 500 ms. It doubles up to ten seconds.
	Pause time.Duration
	// Client makes the requests; nil means a client that follows no redirects, as a batch is meant only for
	// the address given.
	Client *http.Client
}

const (
	initialBackoff = 500 * time.Millisecond
	maxBackoff     = 10 * time.Second
	defaultTimeout = 10 * time.Second
	maxTimeout     = 2 * time.Minute // for a single event, if Options.Timeout is not longer
)

// Sender posts events in order, until the receiver has accepted or permanently rejected them. Create one with
// New. It is not safe for concurrent use.
type Sender struct {
	options    Options
	address    string        // the part of the URL that errors show; the rest may be secret
	timeout    time.Duration // of the next request
	batchLimit int           // estimate of how many events the receiver can process within the timeout
	// bisecting is true while halves of a batch are posted to find the event at fault. Their errors were
	// already reported for the whole batch, and will be again for that event.
	bisecting bool
}

// New creates a Sender. It returns an error if an option is invalid.
func New(o Options) (*Sender, error) {
	u, err := hosts.ParseHTTP(o.URL)
	if err != nil {
		return nil, fmt.Errorf("url: %w", err)
	}
	if o.Timeout < 0 || o.Attempts < 0 || o.Pause < 0 {
		return nil, errors.New("durations and attempts must not be negative")
	}
	o.Timeout, o.Pause = cmp.Or(o.Timeout, defaultTimeout), cmp.Or(o.Pause, initialBackoff)
	o.Header = o.Header.Clone()
	if o.Client == nil {
		o.Client = outbound.NewClient(nil, outbound.NoRedirects)
	}
	return &Sender{options: o, address: u.Scheme + "://" + u.Host, timeout: o.Timeout, batchLimit: math.MaxInt}, nil
}

// Deliver posts events until each has a final outcome. When ctx ends, and after a suspected poison event, it
// returns false, and Done is not called for the rest.
func (s *Sender) Deliver(ctx context.Context, link Link, events []Event) (all bool) {
	for len(events) > s.batchLimit {
		first, rest := events[:s.batchLimit], events[s.batchLimit:]
		if !s.Deliver(ctx, link, first) {
			return false
		}
		events = rest
	}
	held := lease.Of(link)
	ctx = lease.NewContext(ctx, held)
	recovery := retry.Recovery{
		Report: link.Down, Discard: s.options.Client.CloseIdleConnections,
		Backoff: retry.Backoff{First: s.options.Pause, Longest: max(maxBackoff, s.options.Pause)},
	}

	for failures := 0; ; {
		if events = slices.DeleteFunc(events, Event.isWithdrawn); len(events) == 0 {
			return true
		}
		request, err := s.request(events)
		if err != nil { // a date beyond the year 9999
			return s.bisect(ctx, link, events, err)
		}
		start, sent := time.Now(), len(events)
		resp := s.post(ctx, request)
		if resp.err != nil && (ctx.Err() != nil || held.Err() != nil) {
			return false
		}
		events = s.applyResults(&resp, request, events)
		verdict := s.classify(ctx, &resp)
		switch verdict {
		case accepted:
			link.Up()
			finish(events, nil)
			s.adapt(sent, time.Since(start))
			return true
		case rejected:
			link.Up()
			return s.bisect(ctx, link, events, s.refusal(&resp))
		case failed:
			if len(events) == 1 && s.options.Suspect != nil {
				recovery.Discard() // the bridge backs off
				finish(events, s.options.Suspect(s.explain(&resp)))
				return false
			}
			if s.options.Suspect != nil { // the caller backs off after a suspected poison event, unless the receiver requests a delay
				retry.Wait(ctx.Done(), resp.retryAfter)
				return s.bisect(ctx, link, events, resp.err)
			}
			failures++
			if failures == s.options.Attempts || failures >= 2 && len(events) > 1 { // the first failure may have been transient
				return s.bisect(ctx, link, events, fmt.Errorf("request to %s (attempts: %d): %w", s.address, failures, resp.err))
			}
		case unavailable:
			if s.options.SuspectOrAway == nil || !resp.mayBePoison() {
				break
			}
			if len(events) == 1 {
				if resp.timedOut {
					s.setTimeout(2 * s.timeout) // until the receiver responds quickly to another event
				}
				recovery.Discard()
				finish(events, s.options.SuspectOrAway(s.explain(&resp)))
				return false
			}
			if failures++; failures >= 2 && len(events) > 1 && !resp.isTimeout() {
				return s.bisect(ctx, link, events, resp.err)
			}
		}
		if resp.isTimeout() && len(events) > 1 {
			link.Down(s.explain(&resp))
			s.batchLimit = len(events) / 2
			retry.Wait(ctx.Done(), resp.retryAfter)
			return s.deliverAfterTimeout(ctx, link, events)
		}
		if resp.isTimeout() {
			s.setTimeout(2 * s.timeout)
		}
		if verdict == failed && len(events) > 1 && s.bisecting {
			retry.Wait(ctx.Done(), max(recovery.Backoff.Next(), resp.retryAfter))
		} else {
			recovery.FailedFor(ctx.Done(), s.explain(&resp), resp.retryAfter)
		}
	}
}

// deliverAfterTimeout retries a batch that timed out. If the receiver hangs on one event, every half that
// contains it would take a whole timeout. So for the length of one timeout, the events are sent one by one.
// The result is the same as Deliver's.
func (s *Sender) deliverAfterTimeout(ctx context.Context, link Link, events []Event) (all bool) {
	for start := time.Now(); s.options.SuspectOrAway != nil && len(events) > 1 && time.Since(start) < s.options.Timeout; events = events[1:] {
		if !s.Deliver(ctx, link, events[:1]) {
			return false
		}
	}
	return s.Deliver(ctx, link, events)
}

// bisect posts the halves of a batch, since a single event may be at fault, and gives up on an event
// that is alone. Its result is the same as Deliver's.
func (s *Sender) bisect(ctx context.Context, link Link, events []Event, err error) (all bool) {
	half := len(events) / 2
	if half == 0 {
		finish(events, err)
		return true
	}
	before := s.bisecting
	s.bisecting = true
	all = s.Deliver(ctx, link, events[:half]) && s.Deliver(ctx, link, events[half:])
	s.bisecting = before
	return all
}

func finish(events []Event, err error) {
	for i := range events {
		events[i].Done(err)
	}
}

// adapt adjusts the batch limit and the timeout after a successful request. If the batch was full, the next
// may have one more event. The timeout follows twice the response time.
func (s *Sender) adapt(events int, took time.Duration) {
	if events == s.batchLimit {
		s.batchLimit++
	}
	if events == 1 || 2*took < s.timeout {
		s.setTimeout(2 * took)
	}
}

// setTimeout sets the timeout of the next requests, within the bounds.
func (s *Sender) setTimeout(d time.Duration) {
	s.timeout = max(s.options.Timeout, min(d, maxTimeout))
}
