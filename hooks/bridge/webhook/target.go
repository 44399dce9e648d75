package webhook

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/internal/batch"
	"github.com/linnetmq/linnet/internal/eventpost"
	"github.com/linnetmq/linnet/internal/outbound"
)

// Target sends messages and events one request at a time, so that they arrive in order. Create one with New.
type Target struct {
	sender *eventpost.Sender
	form   *form             // nil: the webhook format
	own    []*http.Transport // to be closed
	link   bridge.Link
	queue  *batch.Queue
}

// batchBytes is the total payload size at which a batch in a receiver's own format is full. It stays
// below the default limits of Loki (4 MB a second) and nginx (1 MiB).
const batchBytes = 512 << 10

// New returns a Target, or an error naming the invalid option.
func New(o Options) (*Target, error) {
	t, err := newTarget(&o)
	if err != nil {
		return nil, fmt.Errorf("webhook: %w", err)
	}
	return t, nil
}

func newTarget(o *Options) (t *Target, err error) {
	if o.BatchSize < 0 || o.BatchDelay < 0 {
		return nil, errors.New("sizes and durations must not be negative")
	}
	t = new(Target)
	if t.form, err = newForm(o); err != nil {
		return nil, err
	}
	posting := eventpost.Options{URL: o.URL, Secret: o.Secret, Header: o.Header, Timeout: o.Timeout, Attempts: o.Attempts}
	batching := batch.Options{Size: cmp.Or(o.BatchSize, 100), Delay: cmp.Or(o.BatchDelay, 100*time.Millisecond), Deliver: t.deliver}
	if t.form != nil {
		posting.Form, posting.URL, batching.Bytes = t.form, t.form.url.receiver, batchBytes
		if !t.form.body.shared {
			batching.Size = 1
		}
	}
	if o.Attempts == 0 {
		posting.Suspect, posting.SuspectOrAway = bridge.Suspect, bridge.SuspectOrAway
		posting.Refused = t.refused
	}
	if posting.Client, err = t.client(o); err != nil {
		return nil, err
	}
	if t.sender, err = eventpost.New(posting); err != nil {
		return nil, err
	}
	t.queue = batch.New(batching)
	return t, nil
}

// refused implements eventpost.Options.Refused.
func (t *Target) refused(status int, err error) error {
	if status == http.StatusNotFound && t.form != nil && t.form.url.variesInPath {
		return bridge.Missing(err)
	}
	return bridge.Defer(err)
}

// client returns the HTTP client for the requests.
func (t *Target) client(o *Options) (*http.Client, error) {
	client := o.Client
	if client == nil {
		client = t.newClient(o.TLS, o.Timeout)
	}
	if o.OAuth == nil {
		return client, nil
	}
	if o.Header.Get("Authorization") != "" {
		return nil, errors.New("oauth: header already provides credentials; set only one of them")
	}
	login, err := newOAuthTransport(o.OAuth, cmp.Or(o.Client, t.newClient(o.OAuth.TLS, o.Timeout)), client.Transport)
	withLogin := *client
	withLogin.Transport = login
	return &withLogin, err
}

// newClient returns a client that follows no redirects: messages and secrets are meant only for the
// address given.
func (t *Target) newClient(secure *tls.Config, timeout time.Duration) *http.Client {
	client := outbound.NewClient(nil, outbound.NoRedirects)
	if secure != nil {
		client.Transport = outbound.NewTransport(secure)
	}
	if own, ok := client.Transport.(*http.Transport); ok {
		own.HTTP2.PingTimeout = max(own.HTTP2.PingTimeout, timeout)
		t.own = append(t.own, own)
	}
	return client
}

// Open starts sending. There is no connection to wait for: the receiver counts as reachable until a request
// fails.
func (t *Target) Open(link bridge.Link) error {
	t.link = link
	link.Up()
	t.queue.Open()
	return nil
}

// Send adds a message to the next batch. Messages that were retained before the bridge existed are not
// new, and are done at once.
func (t *Target) Send(m *bridge.Message, done func(error)) { t.queue.Send(m, done) }

// Close sends the pending messages until ctx is done.
func (t *Target) Close(ctx context.Context) error {
	t.queue.Close(ctx)
	for _, own := range t.own {
		own.CloseIdleConnections()
	}
	return nil
}

// deliver sends a batch until it is accepted or refused.
func (t *Target) deliver(ctx context.Context, items []batch.Item) {
	events := make([]eventpost.Event, 0, len(items))
	var last *part
	for _, item := range items {
		if t.form == nil {
			events = append(events, eventOf(item, item.Message.Notice()))
			continue
		}
		p, err := t.form.partOf(item.Message)
		if err != nil {
			item.Done(bridge.Malformed(err))
			continue
		}
		if t.form.url.variesInPath {
			path, _, _ := strings.Cut(p.URL, "?")
			item.Message.SetDestination(path)
		}
		if last != nil && !p.canBatchWith(last) {
			if !t.sender.Deliver(ctx, t.link, events) {
				return
			}
			events = events[:0]
		}
		last, events = p, append(events, eventOf(item, p))
	}
	if len(events) > 0 {
		t.sender.Deliver(ctx, t.link, events)
	}
}

func eventOf(item batch.Item, notice any) eventpost.Event {
	return eventpost.Event{Notice: notice, Done: item.Done, Withdraw: item.ReturnIfRecalled}
}

var _ bridge.Target = (*Target)(nil)
