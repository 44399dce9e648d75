package eventpost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/linnetmq/linnet/internal/hosts"
	"github.com/linnetmq/linnet/internal/retry"
)

// Event is an event to post.
type Event struct {
	Notice any         // is encoded as JSON, or is the input for a Form's request
	Done   func(error) // gets the final outcome: nil if the receiver has the event, else why it never will
}

// Link is notified of the receiver's state whenever it is known, even if it has not changed.
type Link interface {
	// Up reports that the receiver answers.
	Up()
	// Down reports why the receiver accepts nothing now. Pending events wait.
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
	// SuspectOrAway, if not nil, is like Suspect for 502, 504, and no answer in time.
	SuspectOrAway func(error) error
	// Form, if not nil, replaces the webhook format. URL then only names the receiver.
	Form Form
	// Pause is the first pause between attempts; 0 means 500 ms. It doubles up to ten seconds.
	Pause time.Duration
	// Client makes the requests; nil means a client that follows no redirects, as a batch is meant only for
	// the address given.
	Client *http.Client
}

const (
	firstPause     = 500 * time.Millisecond
	longestPause   = 10 * time.Second
	defaultTimeout = 10 * time.Second
	maxTimeout     = 2 * time.Minute // for a single event, if Options.Timeout is not longer
)

// Sender posts events in order, until the receiver has accepted or permanently rejected them. Create one with
// New. It is not safe for concurrent use.
type Sender struct {
	options    Options
	address    string        // the part of the URL that errors show; the rest may be secret
	timeout    time.Duration // of the next request
	batchLimit int           // how many events the receiver seems to manage in time
	// searching is true while halves are posted to find the event at fault. Their errors were already
	// reported for the whole batch, and will be again for that event.
	searching bool
}

// New creates a Sender, or says which option cannot work.
func New(o Options) (*Sender, error) {
	u, err := hosts.ParseHTTP(o.URL)
	if err != nil {
		return nil, fmt.Errorf("url: %w", err)
	}
	if o.Timeout < 0 || o.Attempts < 0 || o.Pause < 0 {
		return nil, errors.New("times and attempts must not be negative")
	}
	o.Timeout, o.Pause = cmp.Or(o.Timeout, defaultTimeout), cmp.Or(o.Pause, firstPause)
	o.Header = o.Header.Clone()
	if o.Client == nil {
		o.Client = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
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
	pauses := retry.Backoff{First: s.options.Pause, Longest: max(longestPause, s.options.Pause)}
	for failures := 0; ; {
		request, err := s.request(events)
		if err != nil { // a date beyond the year 9999
			return s.bisect(ctx, link, events, err)
		}
		began, sent := time.Now(), len(events)
		answer := s.post(ctx, request)
		if ctx.Err() != nil && answer.err != nil {
			return false
		}
		events = s.settleEach(&answer, request, events)
		verdict := s.classify(ctx, &answer)
		switch verdict {
		case taken:
			link.Up()
			finish(events, nil)
			s.adapt(sent, time.Since(began))
			return true
		case refused:
			link.Up()
			return s.bisect(ctx, link, events, fmt.Errorf("post to %s: %w", s.address, answer.err))
		case failed:
			if len(events) == 1 && s.options.Suspect != nil {
				finish(events, s.options.Suspect(s.explain(&answer)))
				return false
			}
			if s.options.Suspect != nil { // the caller backs off after a suspected poison event, unless the receiver requests a delay
				retry.Wait(ctx.Done(), answer.after)
				return s.bisect(ctx, link, events, answer.err)
			}
			failures++
			if failures == s.options.Attempts || failures >= 2 && len(events) > 1 { // the first failure may have been transient
				return s.bisect(ctx, link, events, fmt.Errorf("post to %s, %d attempts: %w", s.address, failures, answer.err))
			}
		case unavailable:
			if s.options.SuspectOrAway == nil || !answer.mayBePoison() {
				break
			}
			if len(events) == 1 {
				if answer.timedOut {
					s.setTimeout(2 * s.timeout) // until the receiver is quick with another one
				}
				finish(events, s.options.SuspectOrAway(s.explain(&answer)))
				return false
			}
			if failures++; failures >= 2 && len(events) > 1 && !answer.isLate() {
				return s.bisect(ctx, link, events, answer.err)
			}
		}
		if verdict == unavailable || len(events) == 1 || !s.searching {
			link.Down(s.explain(&answer))
		}
		if answer.isLate() && len(events) > 1 {
			s.batchLimit = len(events) / 2
			retry.Wait(ctx.Done(), answer.after)
			return s.deliverAfterTimeout(ctx, link, events)
		}
		if answer.isLate() {
			s.setTimeout(2 * s.timeout)
		}
		retry.Wait(ctx.Done(), max(pauses.Next(), answer.after))
	}
}

// deliverAfterTimeout posts a batch again that took too long. If the receiver hangs on one of its events, each
// half with that event would take a whole timeout. So the events go one by one, for as long as one
// timeout lasts. Its result is the same as Deliver's.
func (s *Sender) deliverAfterTimeout(ctx context.Context, link Link, events []Event) (all bool) {
	for began := time.Now(); s.options.SuspectOrAway != nil && len(events) > 1 && time.Since(began) < s.options.Timeout; events = events[1:] {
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
	before := s.searching
	s.searching = true
	all = s.Deliver(ctx, link, events[:half]) && s.Deliver(ctx, link, events[half:])
	s.searching = before
	return all
}

func finish(events []Event, err error) {
	for i := range events {
		events[i].Done(err)
	}
}

// adapt records how long the receiver took for a number of events: the next batch may have one more, and
// may take as long.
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
