package serve

import (
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/refusals"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/listeners/tlsconf"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

// handshakes holds the TLS session ticket keys and handshake metrics of the listeners.
type handshakes struct {
	tickets *tlsconf.Tickets // nil until a listener needs them

	mu        sync.Mutex
	listeners map[string]handshaker
	observers []rest.HandshakeObserver
}

type handshaker interface {
	Handshakes() listeners.HandshakeStats
}

var _ handshaker = (*listeners.TCP)(nil)

// ticketsOf returns the ticket keys of the data directory if a listener uses them, else nil. An edge node has no
// data directory.
func (h *handshakes) ticketsOf(cfg *config.Config, l *config.Listener, log *slog.Logger) *tlsconf.Tickets {
	if !l.ForClients() || l.TLS.TicketsInMemory || l.TLS.VerifyClient == config.Required || cfg.Cluster.IsEdge() {
		return nil
	}
	if h.tickets == nil {
		h.tickets = tlsconf.OpenTickets(filepath.Join(cfg.DataDir, datadir.TicketsFile), log)
	}
	return h.tickets
}

// onFailure adds an observer of failed handshakes.
func (h *handshakes) onFailure(o rest.HandshakeObserver) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.observers = append(h.observers, o)
}

// observe passes the failures of a listener that does not serve yet to the observers.
func (h *handshakes) observe(wanted *config.Listener, l mqtt.Listener) {
	if reports, ok := l.(refusals.Listener); ok && wanted.ForClients() {
		reports.ObserveRefusals(func(remote net.Addr, err error) { h.failed(l.ID(), remote, err) })
	}
}

func (h *handshakes) failed(listener string, remote net.Addr, err error) {
	if strings.HasSuffix(err.Error(), "local error: tls: bad record MAC") { // seen when an OpenSSL client rejects the certificate
		err = fmt.Errorf("%w; the client probably rejects the broker's certificate, so check its CA file and the host name", err)
	}
	h.mu.Lock()
	observers := h.observers
	h.mu.Unlock()
	for _, o := range observers {
		o(listener, remote, err)
	}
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
