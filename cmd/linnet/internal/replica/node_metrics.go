package replica

import (
	"crypto/sha256"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
)

// nodeMetrics returns the handler for the metrics of this process. address is empty on an edge node.
func (g *gateway) nodeMetrics(address string, credentials *cluster.Credentials, more ...prometheus.Collector) http.Handler {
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
	if credentials != nil {
		gauge("linnet_node_certificate_expiry_timestamp_seconds", "When this node's cluster certificate expires.", func() float64 { return float64(credentials.Expires().Unix()) })
	}
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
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
		case !IsRelayed(r.Context()):
			m.metrics.ServeHTTP(w, r)
		default:
			text, err := callBack(r.Context(), http.MethodGet, "/metrics", r.Header.Get("Authorization"))
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadGateway)
				return
			}
			w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
			_, _ = w.Write(text) // the client may have gone
		}
	})
}

// scrapers are the bearer tokens with which the leader has recently allowed reading this node's metrics. An edge node has
// no API keys, and accepts these tokens for its metrics while there is no leader.
type scrapers struct {
	mu       sync.Mutex
	accepted map[[sha256.Size]byte]time.Time
}

const (
	scraperLifetime = time.Hour
	maxScrapers     = 64
)

func (s *scrapers) remember(r *http.Request) {
	token := r.Header.Get("Authorization")
	if !strings.HasPrefix(token, "Bearer ") { // a password could be guessed here without a rate limit
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.accepted, func(_ [sha256.Size]byte, at time.Time) bool { return time.Since(at) > scraperLifetime })
	if s.accepted == nil || len(s.accepted) >= maxScrapers {
		s.accepted = map[[sha256.Size]byte]time.Time{}
	}
	s.accepted[sha256.Sum256([]byte(token))] = time.Now()
}

func (s *scrapers) allows(r *http.Request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.accepted[sha256.Sum256([]byte(r.Header.Get("Authorization")))]) <= scraperLifetime
}
