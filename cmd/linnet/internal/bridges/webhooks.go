package bridges

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/webhook"
	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/mqtt"
)

// Webhooks post events. They end with their server.
type Webhooks []webhookSender

// webhookSender is a webhook with an in-memory queue, or a durableWebhook.
type webhookSender interface{ Figures() webhook.Figures }

// AddWebhooks attaches the webhooks of a configuration to a server.
func AddWebhooks(srv *mqtt.Server, cfg *config.Config, log *slog.Logger) (Webhooks, error) {
	options, err := webhookOptions(cfg, log)
	if err != nil {
		return nil, err
	}
	var all Webhooks
	names := map[string]int{}
	for i := range options {
		var h webhookSender
		if srv.Options().Store == nil {
			h, err = webhook.New(options[i])
		} else {
			h, err = newDurableWebhook(srv, &options[i], names)
		}
		if err == nil {
			all = append(all, h)
			err = srv.AddHook(h, nil)
		}
		if err != nil {
			return all, fmt.Errorf("webhooks[%d]: %w", i, err)
		}
	}
	return all, nil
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
		o.Header = withMember(o.Header, cfg.Members.Name)
		all = append(all, o)
	}
	return all, errors.Join(errs...)
}

// withMember adds the name of this member, if it is one, to a header that may be nil. All members post to the
// same address, and "started" is about the clients of one.
func withMember(h http.Header, member string) http.Header {
	if member == "" {
		return h
	}
	all := http.Header{"X-Linnet-Member": {member}}
	maps.Copy(all, h)
	return all
}

var (
	webhookEvents = prometheus.NewDesc("linnet_webhook_events_total",
		"Webhook events by outcome: posted, dropped (queue full) or failed (after all attempts). Webhooks are numbered in configuration order.",
		[]string{"webhook", "outcome"}, nil)
	webhookWaiting = prometheus.NewDesc("linnet_webhook_waiting", "Events queued for a webhook.", []string{"webhook"}, nil)
)

// Describe sends the descriptions of the metrics.
func (Webhooks) Describe(c chan<- *prometheus.Desc) { c <- webhookEvents; c <- webhookWaiting }

// Collect sends the current metrics.
func (all Webhooks) Collect(c chan<- prometheus.Metric) {
	for i, h := range all {
		f, n := h.Figures(), strconv.Itoa(i)
		for outcome, count := range map[string]int64{"posted": f.Posted, "dropped": f.Dropped, "failed": f.Failed} {
			c <- prometheus.MustNewConstMetric(webhookEvents, prometheus.CounterValue, float64(count), n, outcome)
		}
		c <- prometheus.MustNewConstMetric(webhookWaiting, prometheus.GaugeValue, float64(f.Waiting), n)
	}
}

var _ prometheus.Collector = Webhooks(nil)
