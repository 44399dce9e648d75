package hookext

import "time"

// BacklogKeeper is a bridge.Link whose queue may have messages that an outage must not discard.
type BacklogKeeper interface {
	// KeepsBacklog reports whether that applies to a message that the broker received at the given time.
	KeepsBacklog(received time.Time) bool
}
