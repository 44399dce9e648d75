package mqtt

import (
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// Up to release 0.8, several brokers could share the load as members. This file reads what only a member has stored;
// docs/dev/store-format.md describes those records.

// memberQueuePrefix begins the ClientID of a session in which a member has queued messages for another one.
const memberQueuePrefix = CollectorPrefix + "member:"

// IsMemberQueue reports whether a ClientID is that of a queue which release 0.8 or earlier has kept for another member.
// Such a session has no subscriptions, never expires, and cannot be resumed. [Server.QueuedMessages] reads its messages,
// and [Server.DeleteSession] discards them.
func IsMemberQueue(clientID string) bool { return strings.HasPrefix(clientID, memberQueuePrefix) }

var errMemberQueue = errors.New("mqtt: the queue of a former member can only be read and deleted")

// memberStamp is a big-endian number that a member has stored with a message, or zero. For a retained message, it is the
// time of publication in memberStampUnits since 1970.
type memberStamp [6]byte

const memberStampUnit = 16 // microseconds

// cutMemberStamp splits stored properties into the stamp and the message's own. The stamp has the form of two Subscription
// Identifiers, which no published message has. Each is one more than a half of the stamp.
func cutMemberStamp(stored []byte) (stamp memberStamp, properties []byte) {
	properties = stored
	for i := 0; i < len(stamp); i += 3 {
		if len(properties) == 0 || properties[0] != byte(packets.PropSubscriptionID) {
			return memberStamp{}, stored
		}
		id, n := binary.Uvarint(properties[1:])
		if n <= 0 {
			return memberStamp{}, stored
		}
		half := id - 1
		copy(stamp[i:], []byte{byte(half >> 16), byte(half >> 8), byte(half)})
		properties = properties[1+n:]
	}
	return stamp, properties
}

// time returns when a retained message was published, or zero without a stamp.
func (stamp memberStamp) time() time.Time {
	if stamp == (memberStamp{}) {
		return time.Time{}
	}
	units := int64(binary.BigEndian.Uint16(stamp[:]))<<32 | int64(binary.BigEndian.Uint32(stamp[2:]))
	return clock.FromMicroseconds(units * memberStampUnit)
}
