package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/mqtt"
)

// consumerMetric is a metric with one value for each consumer group.
type consumerMetric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(*mqtt.ConsumerGroupInfo) int64
}

func describeConsumer(name, help string, labels ...string) *prometheus.Desc {
	return describe("consumer_group_"+name, help, append([]string{"group", "filter", "tenant"}, labels...)...)
}

var consumerMetrics = []consumerMetric{
	{
		describeConsumer("messages", "Messages that no worker of a consumer group has acknowledged."), prometheus.GaugeValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return int64(g.Messages) },
	},
	{
		describeConsumer("bytes", "Size of the messages that no worker of a consumer group has acknowledged."), prometheus.GaugeValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return g.Bytes },
	},
	{
		describeConsumer("maximum_bytes", "Size limit of a consumer group's queue."), prometheus.GaugeValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return g.MaximumBytes },
	},
	{
		describeConsumer("oldest_seconds", "Age of the oldest message in a consumer group's queue, or 0 if it is empty."), prometheus.GaugeValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return int64(g.OldestAge.Seconds()) },
	},
	{
		describeConsumer("workers", "Connected workers of a consumer group."), prometheus.GaugeValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return int64(len(g.Workers)) },
	},
	{
		describeConsumer("failing_messages", "Queued messages that the workers of a consumer group have left unacknowledged at least twice."), prometheus.GaugeValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return int64(g.Failing) },
	},
	{
		describeConsumer("replayed_total", "Messages that were replayed from a history into a consumer group."), prometheus.CounterValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return g.Replayed },
	},
	{
		describeConsumer("received_total", "Messages that a consumer group has received."), prometheus.CounterValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return g.Received },
	},
	{
		describeConsumer("completed_total", "Messages that the workers of a consumer group have acknowledged, or received at QoS 0."), prometheus.CounterValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return g.Completed },
	},
	{
		describeConsumer("redelivered_total", "Messages that came back to a consumer group because their worker disconnected."), prometheus.CounterValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return g.Redelivered },
	},
	{
		describeConsumer("dead_lettered_total", "Messages that a consumer group has moved to its dead-letter queue."), prometheus.CounterValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return g.DeadLettered },
	},
	{
		describeConsumer("timeouts_total", "Workers of a consumer group that were disconnected for not acknowledging a message."), prometheus.CounterValue,
		func(g *mqtt.ConsumerGroupInfo) int64 { return g.Timeouts },
	},
}

var consumerDropped = describeConsumer("dropped_total", "Messages that left a consumer group's queue without being completed, by reason. Includes dead letters.", "reason")

func describeConsumers(ch chan<- *prometheus.Desc) {
	for _, m := range consumerMetrics {
		ch <- m.desc
	}
	ch <- consumerDropped
}

func collectConsumers(ch chan<- prometheus.Metric, s *mqtt.Server) {
	for _, g := range s.ConsumerGroups() {
		info := g.Info()
		labels := []string{info.Name, info.Options.Filter, info.Options.Tenant}
		for _, m := range consumerMetrics {
			ch <- prometheus.MustNewConstMetric(m.desc, m.kind, float64(m.read(&info)), labels...)
		}
		for _, usual := range []mqtt.DropReason{mqtt.DropQueueFull, mqtt.DropExpired, mqtt.DropRefused} {
			info.Dropped[usual.String()] += 0 // export zero, so that the first drop shows as an increase
		}
		for reason, n := range info.Dropped {
			ch <- prometheus.MustNewConstMetric(consumerDropped, prometheus.CounterValue, float64(n), append(labels[:3:3], reason)...)
		}
	}
}
