// Package metrics exposes a broker's metrics to Prometheus: a collector that
// reads the server's counters on each scrape, so there is no extra cost per
// message, and an http.Handler that adds the Go runtime and process metrics. All
// names begin with linnet_ and use base units; no label holds a client
// identifier, a username or a topic, except for the few filters that an
// operator watches. It depends on package mqtt and the Prometheus client
// library; where the page is served is up to the program.
package metrics

import (
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/linnetmq/linnet/mqtt"
)

// Handler returns a handler that serves a server's metrics, together with
// those of additional collectors, such as a store's. It adds a hook to the
// server.
func Handler(s *mqtt.Server, version string, more ...prometheus.Collector) (http.Handler, error) {
	c := NewCollector(s, version)
	if err := s.AddHook(c.connections, nil); err != nil {
		return nil, fmt.Errorf("metrics: %w", err)
	}
	reg := prometheus.NewRegistry()
	for _, each := range append([]prometheus.Collector{
		c, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	}, more...) {
		if err := reg.Register(each); err != nil {
			return nil, fmt.Errorf("metrics: %w", err)
		}
	}
	return promhttp.HandlerFor(reg, promhttp.HandlerOpts{Registry: reg, EnableOpenMetrics: true}), nil
}

// Collector reads a server's metrics.
type Collector struct {
	server      *mqtt.Server
	connections *connections
	build       prometheus.Metric
}

// NewCollector returns a collector for the program's own registry. The metrics
// by listener and protocol version require Handler.
func NewCollector(s *mqtt.Server, version string) *Collector {
	revision := "unknown"
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			if setting.Key == "vcs.revision" {
				revision = setting.Value
			}
		}
	}
	return &Collector{
		server: s, connections: newConnections(),
		build: prometheus.MustNewConstMetric(describe("build_info", "Build information. The value is always 1.", "version", "revision", "goversion"),
			prometheus.GaugeValue, 1, version, revision, runtime.Version()),
	}
}

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("linnet_"+name, help, labels, nil)
}

// scalarMetric is a metric without labels that is read from mqtt.Stats.
type scalarMetric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(*mqtt.Stats) int64
}

func gauge(name, help string, read func(*mqtt.Stats) int64) scalarMetric {
	return scalarMetric{describe(name, help), prometheus.GaugeValue, read}
}

func counter(name, help string, read func(*mqtt.Stats) int64) scalarMetric {
	return scalarMetric{describe(name, help), prometheus.CounterValue, read}
}

var scalarMetrics = []scalarMetric{
	gauge("clients_connected", "Connected clients.", func(s *mqtt.Stats) int64 { return s.ClientsConnected }),
	gauge("clients_connected_maximum", "Peak number of connected clients.", func(s *mqtt.Stats) int64 { return s.ClientsMaximum }),
	gauge("sessions_offline", "Offline sessions.", func(s *mqtt.Stats) int64 { return s.ClientsDisconnected }),
	counter("sessions_full_total", "Sessions that had to end because their queues were full.", func(s *mqtt.Stats) int64 { return s.SessionsFull }),
	gauge("subscriptions", "Subscriptions.", func(s *mqtt.Stats) int64 { return s.Subscriptions }),
	gauge("retained_bytes", "Memory used by retained messages.", func(s *mqtt.Stats) int64 { return s.RetainedBytes }),
	gauge("retained_messages", "Retained messages.", func(s *mqtt.Stats) int64 { return s.Retained }),
	gauge("inflight_messages", "QoS 1 and 2 messages sent but not yet acknowledged.", func(s *mqtt.Stats) int64 { return s.Inflight }),
	gauge("queued_messages", "Messages in session queues.", func(s *mqtt.Stats) int64 { return s.Queued }),
	gauge("queued_bytes", "Size of the messages in session queues.", func(s *mqtt.Stats) int64 { return s.QueuedBytes }),
	gauge("held_bytes", "Memory usage counted against the memory budget.", func(s *mqtt.Stats) int64 { return s.HeldBytes }),
	counter("deliveries_matched_total", "Deliveries started. A delivery is one message for one subscriber.", func(s *mqtt.Stats) int64 { return s.Deliveries.Matched }),
	gauge("deliveries_restored", "Deliveries restored from a previous run. This is an estimate until they are read from the store.", func(s *mqtt.Stats) int64 { return s.Deliveries.Restored }),
	counter("deliveries_completed_total", "Deliveries that were acknowledged or, for QoS 0, written to the connection.", func(s *mqtt.Stats) int64 { return s.Deliveries.Completed }),
	counter("deliveries_expired_total", "Deliveries that exceeded their Message Expiry Interval.", func(s *mqtt.Stats) int64 { return s.Deliveries.Expired }),
	counter("deliveries_resent_total", "Retransmitted PUBLISH packets.", func(s *mqtt.Stats) int64 { return s.Deliveries.Resent }),
	gauge("deliveries_unaccounted", "Deliveries with no recorded outcome. A persistent nonzero value indicates a bug.", func(s *mqtt.Stats) int64 { return s.Deliveries.Unaccounted() }),
	counter("received_bytes_total", "Bytes received from clients.", func(s *mqtt.Stats) int64 { return s.BytesReceived }),
	counter("sent_bytes_total", "Bytes sent to clients.", func(s *mqtt.Stats) int64 { return s.BytesSent }),
	counter("inflight_dropped_total", "QoS 1 and 2 messages whose session ended before they were acknowledged.", func(s *mqtt.Stats) int64 { return s.InflightDropped }),
	counter("messages_withheld_total", "Deliveries that the ACL did not allow the subscriber to receive.", (*mqtt.Stats).Withheld),
	counter("writes_batched_total", "Messages whose write was delayed to save a sync.", func(s *mqtt.Stats) int64 { return s.WritesBatched }),
	counter("writes_skipped_total", "Batched messages that needed no write, because their only durable receiver had acknowledged them.", func(s *mqtt.Stats) int64 { return s.WritesSkipped }),
	counter("panics_total", "Panics in hooks or in the server.", func(s *mqtt.Stats) int64 { return s.Panics }),
}

// family is a counter with one label, read from a map in mqtt.Stats whose keys are the label values.
type family struct {
	desc *prometheus.Desc
	read func(*mqtt.Stats) map[string]int64
}

var families = []family{
	{describe("packets_received_total", "Control packets received.", "type"), func(s *mqtt.Stats) map[string]int64 { return s.Received }},
	{describe("packets_sent_total", "Control packets sent.", "type"), func(s *mqtt.Stats) map[string]int64 { return s.Sent }},
	{describe("packets_received_bytes_total", "Size of the control packets received.", "type"), func(s *mqtt.Stats) map[string]int64 { return s.ReceivedBytes }},
	{describe("packets_sent_bytes_total", "Size of the control packets sent.", "type"), func(s *mqtt.Stats) map[string]int64 { return s.SentBytes }},
	{describe("messages_received_total", "PUBLISH packets received.", "qos"), func(s *mqtt.Stats) map[string]int64 { return byQoS(s.ReceivedByQoS) }},
	{describe("messages_sent_total", "PUBLISH packets sent.", "qos"), func(s *mqtt.Stats) map[string]int64 { return byQoS(s.SentByQoS) }},
	{describe("messages_dropped_total", "Dropped deliveries and refused PUBLISH packets.", "reason"), func(s *mqtt.Stats) map[string]int64 { return s.Dropped }},
	{describe("messages_lost_total", "Dropped deliveries and refused PUBLISH packets, excluding withheld deliveries and QoS 0 messages for offline clients.", "reason"), (*mqtt.Stats).Lost},
	{describe("deliveries_dropped_total", "Dropped deliveries, excluding expired messages.", "reason"), func(s *mqtt.Stats) map[string]int64 { return s.Deliveries.Dropped }},
	{describe("routes_total", "Subscriber lookups for PUBLISH packets, by whether the result was cached or searched for.", "found"), func(s *mqtt.Stats) map[string]int64 {
		return map[string]int64{"remembered": s.RoutesRemembered, "searched": s.RoutesSearched}
	}},
	{describe("refused_total", "Connections, packets, subscriptions and messages refused.", "reason_code"), func(s *mqtt.Stats) map[string]int64 { return s.Refused }},
}

var durability = describe("listener_durability", "Durability level that a listener's acknowledgments wait for. The value is always 1.", "listener", "durability")

func byQoS(n [3]int64) map[string]int64 {
	return map[string]int64{"0": n[0], "1": n[1], "2": n[2]}
}

// Describe sends the descriptors of the metrics that Collect sends.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.build.Desc()
	for i := range scalarMetrics {
		ch <- scalarMetrics[i].desc
	}
	for i := range families {
		ch <- families[i].desc
	}
	ch <- durability
	describeTimings(ch)
	describeWatched(ch)
	describeHistory(ch)
	describeConsumers(ch)
	describeTenants(ch)
	c.connections.describe(ch)
}

// Collect reads the server's metrics.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	st := c.server.Stats()
	ch <- c.build
	for i := range scalarMetrics {
		f := &scalarMetrics[i]
		ch <- prometheus.MustNewConstMetric(f.desc, f.kind, float64(f.read(st)))
	}
	for i := range families {
		for label, n := range families[i].read(st) {
			ch <- prometheus.MustNewConstMetric(families[i].desc, prometheus.CounterValue, float64(n), label)
		}
	}
	for _, l := range c.server.Listeners() {
		ch <- prometheus.MustNewConstMetric(durability, prometheus.GaugeValue, 1, l.ID(), c.server.DurabilityOf(l.ID()))
	}
	collectDecisions(ch, st)
	collectTimings(ch, c.server.Timings())
	collectWatched(ch, c.server.Watched())
	collectHistory(ch, c.server)
	collectConsumers(ch, c.server)
	collectTenants(ch, c.server.Tenants())
	c.connections.collect(ch, st.ClientsConnecting)
}
