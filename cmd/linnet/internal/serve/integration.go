package serve

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/rest"
)

// preparePayloads is the component that decodes binary payloads.
func preparePayloads(p *plan) startFunc {
	prepare := func(cfg *config.Config) (func() error, error) {
		choices, err := cfg.PayloadChoices()
		return neverFails(func() { p.broker.payloads.Choose(choices) }), err
	}
	apply, err := prepare(p.config)
	p.report(err)
	return func() (running, error) {
		return running{reload: trying(prepare), manage: func(o *rest.Options) { o.Payloads = &p.broker.payloads }}, apply()
	}
}

// prepareBirths is the component that keeps Sparkplug birth certificates.
func prepareBirths(p *plan) startFunc {
	b := p.broker
	return func() (running, error) {
		births, err := bridges.AddBirths(b.Server, &b.payloads, p.config.Sparkplug, b.log)
		return running{metrics: []prometheus.Collector{births}}, err
	}
}

func prepareWebhooks(p *plan) startFunc {
	b := p.broker
	b.webhooks = bridges.NewWebhooks(b.Server, b.log)
	apply, err := b.webhooks.Prepare(p.config)
	p.report(err)
	p.inspect(func() { p.inspectWebhooks(p.config) })
	return func() (running, error) {
		return running{reload: trying(b.webhooks.Prepare), alarms: []alarms.Source{b.webhooks.Alarms}, metrics: []prometheus.Collector{b.webhooks}}, apply()
	}
}

// inspectWebhooks looks for webhooks that are meant to post messages, and never do.
func (p *plan) inspectWebhooks(cfg *config.Config) {
	for i := range cfg.Webhooks {
		w, key := &cfg.Webhooks[i], config.Element("webhooks", i)
		switch published := slices.Contains(w.Events, "published"); {
		case len(w.Filters) > 0 && len(w.Events) > 0 && !published:
			p.warn(key+".filters", "no messages will be sent; add published to events")
		case len(w.Filters) == 0 && published:
			p.warn(key+".events", "no messages will be sent; list their topics in filters, such as [alarm/#]")
		}
	}
}

func prepareBridges(p *plan) startFunc {
	b := p.broker
	set := bridges.New(b.Server, &b.payloads, b.log)
	b.bridges = set
	apply, err := set.Prepare(p.config)
	p.report(err)
	p.inspect(func() {
		tables, ambiguous := bridges.DescribeTables(p.config)
		p.notes, p.warnings = append(p.notes, tables...), append(p.warnings, ambiguous...)
		p.notes = append(p.notes, bridges.DescribeOutages(p.config)...)
	})
	return func() (running, error) {
		set.DeliverBacklog(b.migrated.BacklogUntil)
		set.ReportNewStore(!b.migrated.CreatedAt.IsZero())
		return running{
			reload: trying(set.Prepare),
			alarms: []alarms.Source{set.Alarms}, metrics: []prometheus.Collector{set}, manage: set.Manage,
		}, apply()
	}
}

func prepareRules(p *plan) startFunc {
	b := p.broker
	set := bridges.NewRules(b.Server, &b.payloads, b.log)
	b.rules = set
	set.PauseWith(b.bridges)
	apply, err := set.Prepare(p.config)
	p.report(err)
	p.inspect(func() {
		for i := range p.config.Rules {
			r := &p.config.Rules[i]
			if advice, serious := bridges.AlarmAdvice(r); advice != "" && !serious { // Config.Warnings has the others
				p.notes = append(p.notes, "rule "+r.Name+": "+advice)
			}
		}
	})
	return func() (running, error) {
		return running{
			reload: trying(func(next *config.Config) (func() error, error) {
				if p.reload.trigger == byChange {
					return set.PrepareChange(next)
				}
				return set.Prepare(next)
			}),
			alarms: []alarms.Source{alarms.FailingRules(set.Failures), set.Alarms}, metrics: []prometheus.Collector{set}, manage: set.Manage,
		}, set.Start(apply)
	}
}

func prepareSources(p *plan) startFunc {
	b := p.broker
	set := bridges.NewSources(b.Server, b.log)
	b.sources = set
	apply, err := set.Prepare(p.config)
	p.report(err)
	return func() (running, error) {
		return running{reload: trying(set.Prepare), alarms: []alarms.Source{set.Alarms}, metrics: []prometheus.Collector{set}, manage: set.Manage}, apply()
	}
}

// prepareDeadLetters is the component that shows the messages that targets have rejected.
func prepareDeadLetters(p *plan) startFunc {
	b := p.broker
	return func() (running, error) {
		all := bridges.Refused{Server: b.Server, Bridges: b.bridges, Rules: b.rules, Webhooks: b.webhooks, Removed: &bridges.RemovedQueues{Log: b.log}}
		all.Others = b.consumers.DeadLetters
		p.reload.stored = newStoredMessages(b.Server, all.Counts)
		return running{
			reload: committing(func(*config.Config) (func(), error) { return all.Removed.Invalidate, nil }),
			alarms: []alarms.Source{all.Alarms, all.OrphanAlarms()}, metrics: []prometheus.Collector{all}, manage: all.Manage,
		}, nil
	}
}
