package broker

import (
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// OfflineQueue specifies which outbound messages wait for the next connection.
type OfflineQueue byte

// With any value but QueueAll, each new connection begins with the current retained messages, as in Mosquitto.
const (
	QueueAll        OfflineQueue = iota
	QueueExceptQoS0              // not those that would be forwarded at QoS 0
	QueueNone
)

func (q OfflineQueue) discards(qos byte) bool {
	return q == QueueNone || q == QueueExceptQoS0 && qos == 0
}

// OfflineFilter implements bridge.OfflineTarget.
func (t *Target) OfflineFilter(connected func(bool)) func(topic string, qos byte) bool {
	t.onConnection = connected
	if t.o.OfflineQueue == QueueAll {
		return nil
	}
	return func(topic string, qos byte) bool {
		if t.connected.Load() {
			return false
		}
		p, _ := find(t.out, topic)
		return p != nil && t.o.OfflineQueue.discards(min(qos, p.qos))
	}
}

func (t *Target) setConnected(connected bool) {
	if t.connected.Store(connected); t.onConnection != nil {
		t.onConnection(connected)
	}
}

// missedConnection reports whether a message was queued for an earlier connection, and must not be sent on c.
// It compares ages, because the wall clock may have been set since c was opened.
func (t *Target) missedConnection(c *conn, f *outbound) bool {
	m := f.message
	if m.Retain && t.onConnection == nil { // nothing would resend the current value
		return false
	}
	return t.o.OfflineQueue.discards(min(m.QoS, f.qos)) && !m.At.IsZero() && !m.Resent() && time.Since(m.At) > time.Since(c.since)
}

var _ bridge.OfflineTarget = (*Target)(nil)
