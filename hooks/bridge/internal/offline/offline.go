// Package offline declares how a bridge works with a target that wants no messages while it is disconnected.
package offline

// Filter reports whether a message is discarded instead of queued. It must not block.
type Filter = func(topic string, qos byte) bool

// Target is an optional interface of a bridge's target.
type Target interface {
	// OfflineFilter returns nil if all messages are queued.
	OfflineFilter() Filter
}

// Link is an optional interface of the link that a target is opened with.
type Link interface {
	// ResendRetained queues the current retained messages.
	ResendRetained()
}
