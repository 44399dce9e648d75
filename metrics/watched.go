package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/mqtt"
)

// Metrics for watched filters. There are few filters, so they can be labels.
var (
	watchedMessages  = describe("topic_messages_received_total", "Messages on topics that match a watched filter, excluding refused messages.", "filter", "qos")
	watchedReceived  = describe("topic_received_bytes_total", "Payload bytes received on topics that match a watched filter.", "filter")
	watchedRouted    = describe("topic_deliveries_total", "Deliveries of messages that match a watched filter. A delivery is one message for one subscriber.", "filter", "qos")
	watchedDelivered = describe("topic_deliveries_bytes_total", "Payload bytes of the deliveries of messages that match a watched filter.", "filter")
	watchedLost      = describe("topic_messages_dropped_total", "Messages that matched no subscription or were refused, and dropped deliveries.", "filter", "reason")
)

func describeWatched(ch chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{watchedMessages, watchedReceived, watchedRouted, watchedDelivered, watchedLost} {
		ch <- desc
	}
}

func collectWatched(ch chan<- prometheus.Metric, list []mqtt.TopicTraffic) {
	for i := range list {
		t := &list[i]
		send := func(desc *prometheus.Desc, n int64, labels ...string) {
			ch <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), append([]string{t.Filter}, labels...)...)
		}
		for qos, n := range byQoS(t.Received) {
			send(watchedMessages, n, qos)
		}
		for qos, n := range byQoS(t.Routed) {
			send(watchedRouted, n, qos)
		}
		send(watchedReceived, t.ReceivedBytes)
		send(watchedDelivered, t.RoutedBytes)
		send(watchedLost, t.Unmatched, "unmatched")
		send(watchedLost, t.Refused, "refused")
		send(watchedLost, t.Dropped, "dropped")
		send(watchedLost, t.QueueFull, "queue_full")
		send(watchedLost, t.Lost, "lost")
	}
}
