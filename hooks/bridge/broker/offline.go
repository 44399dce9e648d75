package broker

import (
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/hookext"
)

// OfflineQueue specifies which outbound messages wait for the next connection.
type OfflineQueue byte

// With any value but QueueAll, each new connection begins with the retained messages that the remote broker lacks.
const (
	QueueAll        OfflineQueue = iota
	QueueExceptQoS0              // not those that would be forwarded at QoS 0
	QueueNone
)

func (q OfflineQueue) discards(qos byte) bool {
	return q == QueueNone || q == QueueExceptQoS0 && qos == 0
}

// OfflineFilter implements bridge.OfflineTarget.
func (t *Target) OfflineFilter(state bridge.OfflineState) func(topic string, qos byte, retain bool) bool {
	t.offline = state
	if t.o.OfflineQueue == QueueAll {
		return nil
	}
	return func(topic string, qos byte, retain bool) bool {
		if t.connected.Load() {
			return false
		}
		p, remote := find(t.out, topic)
		if p != nil && retain {
			t.markSuperseded(remote)
		}
		return p != nil && t.o.OfflineQueue.discards(min(qos, p.qos))
	}
}

func (t *Target) setConnected(connected bool) {
	if t.connected.Store(connected); t.offline != nil {
		t.offline.SetConnected(connected)
	}
}

// outageTracker is a bridge.Link that tracks outages for a target without a bridge.OfflineState, such as that of a rule.
type outageTracker interface {
	// EndOutage is called for each new connection, and returns when the last outage ended.
	EndOutage() time.Time
}

// outageEnd returns when the last outage ended. It is called for each new connection.
func (t *Target) outageEnd() time.Time {
	if t.offline != nil {
		return t.offline.OnlineSince()
	}
	if tracker, ok := t.link.(outageTracker); ok {
		return tracker.EndOutage()
	}
	return time.Now()
}

// missedConnection reports whether a message was queued for an earlier connection, and must not be sent on c.
// It compares ages, because the wall clock may have been set since c was opened.
func (t *Target) missedConnection(c *conn, f *outbound) bool {
	m := f.message
	if m.Retain && t.offline == nil { // nothing would resend the current value
		return false
	}
	now := time.Now()
	missed := t.o.OfflineQueue.discards(min(m.QoS, f.qos)) && !m.At.IsZero() && !m.Resent() && now.Sub(m.At) > now.Sub(c.onlineSince)
	if link, ok := t.link.(hookext.BacklogKeeper); missed && ok && link.KeepsBacklog(m.At) {
		return false
	}
	if missed && m.Retain && len(m.Payload) == 0 && c.retain { // a deletion applies until the topic has a new value
		current, _ := t.offline.Retained(m.Topic)
		return current.Message != nil
	}
	return missed
}

var _ bridge.OfflineTarget = (*Target)(nil)
