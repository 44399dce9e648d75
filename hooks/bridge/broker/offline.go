package broker

import (
	"bytes"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// OfflineQueue specifies which outbound messages wait for the next connection.
type OfflineQueue byte

// With any value but QueueAll, the next connection sends the current value of each topic whose retained message was discarded.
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
	if t.queue, _ = state.(bridge.RetainedQueue); t.queue != nil {
		t.observeWrites(t.queue)
	}
	return t.discardFunc()
}

func (t *Target) observeWrites(queue bridge.RetainedQueue) {
	if t.twoWay {
		queue.ObserveRetained(t.recordWrite)
	} else {
		queue.ObserveRetained(nil)
	}
}

// discardFunc returns the result of OfflineFilter.
func (t *Target) discardFunc() func(topic string, qos byte, retain bool) bool {
	if t.o.OfflineQueue == QueueAll {
		return nil
	}
	return func(topic string, qos byte, retain bool) bool {
		if t.connected.Load() {
			return false
		}
		p, _ := find(t.out, topic)
		return p != nil && t.o.OfflineQueue.discards(min(qos, p.qos)) && (!retain || t.queue == nil || t.notes.addMissed(topic))
	}
}

func (t *Target) setConnected(connected bool) {
	if t.connected.Store(connected); t.offline != nil {
		t.offline.SetConnected(connected)
	}
	if t.lane.offline != nil {
		t.lane.offline.SetConnected(connected)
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
	if !t.o.OfflineQueue.discards(min(m.QoS, f.qos)) || m.Resent() {
		return false
	}
	if !m.At.IsZero() {
		now := time.Now()
		if link, ok := t.link.(bridge.BacklogKeeper); now.Sub(m.At) <= now.Sub(c.onlineSince) || ok && link.KeepsBacklog(m.At) {
			return false
		}
	}
	if !m.Retain {
		return !m.At.IsZero()
	}
	if t.offline == nil { // the current value of a rule's topic is unknown
		return false
	}
	current, _ := t.offline.Retained(m.Topic) // a retained message applies until its topic changes
	if current.Message == nil {
		return len(m.Payload) > 0 || !c.retain
	}
	return !bytes.Equal(current.Payload, m.Payload)
}

var _ bridge.OfflineTarget = (*Target)(nil)
