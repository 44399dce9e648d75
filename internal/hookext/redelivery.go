package hookext

import "github.com/linnetmq/linnet/packets"

// RedeliveryLink is a bridge.Link that passes the DUP flag on, so that a purge does not take the message for a new one.
type RedeliveryLink interface {
	PublishRedelivered(pk *packets.Publish, done func(error))
}
