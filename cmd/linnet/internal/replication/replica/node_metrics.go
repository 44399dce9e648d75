package replica

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
	"github.com/linnetmq/linnet/internal/resume"
)

// nodeMetrics returns the handler for the metrics of this process. address is empty on an edge node.
func (g *gateway) nodeMetrics(address string, credentials *peerconn.Credentials, more ...prometheus.Collector) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(append(more, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))...)
	gauge := func(name, help string, value func() float64) {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	one := map[bool]float64{true: 1}
	leader := func() string {
		name, _ := g.relay.leader()
		return name
	}
	gauge("linnet_node_has_leader", "1 if this node knows a cluster leader, otherwise 0.", func() float64 { return one[leader() != ""] })
	gauge("linnet_node_is_leader", "1 if this node is the cluster leader, otherwise 0.", func() float64 { return one[address != "" && leader() == address] })
	gauge("linnet_node_clients", "Number of MQTT connections that this node has accepted.", func() float64 { return float64(g.load.read().Clients) })
	gauge("linnet_node_refusing_clients", "1 if a listener of this edge node does not match the leader's, otherwise 0.", func() float64 { return one[g.links.check.unready() != nil] })
	gauge("linnet_node_buffered_bytes", "Data from the leader that this node's clients have not read yet.", func() float64 { return float64(g.links.held()) })
	registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "linnet_node_memory_disconnects_total", Help: "Clients that this node has disconnected because they were not reading and its memory budget was reached.",
	}, func() float64 { return float64(g.links.overBudget.Load()) }))
	registry.MustRegister(keeperMetrics{g})
	if credentials != nil {
		gauge("linnet_node_certificate_expiry_timestamp_seconds", "When this node's cluster certificate expires.", func() float64 { return float64(credentials.Expires().Unix()) })
	}
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
}

// Metrics about connections that have lost their leader.
var (
	connectionsHeld = prometheus.NewDesc("linnet_node_connections_held", "Connections that this node is holding for the next leader.", nil, nil)
	connectionsKept = prometheus.NewDesc("linnet_node_connections_kept_total", "Connections that this node has resumed on another leader.", nil, nil)
	connectionsLost = prometheus.NewDesc("linnet_node_connections_not_kept_total",
		"Connections that this node was meant to keep when the leader changed, but has closed.", []string{"reason"}, nil)
	unansweredBytes = prometheus.NewDesc("linnet_node_unanswered_bytes", "Copies of packets that this node would repeat to the next leader.", nil, nil)
)

type keeperMetrics struct{ gateway *gateway }

// Describe implements prometheus.Collector.
func (keeperMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{connectionsHeld, connectionsKept, connectionsLost, unansweredBytes} {
		to <- desc
	}
}

// Collect implements prometheus.Collector.
func (m keeperMetrics) Collect(to chan<- prometheus.Metric) {
	stats := m.gateway.links.keeper.Stats()
	to <- prometheus.MustNewConstMetric(connectionsHeld, prometheus.GaugeValue, float64(stats.Held))
	to <- prometheus.MustNewConstMetric(connectionsKept, prometheus.CounterValue, float64(stats.Kept))
	to <- prometheus.MustNewConstMetric(unansweredBytes, prometheus.GaugeValue, float64(stats.Copied))
	for _, reason := range resume.Reasons {
		to <- prometheus.MustNewConstMetric(connectionsLost, prometheus.CounterValue, float64(stats.Closed[reason]), string(reason))
	}
}

// WithNodeMetrics makes the leader's /metrics answer "?scope=node" for the node that has received the request. Without a
// cluster it returns broker.
func (m *Replica) WithNodeMetrics(broker http.Handler) http.Handler {
	if m == nil {
		return broker
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Query().Get("scope") != "node":
			broker.ServeHTTP(w, r)
		case !isRelayed(r.Context()):
			m.metrics.ServeHTTP(w, r)
		default:
			text, err := callBack(r.Context(), http.MethodGet, "/metrics")
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadGateway)
				return
			}
			w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
			_, _ = w.Write(text) // the client may have gone
		}
	})
}
