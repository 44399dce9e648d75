package bridges

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Refused exposes the dead-letter queues of bridges, rules and webhooks.
type Refused struct {
	Server   *mqtt.Server
	Bridges  *Set
	Rules    *Rules
	Webhooks *Webhooks
	Removed  *RemovedQueues
	// Others, if not nil, returns the queues of consumer groups.
	Others func() []*bridge.Bridge
}

// refusedOf converts the dead-letter settings.
func refusedOf(r *config.BridgeRefused) bridge.RefusedOptions {
	o := bridge.RefusedOptions{Tries: r.Tries, MaximumMessages: max(0, r.MaximumMessages), MaximumBytes: r.MaximumBytes, Topic: r.Topic}
	if r.MaximumMessages == 0 {
		o.MaximumMessages = -1
	}
	return o
}

func (dlq Refused) all() (all []*bridge.Bridge) {
	for _, b := range dlq.Bridges.runningQueues() {
		all = append(all, b.hook)
	}
	for _, r := range dlq.Rules.running() {
		all = append(all, r.hook.Bridge)
	}
	for _, q := range dlq.Rules.queues.running() {
		all = append(all, q.hook)
	}
	for _, w := range dlq.Webhooks.running() {
		all = append(all, w.hook)
	}
	if dlq.Others != nil {
		all = append(all, dlq.Others()...)
	}
	return all
}

// current returns the management API's view of the current bridges, which a reload may change.
func (dlq Refused) current() rest.Refused { return adapt.Refused(dlq.all()...) }

// including returns a view that has the named bridge, even if it was removed and only its dead letters remain.
func (dlq Refused) including(name string) (rest.Refused, error) {
	all := dlq.all()
	if slices.ContainsFunc(all, func(b *bridge.Bridge) bool { return b.Name() == name }) {
		return adapt.Refused(all...), nil
	}
	removed, found, err := bridge.OpenRemoved(dlq.Server, name)
	if found {
		all = append(all, removed)
	}
	return adapt.Refused(all...), err
}

// Counts implements rest.Refused.
func (dlq Refused) Counts() []apitypes.RefusedCount {
	counts := dlq.current().Counts()
	running := make([]string, len(counts))
	for i, c := range counts {
		running[i] = c.Name
	}
	return append(counts, dlq.Removed.counts(dlq.Server, running)...)
}

// Each calls f for the refused messages of a bridge.
func (dlq Refused) Each(name string, from uint64, f func(*rest.RefusedMessage) bool) error {
	view, err := dlq.including(name)
	if err != nil {
		return err
	}
	return view.Each(name, from, f)
}

// Resend sends refused messages again.
func (dlq Refused) Resend(ctx context.Context, name string, ids []uint64) (int, error) {
	n, err := dlq.current().Resend(ctx, name, ids)
	if errors.Is(err, rest.ErrNoBridge) {
		err = fmt.Errorf("%w; to resend the messages of a removed bridge, rule or consumer group, add it again first", err)
	}
	return n, err
}

// Delete deletes refused messages.
func (dlq Refused) Delete(ctx context.Context, name string, ids []uint64) (int, error) {
	view, err := dlq.including(name)
	if err != nil {
		return 0, err
	}
	defer dlq.Removed.Invalidate()
	return view.Delete(ctx, name, ids)
}

// Manage adds the dead-letter queues to the management API's options.
func (dlq Refused) Manage(o *rest.Options) {
	o.Refused = dlq
	o.Webhooks = dlq.listWebhooks
}

var (
	refusedMessages  = prometheus.NewDesc("linnet_bridge_refused_messages", "Messages in the dead-letter queue of a bridge.", []string{"bridge"}, nil)
	refusedBytes     = prometheus.NewDesc("linnet_bridge_refused_bytes", "Size of the messages in the dead-letter queue of a bridge.", []string{"bridge"}, nil)
	refusedDeferred  = prometheus.NewDesc("linnet_bridge_deferred_messages", "Queued messages that wait for a destination that the target has refused.", []string{"bridge"}, nil)
	refusedDiscarded = prometheus.NewDesc("linnet_bridge_refused_discarded_total", "QoS 0 messages discarded because the dead-letter queue of a bridge was full.", []string{"bridge"}, nil)
)

// Describe sends the descriptions of the metrics.
func (Refused) Describe(c chan<- *prometheus.Desc) {
	c <- refusedMessages
	c <- refusedBytes
	c <- refusedDeferred
	c <- refusedDiscarded
}

// Collect sends the current metrics.
func (dlq Refused) Collect(c chan<- prometheus.Metric) {
	for _, b := range dlq.all() {
		n := b.Status() // not the stored total, which a crash may set back: that would look like a reset
		c <- prometheus.MustNewConstMetric(refusedMessages, prometheus.GaugeValue, float64(n.Refused), n.Name)
		c <- prometheus.MustNewConstMetric(refusedBytes, prometheus.GaugeValue, float64(n.RefusedBytes), n.Name)
		c <- prometheus.MustNewConstMetric(refusedDeferred, prometheus.GaugeValue, float64(n.Deferred), n.Name)
		c <- prometheus.MustNewConstMetric(refusedDiscarded, prometheus.CounterValue, float64(n.Discarded), n.Name)
	}
}
