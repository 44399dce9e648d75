package bridge

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// BrokerTarget is a Target that is another MQTT broker.
type BrokerTarget interface {
	Filters() []string
	// KeepsMarks reports whether messages keep their marks in both directions.
	KeepsMarks() bool
	// EndLoop switches to a connection that preserves marks, if the remote broker supports that.
	EndLoop()
}

// RedeliveryLink is a Link that passes the DUP flag on, so that a purge does not take the message for a new one.
type RedeliveryLink interface {
	PublishRedelivered(pk *packets.Publish, done func(error))
}

// TransferReporter is an OfflineState that keeps a slow target from counting as stalled.
type TransferReporter interface {
	// ReportTransfer reports that bytes of a large message have moved.
	ReportTransfer()
}

// BacklogKeeper is a Link whose queue may have messages that an outage must not discard.
type BacklogKeeper interface {
	// KeepsBacklog reports whether that applies to a message that the broker received at the given time.
	KeepsBacklog(received time.Time) bool
}

// NewStoreReporter is a Link that knows how the broker's store began.
type NewStoreReporter interface {
	// HasNewStore reports whether the durable store began empty, and so has no subscriptions of an earlier broker.
	HasNewStore() bool
	// ReportNoSubscriber reports an inbound message that is lost because no client has subscribed again.
	ReportNoSubscriber()
}

// RetainedQueue is an OfflineState that lets its target synchronize retained messages.
type RetainedQueue interface {
	// ObserveRetained may be called only from OfflineFilter. Connections then no longer begin with all retained
	// messages. Unless f is nil, it is called for each retained message that is about to be queued, and must not block.
	ObserveRetained(f func(topic string, payload []byte, at time.Time))
	// Barrier returns a function that reports whether the messages that are queued now have left the queue.
	Barrier() (passed func() bool)
	// Flush waits until the broker is serving, and has processed what the target has published.
	Flush(ctx context.Context)
	// QueueRetained queues a topic's retained message, unless the bridge published it.
	QueueRetained(topic string) error
	// QueueAllRetained does that for all topics of the bridge's filters.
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
	// ReportSync sets Status.RetainedSync.
	ReportSync(state string)
	// HasSubscriber reports whether a topic has a subscriber other than the bridge.
	HasSubscriber(topic string) bool
	// CountUndelivered counts an inbound message as dropped: as expired for ErrExpired, and otherwise as refused.
	CountUndelivered(topic string, why error)
}

// Previewer is a Target that can show what it would send.
type Previewer interface {
	// Preview converts a message as sending it would, and has no side effects. An error means that the message would be
	// dead-lettered.
	Preview(m *Message) ([]PreviewPart, error)
}

// PreviewPart is one part of what a target would send, such as the URL or the body of a request.
type PreviewPart struct{ Name, Value string }
