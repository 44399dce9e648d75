package socket

import (
	"time"

	"github.com/linnetmq/linnet/packets"
)

// The rules for writing to a slow client, which are the same on every node; see outbound_slow.go in package mqtt.
const (
	// SlowAfter is how long one output may take before replies are sent ahead of messages.
	SlowAfter = 500 * time.Millisecond
	// WriteStep is how much a writer writes before it checks the time. It fills one WebSocket frame.
	WriteStep = 48<<10 - 16
	// SlowStep is about how much is written to a slow client between two checks for replies.
	SlowStep = 8 << 10
)

// Overtakes reports whether a packet may be sent ahead of earlier messages. A PUBREL may not: if it passed a resent
// PUBLISH, the client would accept that message twice.
func Overtakes(t packets.Type) bool {
	return t != packets.TypePublish && t != packets.TypePubrel && t != packets.TypeDisconnect
}
