package mqtt

import (
	"errors"
	"slices"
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
	if summary := q.scheduler.Failing(); summary != q.failing.Load() {
		q.failing.Store(summary)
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
