package bridge

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/packets"
)

// delivered lists the named parts that had accepted a message before it was dead-lettered, see NamedPart.
// It holds their IDs, separated by spaces.
type delivered string

// resentMark is in the list of every resent dead letter. It is not the ID of any part.
const resentMark = "resent"

// Resent reports whether SendAgain has queued the message. At is still the time of its first arrival.
func (m *Message) Resent() bool { return m.inflight != nil && m.inflight.delivered.has(resentMark) }

// partID returns a short ID without spaces for any name.
func partID(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:8])
}

func (d delivered) has(id string) bool {
	return d != "" && slices.Contains(strings.Fields(string(d)), id)
}

func (d delivered) with(id string) delivered {
	return delivered(strings.TrimSpace(string(d) + " " + id))
}

// deliveredProperty is the User Property that carries the list through the queue. It counts only as the first
// property of a message that the bridge has queued itself, so that no publisher can make a target skip a message.
const deliveredProperty = "linnet-delivered"

func startsWithDelivered(user []packets.UserProperty) bool {
	return len(user) > 0 && user[0].Key == deliveredProperty
}

// attachTo adds the list to a packet for the queue. An empty list is added only to shield a publisher's own property.
func (d delivered) attachTo(pk *packets.Publish) {
	if user := pk.Properties.User; d != "" || startsWithDelivered(user) {
		pk.Properties.User = append([]packets.UserProperty{{Key: deliveredProperty, Value: string(d)}}, user...)
	}
}

// takeDelivered undoes attachTo.
func takeDelivered(pk *packets.Publish) delivered {
	user := pk.Properties.User
	if !startsWithDelivered(user) {
		return ""
	}
	if pk.Properties.User = user[1:]; len(user) == 1 {
		pk.Properties.User = nil
	}
	return delivered(user[0].Value)
}
