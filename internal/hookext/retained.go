package hookext

import (
	"context"
	"time"
)

// RetainedQueue is a bridge.OfflineState that lets its target synchronize retained messages.
type RetainedQueue interface {
	InboundQueue

	// ObserveRetained may be called only from OfflineFilter. Connections then no longer begin with all retained
	// messages. Unless f is nil, it is called for each retained message that is about to be queued, and must not block.
	ObserveRetained(f func(topic string, payload []byte, at time.Time))
	// Barrier returns a function that reports whether the messages that are queued now have left the queue.
	Barrier() (passed func() bool)
	// Flush waits until the broker is serving, and has processed what the target has published.
	Flush(ctx context.Context)
	// QueueRetained queues a topic's retained message, unless the bridge published it.
	QueueRetained(topic string) error
	// QueueAllRetained does that for all topics of the bridge.
	QueueAllRetained()
	// Overflowed returns how many messages the queue has ever dropped for lack of room.
	Overflowed() int64
	// IsFull reports whether the queue has reached a limit at which it drops messages.
	IsFull() bool
	// Forwards reports whether a topic has a retained message that QueueRetained would queue.
	Forwards(topic string) bool
	// RangeRetained calls f for each filter's retained messages until it returns false, and reports whether it saw all.
	RangeRetained(filters []string, f func(topic string, payload []byte) bool) (complete bool)
	// Warn logs why the synchronization is partial.
	Warn(problem error)
	// ReportSync sets bridge.Status.RetainedSync.
	ReportSync(state string)
}
