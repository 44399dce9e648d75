package bridges

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/webhook"
	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/mqtt"
)

// webhookPrefix begins the name of a webhook's queue.
const webhookPrefix = "webhook-"

// webhookName returns the name of a webhook's queue. By default it is keyed by the address, so that reordering the configuration
// never sends events to the wrong one; uses counts the uses of each name.
func webhookName(w *config.Webhook, uses map[string]int) string {
	if w.Name != "" {
		return webhookPrefix + w.Name
	}
	name := fmt.Sprintf("%s%.6x", webhookPrefix, sha256.Sum256([]byte(w.URL)))
	if uses[name]++; uses[name] > 1 {
		return fmt.Sprintf("%s-%d", name, uses[name])
	}
	return name
}

// bridgeOptions returns the HTTP bridge that implements a webhook. It reads the secrets; each line of the error names its key.
func (ws *Webhooks) bridgeOptions(cfg *config.Config, i int, name string) (*bridge.Options, error) {
	w, key := &cfg.Webhooks[i], config.Element("webhooks", i)
	o := webhook.Options{URL: w.URL, BatchSize: w.BatchSize, BatchDelay: w.BatchDelay, Attempts: w.Attempts}
	var errs []error
	var err error
	if o.Secret, err = w.Secret.Reveal(); err != nil {
		errs = append(errs, cfg.KeyError(key+".secret_file", err))
	}
	if o.Header, err = config.HeaderOf(w.Header); err != nil {
		errs = append(errs, cfg.KeyError(key+".header", err))
	}
	if o.Client, err = w.TLS.Client(outbound.NoRedirects); err != nil {
		errs = append(errs, cfg.KeyError(key, err))
	}
	if errs != nil {
		return nil, errors.Join(errs...)
	}
	target, err := webhook.New(o)
	if err != nil {
		return nil, cfg.KeyError(key, err)
	}
	b := &bridge.Options{
		Name: name, Target: &withAddresses{target, ws.server}, Window: min(2*w.BatchSize, 1<<16-1), Logger: ws.log,
		Queue: mqtt.CollectorOptions{MaximumMessages: w.QueueSize},
	}
	for _, e := range []bridge.Event{bridge.Started, bridge.Connected, bridge.Disconnected, bridge.Subscribed, bridge.Unsubscribed} {
		if selectsEvent(w, e) {
			b.Events = append(b.Events, e)
		}
	}
	if selectsEvent(w, bridge.Published) {
		b.Filters = w.Filters
	}
	return b, nil
}

// selectsEvent reports whether a webhook sends an event. The default is all but Started.
func selectsEvent(w *config.Webhook, e bridge.Event) bool {
	if len(w.Events) == 0 {
		return e != bridge.Started
	}
	return slices.Contains(w.Events, string(e))
}

// webhookCounts are a webhook's events by outcome.
type webhookCounts struct {
	posted  int64 // accepted by the receiver
	dropped int64 // never sent, usually because the queue was full
	failed  int64 // refused, or given up after all attempts
	waiting int
}

func countsOf(b *bridge.Bridge) webhookCounts {
	s := b.Status()
	c := webhookCounts{posted: s.Forwarded, waiting: s.Waiting}
	for reason, n := range s.Dropped {
		if reason == "refused" {
			c.failed += n
		} else {
			c.dropped += n
		}
	}
	return c
}

// withAddresses adds the addresses of clients that are still connected, which the queue
// does not store. A connection that began after an event is not its origin.
type withAddresses struct {
	bridge.Target
	server *mqtt.Server
}

// Send sends a message with what is known of its client.
func (t *withAddresses) Send(m *bridge.Message, done func(error)) {
	if m.Details == nil || m.Details.Listener == "" {
		if cl, ok := t.server.Client(m.ClientID); ok && cl.Username() == m.Username && !m.At.Before(cl.ConnectedAt().Truncate(time.Microsecond)) {
			about := *m
			about.Details = &bridge.Details{Remote: cl.RemoteAddr(), Listener: cl.Listener()}
			if m.Details != nil {
				about.Details.Filters = m.Details.Filters
			}
			m = &about
		}
	}
	t.Target.Send(m, done)
}
