package hangup

import "errors"

// ErrInterrupted reports that a relayed connection was closed by the relay, and not by the client.
// It is exported as mqtt.ErrInterrupted, and declared here for packages that cannot import mqtt.
var ErrInterrupted = errors.New("the relay to the client was interrupted")
