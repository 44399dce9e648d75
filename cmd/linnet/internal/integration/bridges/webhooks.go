package bridges

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/webhook"
	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/mqtt"
)

// Webhooks post events. They end with their server. The configuration of each hook is the name that operators see.
type Webhooks struct {
	namedHooks[string, webhookSettings, webhookSender]
	log    *slog.Logger
	stalls map[string]stall // by name; used only by Alarms
	lags   map[string]lag   // likewise
}

type webhookSettings struct {
	webhook.Options
	name string
}

// webhookSender is a memoryWebhook or a durableWebhook.
type webhookSender interface {
	changeable[webhookSettings]
	Figures() webhook.Figures
	Stop() error
}

// memoryWebhook is the webhook of a broker without a store.
type memoryWebhook struct{ *webhook.Hook }

// Change is never called, because other settings give such a webhook another entry.
func (memoryWebhook) Change(webhookSettings) error { return errors.ErrUnsupported }

// NewWebhooks returns a set without webhooks for a server. Prepare adds them.
func NewWebhooks(srv *mqtt.Server, log *slog.Logger) *Webhooks {
	ws := &Webhooks{log: log}
	ws.server, ws.list = srv, "webhooks"
	ws.create = func(s webhookSettings) (webhookSender, error) {
		if srv.Options().Store != nil {
			return newDurableWebhook(srv, s.name, &s.Options)
		}
		hook, err := webhook.New(s.Options) //nolint:staticcheck // the configuration still offers in-memory queues
		return &memoryWebhook{hook}, err
	}
	return ws
}

// running returns the current webhooks; ws may be nil.
func (ws *Webhooks) running() []*namedHook[string, webhookSender] {
	if ws == nil {
		return nil
	}
	return ws.namedHooks.running()
}

type webhookEntry = entry[string, webhookSettings]

// Prepare validates the webhooks of a configuration. apply makes them the running ones.
func (ws *Webhooks) Prepare(cfg *config.Config) (apply func() error, err error) {
	options, err := webhookOptions(cfg, ws.log)
	if err != nil {
		return nil, err
	}
	var entries []webhookEntry
	uses := map[string]int{}
	for i := range options {
		key, name := config.Element("webhooks", i), webhookName(&cfg.Webhooks[i], uses)
		if cfg.Bridge(name) != nil || slices.ContainsFunc(entries, func(e webhookEntry) bool { return e.config == name }) {
			return nil, cfg.KeyError(key, fmt.Errorf("another webhook or a bridge already has the queue %s; choose another name", name))
		}
		e := webhookEntry{name: name, config: name, deps: cfg.Fingerprint(key)}
		if ws.server.Options().Store == nil {
			e.name = fmt.Sprint(name, e.deps)
		}
		if old := ws.named(e.name); old == nil || old.deps != e.deps {
			e.options = &webhookSettings{options[i], name}
			trial, err := ws.create(*e.options)
			if err != nil {
				return nil, cfg.KeyError(key, err)
			}
			_ = trial.Stop() // it has no events to lose
		}
		entries = append(entries, e)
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

// webhookOptions reads the secrets of webhooks. Each line of the error names its key.
func webhookOptions(cfg *config.Config, log *slog.Logger) ([]webhook.Options, error) {
	var all []webhook.Options
	var errs []error
	for i := range cfg.Webhooks {
		w := &cfg.Webhooks[i]
		o := webhook.Options{
			URL: w.URL, Filters: w.Filters, Logger: log,
			QueueSize: w.QueueSize, BatchSize: w.BatchSize, BatchDelay: w.BatchDelay, Attempts: w.Attempts,
		}
		for _, e := range w.Events {
			o.Events = append(o.Events, webhook.Event(e))
		}
		var err error
		if o.Secret, err = w.Secret.Reveal(); err != nil {
			errs = append(errs, cfg.KeyError(config.Element("webhooks", i)+".secret_file", err))
		}
		if o.Header, err = config.HeaderOf(w.Header); err != nil {
			errs = append(errs, cfg.KeyError(config.Element("webhooks", i)+".header", err))
		}
		if o.Client, err = w.TLS.Client(outbound.NoRedirects); err != nil {
			errs = append(errs, cfg.KeyError(config.Element("webhooks", i), err))
		}
		all = append(all, o)
	}
	return all, errors.Join(errs...)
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
		f, n := h.hook.Figures(), strconv.Itoa(i)
		for outcome, count := range map[string]int64{"posted": f.Posted, "dropped": f.Dropped, "failed": f.Failed} {
			c <- prometheus.MustNewConstMetric(webhookEvents, prometheus.CounterValue, float64(count), n, outcome)
		}
		c <- prometheus.MustNewConstMetric(webhookWaiting, prometheus.GaugeValue, float64(f.Waiting), n)
	}
}

var _ prometheus.Collector = (*Webhooks)(nil)
