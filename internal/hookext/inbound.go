package hookext

// InboundQueue is the part of a RetainedQueue that concerns the delivery of inbound messages.
type InboundQueue interface {
	// HasSubscriber reports whether a topic has a subscriber other than the bridge.
	HasSubscriber(topic string) bool
	// CountUndelivered counts an inbound message as dropped: as expired for bridge.ErrExpired, and otherwise as refused.
	CountUndelivered(topic string, why error)
}

// NewStoreReporter is a bridge.Link that knows how the broker's store began.
type NewStoreReporter interface {
	// HasNewStore reports whether the durable store began empty, and so has no subscriptions of an earlier broker.
	HasNewStore() bool
	// ReportNoSubscriber reports an inbound message that is lost because no client has subscribed again.
	ReportNoSubscriber()
}
