package linkproto

import (
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// VersionID is a 48-bit number with two uses. For a retained message it is a last-writer-wins version: the
// time since 1970 in VersionUnits, raised if necessary above the version that it replaces. 0 marks a message
// that was retained before the server had members. For a queued message it is the ID that is used for
// deduplication.
type VersionID uint64

// VersionUnit is the resolution of the time in a version.
const VersionUnit = 16 * time.Microsecond

// VersionAt returns the version for a wall clock time in microseconds since 1970.
func VersionAt(microseconds int64) VersionID {
	return VersionID(max(0, microseconds) / int64(VersionUnit/time.Microsecond))
}

// RandomID returns a message ID other than 0.
func RandomID() VersionID { return VersionID(rand.Uint64N(1<<numberBits-1) + 1) }

// QueuedID derives the ID of a message from the version with which a member retained it, or returns 0 if it
// was not retained. The member's name is mixed in because two members may assign the same version to
// different messages.
func QueuedID(member string, retained VersionID) VersionID {
	if retained == 0 {
		return 0
	}
	return retained ^ VersionID(Hash(member)>>(64-numberBits))
}

// PrependTo returns the properties to store for a message that has this VersionID. The VersionID precedes the
// message's own properties as two Subscription Identifiers. That is unambiguous because a published message
// never has any.
func (v VersionID) PrependTo(properties []byte) []byte {
	b := make([]byte, 0, 10+len(properties))
	for _, half := range Metadata(nil).With(uint64(v)) {
		b = binary.AppendUvarint(append(b, byte(packets.PropSubscriptionID)), uint64(half))
	}
	return append(b, properties...)
}

// CutVersionID reverses PrependTo. Properties without a VersionID are returned unchanged, with 0.
func CutVersionID(stored []byte) (v VersionID, properties []byte) {
	var halves [2]uint32
	rest := stored
	for i := range halves {
		if len(rest) == 0 || rest[0] != byte(packets.PropSubscriptionID) {
			return 0, stored
		}
		half, n := binary.Uvarint(rest[1:]) // same encoding as an MQTT Variable Byte Integer
		if n <= 0 {
			return 0, stored
		}
		halves[i], rest = uint32(half), rest[1+n:]
	}
	return VersionID(Metadata(halves[:]).numberAt(0)), rest
}

// Hash returns a hash that is the same at all members: FNV-1a, followed by Mix.
func Hash(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return Mix(h)
}

// Mix is the finalizer of SplitMix64.
func Mix(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
