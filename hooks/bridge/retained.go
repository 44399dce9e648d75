package bridge

import (
	"cmp"
	"context"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

var _ RetainedQueue = (*queueControl)(nil)

// ObserveRetained implements RetainedQueue.
func (q *queueControl) ObserveRetained(f func(topic string, payload []byte, at time.Time)) {
	q.targetSyncs, q.observe = true, f
}

// Barrier implements RetainedQueue. It counts messages instead of adding one, which a full queue could drop.
// The count may be too high, so the barrier may pass late, but never early.
func (q *queueControl) Barrier() (passed func() bool) {
	var counted *session
	var end, lastDeferred uint64
	c := q.forwarder
	return func() bool {
		s := c.session.Load()
		info, ok := q.bridge.collector.Session()
		if s == nil || !ok {
			return false
		}
		waiting := info.Queued + info.Inflight
		first, next := s.oldest.span()
		if s != counted {
			counted, end, lastDeferred = s, next+uint64(waiting), 0
		}
		if waiting == 0 || first < end {
			return waiting == 0
		}
		deferred := s.deferrals.queue.Usage() // each of the messages has now left the queue, or is among these
		lastDeferred = cmp.Or(lastDeferred, deferred.Last)
		return deferred.Messages == 0 && deferred.IsCurrent || deferred.First > lastDeferred
	}
}

// Flush implements RetainedQueue.
func (q *queueControl) Flush(ctx context.Context) { q.forwarder.inbound.flush(ctx) }

// Forwards implements RetainedQueue.
func (q *queueControl) Forwards(topic string) bool {
	m, inbound := q.Retained(topic)
	if m.Message == nil || inbound {
		return false
	}
	return q.hops == 0 || hops(m.Packet().Properties.User, m.Payload, &mqtt.Collected{ClientID: m.Origin}) < q.hops
}

// QueueRetained implements RetainedQueue.
func (q *queueControl) QueueRetained(topic string) error {
	m, inbound := q.Retained(topic)
	if m.Message == nil || inbound {
		return nil
	}
	pk := m.Packet()
	if q.skip != nil && q.skip(pk, &mqtt.Collected{ClientID: m.Origin}) {
		return nil
	}
	return q.bridge.enqueue(&Message{
		Event: Published, ClientID: m.Origin, Topic: topic, Payload: m.Payload, QoS: m.QoS, Retain: true, Properties: pk.Properties,
	}, "")
}

// QueueAllRetained implements RetainedQueue.
func (q *queueControl) QueueAllRetained() {
	q.bridge.log.Info("sending the current retained messages, which the target may lack")
	q.bridge.collector.ResendRetained()
}

// Overflowed implements RetainedQueue.
func (q *queueControl) Overflowed() int64 {
	dropped := q.bridge.currentState().Dropped
	return dropped["queue_full"] + dropped["slow_connection"] + dropped["purged"]
}

// IsFull implements RetainedQueue.
func (q *queueControl) IsFull() bool { return q.bridge.collector.MayDrop() }

// Warn implements RetainedQueue.
func (q *queueControl) Warn(problem error) {
	q.bridge.log.Warn("retained messages are not synchronized as configured", "err", problem)
}

// RangeRetained implements RetainedQueue.
func (q *queueControl) RangeRetained(filters []string, f func(topic string, payload []byte) bool) bool {
	for _, filter := range filters {
		for query := (mqtt.RetainedQuery{Filter: filter}); ; {
			page, err := q.bridge.server.Retained(query)
			for _, m := range page.Messages {
				if !f(m.Topic, m.Payload) {
					return false
				}
			}
			if err != nil {
				return false
			}
			if query.After = page.Next; page.Next == "" {
				break
			}
		}
	}
	return true
}

// ReportSync implements RetainedQueue.
func (q *queueControl) ReportSync(state string) { q.syncState.Store(&state) }
