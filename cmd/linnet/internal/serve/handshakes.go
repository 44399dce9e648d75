package serve

import (
	"log/slog"
	"maps"
	"path/filepath"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/listeners/tlsconf"
	"github.com/linnetmq/linnet/mqtt"
)

// handshakes holds the TLS session ticket keys and handshake metrics of the listeners.
type handshakes struct {
	tickets *tlsconf.Tickets // nil until a listener needs them

	mu        sync.Mutex
	listeners map[string]handshaker
}

type handshaker interface {
	Handshakes() listeners.HandshakeStats
}

// ticketsOf returns the ticket keys of the data directory if a listener uses them, else nil. An edge node has no
// data directory.
func (h *handshakes) ticketsOf(cfg *config.Config, l *config.Listener, log *slog.Logger) *tlsconf.Tickets {
	if !l.ForClients() || l.TLS.TicketsInMemory || l.TLS.VerifyClient != "" || cfg.Cluster.IsEdge() {
		return nil
	}
	if h.tickets == nil {
		h.tickets = tlsconf.OpenTickets(filepath.Join(cfg.DataDir, datadir.TicketsFile), log)
	}
	return h.tickets
}

// register includes a listener in the metrics.
func (h *handshakes) register(wanted *config.Listener, l mqtt.Listener) {
	counts, ok := l.(handshaker)
	if !ok || !wanted.Secure() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.listeners == nil {
		h.listeners = map[string]handshaker{}
	}
	h.listeners[wanted.ID] = counts
}

func (h *handshakes) unregister(id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.listeners, id)
}

var (
	handshakesDone = prometheus.NewDesc("linnet_tls_handshakes_total",
		"Successful TLS handshakes, by kind: full, or resumed with a session ticket.", []string{"listener", "kind"}, nil)
	handshakesWaiting = prometheus.NewDesc("linnet_tls_handshakes_waiting",
		"TLS handshakes that are queued.", []string{"listener"}, nil)
)

// Describe sends the descriptions.
func (*handshakes) Describe(c chan<- *prometheus.Desc) {
	c <- handshakesDone
	c <- handshakesWaiting
}

// Collect sends the metrics.
func (h *handshakes) Collect(c chan<- prometheus.Metric) {
	h.mu.Lock()
	all := maps.Clone(h.listeners)
	h.mu.Unlock()
	for id, l := range all {
		s := l.Handshakes()
		c <- prometheus.MustNewConstMetric(handshakesDone, prometheus.CounterValue, float64(s.Full), id, "full")
		c <- prometheus.MustNewConstMetric(handshakesDone, prometheus.CounterValue, float64(s.Resumed), id, "resumed")
		c <- prometheus.MustNewConstMetric(handshakesWaiting, prometheus.GaugeValue, float64(s.Waiting), id)
	}
}

var _ prometheus.Collector = (*handshakes)(nil)
