package bridges

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	bridged "github.com/linnetmq/linnet/hooks/bridge/webhook"
	"github.com/linnetmq/linnet/hooks/webhook"
	"github.com/linnetmq/linnet/mqtt"
)

// durableWebhook is a webhook whose events are queued in the store. It is implemented as a bridge.
type durableWebhook struct {
	*bridge.Bridge
	server *mqtt.Server
}

// webhookPrefix begins the name of a webhook's queue.
const webhookPrefix = "webhook-"

// webhookQueueBytes is the approximate size limit of a webhook's queue, as in package hooks/webhook.
const webhookQueueBytes = 64 << 20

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

func newDurableWebhook(srv *mqtt.Server, name string, o *webhook.Options) (*durableWebhook, error) {
	b, err := webhookBridge(srv, name, o)
	if err != nil {
		return nil, err
	}
	made, err := bridge.New(b)
	return &durableWebhook{made, srv}, err
}

// Change applies new settings, and keeps the queue.
func (w *durableWebhook) Change(s webhookSettings) error {
	o, err := webhookBridge(w.server, s.name, &s.Options)
	if err != nil {
		return err
	}
	return w.Bridge.Change(o)
}

// webhookBridge returns the options of a webhook's bridge.
func webhookBridge(srv *mqtt.Server, name string, o *webhook.Options) (bridge.Options, error) {
	to, err := bridged.New(bridged.Options{
		URL: o.URL, Secret: o.Secret, Header: o.Header, BatchSize: o.BatchSize, BatchDelay: o.BatchDelay, Attempts: o.Attempts, Client: o.Client,
	})
	if err != nil {
		return bridge.Options{}, err
	}
	b := bridge.Options{
		Name: name, Target: &withAddresses{to, srv}, Window: min(2*o.BatchSize, 1<<16-1), Logger: o.Logger,
		Queue: mqtt.CollectorOptions{MaximumMessages: o.QueueSize, MaximumBytes: webhookQueueBytes, QueuePolicy: mqtt.DropNewest},
	}
	for _, e := range []bridge.Event{bridge.Started, bridge.Connected, bridge.Disconnected, bridge.Subscribed, bridge.Unsubscribed} {
		if o.Selects(webhook.Event(e)) {
			b.Events = append(b.Events, e)
		}
	}
	if o.Selects(webhook.Published) {
		b.Filters = o.Filters
	}
	return b, nil
}

// Figures returns the current counts.
func (w *durableWebhook) Figures() webhook.Figures {
	s := w.Status()
	f := webhook.Figures{Posted: s.Forwarded, Waiting: s.Waiting}
	for reason, n := range s.Dropped {
		if reason == "refused" {
			f.Failed += n
		} else {
			f.Dropped += n
		}
	}
	return f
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
