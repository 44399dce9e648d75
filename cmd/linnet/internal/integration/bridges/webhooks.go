package bridges

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
)

// Webhooks post events, each through an HTTP bridge. They end with their server.
type Webhooks struct {
	namedHooks[struct{}, bridge.Options, *bridge.Bridge]
	log    *slog.Logger
	stalls map[string]stall // by name; used only by Alarms
	lags   map[string]lag   // likewise
}

// NewWebhooks returns a set without webhooks for a server. Prepare adds them.
func NewWebhooks(srv *mqtt.Server, log *slog.Logger) *Webhooks {
	ws := &Webhooks{log: log}
	ws.server, ws.list = srv, "webhooks"
	ws.create = bridge.New
	return ws
}

// running returns the current webhooks; ws may be nil.
func (ws *Webhooks) running() []*namedHook[struct{}, *bridge.Bridge] {
	if ws == nil {
		return nil
	}
	return ws.namedHooks.running()
}

type webhookEntry = entry[struct{}, bridge.Options]

// Prepare validates the webhooks of a configuration. apply makes them the running ones.
func (ws *Webhooks) Prepare(cfg *config.Config) (apply func() error, err error) {
	var entries []webhookEntry
	var errs []error
	uses := map[string]int{}
	for i := range cfg.Webhooks {
		key, name := config.Element("webhooks", i), webhookName(&cfg.Webhooks[i], uses)
		if cfg.Bridge(name) != nil || slices.ContainsFunc(entries, func(e webhookEntry) bool { return e.name == name }) {
			return nil, cfg.KeyError(key, fmt.Errorf("another webhook or a bridge already has the queue %s; choose another name", name))
		}
		options, err := ws.bridgeOptions(cfg, i, name)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		e := webhookEntry{name: name, deps: cfg.Fingerprint(key)}
		if old := ws.named(name); old == nil || old.deps != e.deps {
			e.options = options
			if _, err := bridge.New(*options); err != nil { // it starts only when it is added to a server
				return nil, cfg.KeyError(key, err)
			}
		}
		entries = append(entries, e)
	}
	if errs != nil {
		return nil, errors.Join(errs...)
	}
	return func() error { return ws.replace(entries) }, nil
}

// replace removes webhooks last, and only if all others have started, so that no event is missed in between.
func (ws *Webhooks) replace(next []webhookEntry) error {
	both, kept := slices.Clone(next), make([]webhookEntry, len(next))
	for _, w := range ws.running() {
		if !slices.ContainsFunc(next, func(e webhookEntry) bool { return e.name == w.name }) {
			both = append(both, webhookEntry{name: w.name})
		}
	}
	if err := ws.apply(both); err != nil {
		return err
	}
	for i := range next {
		kept[i].name = next[i].name
	}
	return ws.apply(kept)
}

var (
	webhookEvents = prometheus.NewDesc("linnet_webhook_events_total",
		"Webhook events by outcome: posted, dropped (queue full) or failed (after all attempts). Webhooks are numbered in configuration order.",
		[]string{"webhook", "outcome"}, nil)
	webhookWaiting = prometheus.NewDesc("linnet_webhook_waiting", "Events queued for a webhook.", []string{"webhook"}, nil)
)

// Describe sends the descriptions of the metrics.
func (*Webhooks) Describe(c chan<- *prometheus.Desc) { c <- webhookEvents; c <- webhookWaiting }

// Collect sends the current metrics.
func (ws *Webhooks) Collect(c chan<- prometheus.Metric) {
	for i, h := range ws.running() {
		f, n := countsOf(h.hook), strconv.Itoa(i)
		for outcome, count := range map[string]int64{"posted": f.posted, "dropped": f.dropped, "failed": f.failed} {
			c <- prometheus.MustNewConstMetric(webhookEvents, prometheus.CounterValue, float64(count), n, outcome)
		}
		c <- prometheus.MustNewConstMetric(webhookWaiting, prometheus.GaugeValue, float64(f.waiting), n)
	}
}

var _ prometheus.Collector = (*Webhooks)(nil)
