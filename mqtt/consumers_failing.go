package mqtt

import (
	"errors"
	"slices"

	"github.com/linnetmq/linnet/mqtt/internal/dispatch"
)

// FailingMessage describes a message that workers have repeatedly left unacknowledged, because of an outage or because
// they cannot process it.
type FailingMessage struct {
	// ID identifies it for SkipFailing, while the server runs.
	ID uint64
	// Topic is its full topic, and ClientID identifies its publisher.
	Topic, ClientID string
	// Attempts is how many workers have disconnected or timed out with it.
	Attempts int
	// Payload is the first KiB of its payload, and PayloadBytes the whole size.
	Payload      string
	PayloadBytes int
}

const failingPayloadBytes = 1 << 10

// failingSummary is the scheduler's summary, with the message that it describes.
type failingSummary struct {
	*dispatch.Failing
	message FailingMessage
}

// takeSkips returns the IDs that SkipFailing has accepted since the last call.
func (q *groupQueue) takeSkips() []uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	skips := q.skips
	q.skips = nil
	return skips
}

// publishFailing makes the scheduler's summary of the failing messages available outside the pass.
func (q *groupQueue) publishFailing() {
	summary, published := q.scheduler.Failing(), q.failing.Load()
	switch {
	case summary == nil && published != nil:
		q.failing.Store(nil)
	case summary != nil && (published == nil || published.Failing != summary):
		m := FailingMessage{ID: summary.ID, Topic: summary.Topic, ClientID: summary.Publisher, Attempts: summary.Attempts}
		if held, ok := summary.Body.(*heldMessage); ok && held.msg != nil {
			payload := held.msg.Payload
			m.Payload, m.PayloadBytes = string(payload[:min(len(payload), failingPayloadBytes)]), len(payload)
		}
		q.failing.Store(&failingSummary{summary, m})
	}
}

// ErrNotFailing is returned by SkipFailing for an ID that no failing message has.
var ErrNotFailing = errors.New("no failing message has this ID; it may have been acknowledged or dead-lettered meanwhile")

// SkipFailing dead-letters the message of ConsumerGroupInfo.MostFailed without further evidence, so that its key can
// continue. If a worker has the message, that happens when it comes back.
func (g *ConsumerGroup) SkipFailing(id uint64) error {
	q := g.queue.Load()
	if q == nil {
		return ErrNotFailing
	}
	if summary := q.failing.Load(); summary == nil || !slices.Contains(summary.IDs, id) {
		return ErrNotFailing
	}
	q.mu.Lock()
	q.skips = append(q.skips, id)
	q.mu.Unlock()
	q.findWorkers()
	return nil
}
