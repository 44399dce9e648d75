package hookext

// InboundQueue is the part of a RetainedQueue that concerns the delivery of inbound messages.
type InboundQueue interface {
	// HasSubscriber reports whether a topic has a subscriber other than the bridge. With specific, the filter "#" does
	// not count, since that is usually a monitor.
	HasSubscriber(topic string, specific bool) bool
	// CountUndelivered counts an inbound message as dropped: as expired for bridge.ErrExpired, and otherwise as refused.
	CountUndelivered(topic string, why error)
}

// NewStoreReporter is a bridge.Link that knows the age of the broker's store.
type NewStoreReporter interface {
	// HasNewStore reports whether a durable store was just created, so clients may not have subscribed again.
	HasNewStore() bool
	// ReportNoSubscriber reports an inbound message that is lost because no client has subscribed in time.
	ReportNoSubscriber()
}
