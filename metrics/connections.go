package metrics

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// connections is a hook that counts connections by listener, protocol version and state. It runs when a
// session is established and on disconnect, never per message. The server itself counts the connections that
// have no session yet.
type connections struct {
	open   *prometheus.GaugeVec
	opened *prometheus.CounterVec
	closed *prometheus.CounterVec
}

func newConnections() *connections {
	return &connections{
		open: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "linnet_connections", Help: "Open connections. Those that are still connecting have no protocol version.",
		}, []string{"listener", "version", "state"}),
		opened: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "linnet_connections_opened_total", Help: "Connections accepted.",
		}, []string{"listener", "version"}),
		closed: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "linnet_connections_closed_total", Help: "Accepted connections that have closed.",
		}, []string{"listener", "reason"}),
	}
}

// ID names the hook.
func (*connections) ID() string { return "metrics" }

// OnSessionEstablished counts a connection.
func (c *connections) OnSessionEstablished(cl *mqtt.Client, _ *packets.Connect) {
	c.open.WithLabelValues(cl.Listener(), version(cl), "connected").Inc()
	c.opened.WithLabelValues(cl.Listener(), version(cl)).Inc()
}

// OnDisconnect counts a closed connection.
func (c *connections) OnDisconnect(cl *mqtt.Client, err error, _ bool) {
	c.open.WithLabelValues(cl.Listener(), version(cl), "connected").Dec()
	c.closed.WithLabelValues(cl.Listener(), reason(err)).Inc()
}

func version(cl *mqtt.Client) string {
	switch cl.Version() {
	case packets.V31:
		return "3.1"
	case packets.V311:
		return "3.1.1"
	default:
		return "5.0"
	}
}

// reason returns the label for a closed connection. Its cardinality is low: the Reason Codes and two other
// values.
func reason(err error) string {
	if err == nil {
		return "disconnected by client"
	}
	if code, ok := errors.AsType[packets.Code](err); ok {
		return code.String()
	}
	return "connection lost"
}

// describe sends the descriptors of the metrics that collect sends.
func (c *connections) describe(ch chan<- *prometheus.Desc) {
	c.open.Describe(ch)
	c.opened.Describe(ch)
	c.closed.Describe(ch)
}

// collect sends the current values.
func (c *connections) collect(ch chan<- prometheus.Metric, connecting map[string]int64) {
	for listener, n := range connecting {
		c.open.WithLabelValues(listener, "", "connecting").Set(float64(n))
	}
	c.open.Collect(ch)
	c.opened.Collect(ch)
	c.closed.Collect(ch)
}

var (
	_ mqtt.OnSessionEstablished = (*connections)(nil)
	_ mqtt.OnDisconnect         = (*connections)(nil)
)
