package bridges

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	bridgeConnected = prometheus.NewDesc("linnet_bridge_connected", "Whether the target of a bridge is reachable.", []string{"bridge", "target"}, nil)
	bridgeWaiting   = prometheus.NewDesc("linnet_bridge_waiting_messages", "Messages not yet delivered to the target of a bridge.", []string{"bridge"}, nil)
	bridgeBytes     = prometheus.NewDesc("linnet_bridge_waiting_bytes", "Size of the messages queued for the target of a bridge, excluding messages in flight.", []string{"bridge"}, nil)
	bridgeOldest    = prometheus.NewDesc("linnet_bridge_oldest_seconds", "Age of the oldest message not yet delivered to the target of a bridge, or 0 if the queue is empty.", []string{"bridge"}, nil)
	bridgeForwarded = prometheus.NewDesc("linnet_bridge_forwarded_total", "Messages and events acknowledged by the target of a bridge.", []string{"bridge"}, nil)
	bridgeReceived  = prometheus.NewDesc("linnet_bridge_received_total", "Messages received from the target of a bridge.", []string{"bridge"}, nil)
	bridgeDropped   = prometheus.NewDesc("linnet_bridge_dropped_total", "Messages dropped by a bridge, by reason.", []string{"bridge", "reason"}, nil)
	bridgeLoops     = prometheus.NewDesc("linnet_bridge_loops_total", "Messages stopped by a bridge to prevent a loop, including those beyond its hop limit.", []string{"bridge"}, nil)
	bridgeRemoved   = prometheus.NewDesc("linnet_bridge_removed_files_total", "Old files deleted by a bridge to stay within maximum_files.", []string{"bridge"}, nil)
)

// Describe sends the descriptions of the metrics.
func (*Set) Describe(c chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{bridgeConnected, bridgeWaiting, bridgeBytes, bridgeOldest, bridgeForwarded, bridgeReceived, bridgeDropped, bridgeLoops, bridgeRemoved} {
		c <- d
	}
}

// Collect sends the current metrics.
func (set *Set) Collect(c chan<- prometheus.Metric) {
	ruleQueues := set.ruleQueues()
	for _, b := range set.runningQueues() {
		s := set.status(b.hook, ruleQueues)
		gauge := func(d *prometheus.Desc, value float64, labels ...string) {
			c <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, append([]string{s.Name}, labels...)...)
		}
		count := func(d *prometheus.Desc, value int64, labels ...string) {
			c <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), append([]string{s.Name}, labels...)...)
		}
		connected, oldest := 0.0, 0.0
		if s.Connected || isIdle(&b.config, &s) { // an idle bridge must not trigger an alert
			connected = 1
		}
		if !s.Oldest.IsZero() {
			oldest = time.Since(s.Oldest).Seconds()
		}
		if b.name == b.config.Name { // a priority queue has no connection of its own
			gauge(bridgeConnected, connected, b.config.Target())
		}
		gauge(bridgeWaiting, float64(s.Waiting))
		gauge(bridgeBytes, float64(s.WaitingBytes))
		gauge(bridgeOldest, oldest)
		count(bridgeForwarded, s.Forwarded)
		count(bridgeReceived, s.Received)
		if t, is := b.hook.Options().Target.(fileTarget); is {
			count(bridgeRemoved, t.files.Removed())
		}
		count(bridgeLoops, s.Loops)
		delete(s.Dropped, "loop") // a working ring must not trigger the alerts for lost messages
		for _, usual := range []string{"queue_full", "expired", "refused"} {
			s.Dropped[usual] += 0 // export zero, so that the first drop shows as an increase
		}
		for reason, n := range s.Dropped {
			count(bridgeDropped, n, reason)
		}
	}
}

var _ prometheus.Collector = (*Set)(nil)
