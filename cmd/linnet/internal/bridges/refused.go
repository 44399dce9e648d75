package bridges

import (
	"cmp"
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
)

// Refused exposes the dead-letter queues of bridges, rules and webhooks.
type Refused struct {
	Bridges  *Set
	Rules    *Rules
	Webhooks Webhooks
}

// refusedOf converts the dead-letter settings.
func refusedOf(r *config.BridgeRefused) bridge.RefusedOptions {
	return bridge.RefusedOptions{Tries: r.Tries, MaximumMessages: cmp.Or(r.MaximumMessages, -1), MaximumBytes: r.MaximumBytes, Topic: r.Topic}
}

func (dlq Refused) all() (all []*bridge.Bridge) {
	for _, b := range dlq.Bridges.running() {
		all = append(all, b.hook)
	}
	for _, r := range dlq.Rules.running() {
		all = append(all, r.hook.Bridge)
	}
	for _, w := range dlq.Webhooks {
		if durable, is := w.(*durableWebhook); is {
			all = append(all, durable.Bridge)
		}
	}
	return all
}

// current returns the management API's view of the current bridges, which a reload may change.
func (dlq Refused) current() rest.Refused { return adapt.Refused(dlq.all()...) }

// Counts implements rest.Refused.
func (dlq Refused) Counts() []rest.RefusedCount { return dlq.current().Counts() }

// Each calls f for the refused messages of a bridge.
func (dlq Refused) Each(name string, from uint64, f func(*rest.RefusedMessage) bool) error {
	return dlq.current().Each(name, from, f)
}

// Resend sends refused messages again.
func (dlq Refused) Resend(ctx context.Context, name string, ids []uint64) (int, error) {
	return dlq.current().Resend(ctx, name, ids)
}

// Delete deletes refused messages.
func (dlq Refused) Delete(ctx context.Context, name string, ids []uint64) (int, error) {
	return dlq.current().Delete(ctx, name, ids)
}

// Manage adds the dead-letter queues to the management API's options.
func (dlq Refused) Manage(o *rest.Options) { o.Refused = dlq }

var (
	refusedMessages  = prometheus.NewDesc("linnet_bridge_refused_messages", "Messages in the dead-letter queue of a bridge.", []string{"bridge"}, nil)
	refusedBytes     = prometheus.NewDesc("linnet_bridge_refused_bytes", "Size of the messages in the dead-letter queue of a bridge.", []string{"bridge"}, nil)
	refusedDiscarded = prometheus.NewDesc("linnet_bridge_refused_discarded_total", "Messages discarded because the dead-letter queue of a bridge was full.", []string{"bridge"}, nil)
)

// Describe sends the descriptions of the metrics.
func (Refused) Describe(c chan<- *prometheus.Desc) {
	c <- refusedMessages
	c <- refusedBytes
	c <- refusedDiscarded
}

// Collect sends the current metrics.
func (dlq Refused) Collect(c chan<- prometheus.Metric) {
	for _, n := range dlq.Counts() {
		c <- prometheus.MustNewConstMetric(refusedMessages, prometheus.GaugeValue, float64(n.Messages), n.Name)
		c <- prometheus.MustNewConstMetric(refusedBytes, prometheus.GaugeValue, float64(n.Bytes), n.Name)
		c <- prometheus.MustNewConstMetric(refusedDiscarded, prometheus.CounterValue, float64(n.Discarded), n.Name)
	}
}
