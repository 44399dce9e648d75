// Package emqx provides compatibility hooks for clients that were written for EMQX 5. Hook provides $queue/
// subscriptions, automatic subscriptions, and the statistics and events under $SYS/brokers. Rewriter rewrites
// topics. Neither authenticates clients, and ACL rules apply to both.
package emqx

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/topictemplate"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// DefaultNode is EMQX's default node name.
const DefaultNode = "emqx@127.0.0.1"

// Options configures a Hook.
type Options struct {
	// Node is the level after $SYS/brokers; default DefaultNode.
	Node string
	// Events are published under $SYS/brokers/NODE/clients/CLIENTID: any of connected, disconnected,
	// subscribed and unsubscribed. nil means the first two. Put auth.EMQXEvents into auth.Options.Private, so
	// that only a rule lets clients read them.
	Events []string
	// Subscriptions are added automatically for each client that connects. In a filter, ${clientid},
	// ${username}, ${host} and ${port} are replaced with the client's values. A subscription is skipped if
	// such a value is empty or contains +, # or /, since it could then match the topics of other clients.
	// That is logged, at most once a minute.
	Subscriptions []packets.Subscription
	// Logger logs failures; nil discards.
	Logger *slog.Logger
}

// Hook emulates the EMQX features that its clients expect. The zero value has the default Options.
type Hook struct {
	options Options
	server  *mqtt.Server

	mu    sync.Mutex
	peaks map[string]int64 // the highest value of each count; nil before the first round

	skipped  int       // automatic subscriptions that were left out since the last log line
	loggedAt time.Time // of that line
}

// New creates a hook for mqtt.Options.Hooks or AddHook. An error names the invalid option.
func New(o Options) (*Hook, error) {
	if o.Node != "" && !isLevel(o.Node) {
		return nil, fmt.Errorf("emqx: node name %q must not contain +, # or /", o.Node)
	}
	for _, event := range o.Events {
		if !slices.Contains(events, event) {
			return nil, fmt.Errorf("emqx: unknown event %q; use %s", event, strings.Join(events, ", "))
		}
	}
	for _, sub := range o.Subscriptions {
		if err := topics.ValidFilter(sub.Filter); err != nil {
			return nil, fmt.Errorf("emqx: subscription %q: %w", sub.Filter, err)
		}
		if sub.QoS > 2 || sub.RetainHandling > 2 {
			return nil, fmt.Errorf("emqx: subscription %q: QoS and Retain Handling must be 0, 1 or 2", sub.Filter)
		}
	}
	return &Hook{options: o}, nil
}

func isLevel(text string) bool { return topics.ValidName(text) == nil && topics.Levels(text) == 1 }

// ID returns the hook's ID.
func (*Hook) ID() string { return "emqx" }

var _ mqtt.Attacher = (*Hook)(nil)

// Attach receives the server.
func (h *Hook) Attach(s *mqtt.Server) {
	h.server = s
	h.options.Node = cmp.Or(h.options.Node, DefaultNode)
	h.options.Logger = cmp.Or(h.options.Logger, slog.New(slog.DiscardHandler))
	if h.options.Events == nil {
		h.options.Events = events[:2]
	}
}

// shared turns $queue/FILTER into the shared subscription that it is in EMQX 5.
func shared(filter string) string {
	if topics.QueuePrefix.ParseFilter(filter).Kind != 0 {
		return "$share/" + filter
	}
	return filter
}

// OnSubscribe converts $queue/ subscriptions to shared subscriptions.
func (*Hook) OnSubscribe(_ *mqtt.Client, pk *packets.Subscribe) *packets.Subscribe {
	for i := range pk.Subscriptions {
		sub := &pk.Subscriptions[i]
		if filter := shared(sub.Filter); filter != sub.Filter {
			sub.Filter, sub.NoLocal = filter, false // [MQTT-3.8.3-4]
		}
	}
	return pk
}

// OnUnsubscribe converts $queue/ filters in the same way.
func (*Hook) OnUnsubscribe(_ *mqtt.Client, pk *packets.Unsubscribe) *packets.Unsubscribe {
	for i, filter := range pk.Filters {
		pk.Filters[i] = shared(filter)
	}
	return pk
}

// OnSessionEstablished adds the automatic subscriptions, and then announces the client.
func (h *Hook) OnSessionEstablished(c *mqtt.Client, pk *packets.Connect) {
	if subs := h.subscriptionsOf(c); len(subs) > 0 && !c.Resumed() {
		if _, err := h.server.SubscribeClient(c.ID(), subs, 0); err != nil && !errors.Is(err, mqtt.ErrNoSession) {
			h.warn(err, "client_id", c.ID())
		}
	}
	h.connected(c, pk)
}

func (h *Hook) subscriptionsOf(c *mqtt.Client) (all []packets.Subscription) {
	if len(h.options.Subscriptions) == 0 {
		return nil
	}
	host, port, _ := net.SplitHostPort(c.RemoteAddr()) // empty for a Unix socket
	address := map[string]string{"${host}": host, "${port}": port}
	values := &topictemplate.Values{Username: c.Username(), ClientID: c.LocalID(), Other: func(name string) (string, bool) {
		value, known := address[name]
		return value, known
	}}
	for _, sub := range h.options.Subscriptions {
		if filter, ok := topictemplate.New(sub.Filter, topictemplate.Braces).Expand(topictemplate.OneLevel, values); ok {
			sub.Filter = c.Namespace().FullFilter(filter)
			all = append(all, sub)
		} else {
			h.logSkipped(c, sub.Filter)
		}
	}
	return all
}

// logSkipped logs an automatic subscription that is left out. Clients cannot flood the log with it.
func (h *Hook) logSkipped(c *mqtt.Client, filter string) {
	h.mu.Lock()
	h.skipped++
	count, due := h.skipped, time.Since(h.loggedAt) >= time.Minute
	if due {
		h.skipped, h.loggedAt = 0, time.Now()
	}
	h.mu.Unlock()
	if due {
		h.options.Logger.Warn("automatic subscription skipped: a placeholder's value is empty or contains /, + or #",
			"client_id", c.ID(), "filter", filter, "count", count)
	}
}

func (h *Hook) warn(err error, about ...any) {
	if err != nil && !errors.Is(err, mqtt.ErrServerClosed) {
		h.options.Logger.With(about...).Warn("EMQX compatibility action failed", "err", err)
	}
}

var (
	_ mqtt.OnSubscribe          = (*Hook)(nil)
	_ mqtt.OnUnsubscribe        = (*Hook)(nil)
	_ mqtt.OnSessionEstablished = (*Hook)(nil)
)
