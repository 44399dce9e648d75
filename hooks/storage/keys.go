package storage

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// The first byte of a key gives the kind of its record. Numbers in keys are
// eight bytes, big-endian, so that keys sort as the numbers do.
const (
	prefixBody         = 'm' // body number
	prefixReceivers    = 'w' // body number; lists the references to that body
	prefixReference    = 'q' // session, sequence number
	prefixSession      = 's' // session
	prefixSubscription = 'u' // session, filter
	prefixReceived     = 'i' // session, packet identifier in two bytes
	prefixRetained     = 'r' // topic
	prefixDeleted      = 'd' // session whose records are still to be purged
	prefixVersion      = 'v'
	prefixTotals       = 't'
	prefixSessions     = 'n' // first unused session number
	prefixNote         = 'N' // notebook, key
)

// QueuePrefixes returns the first bytes of the keys that hold queued messages, for engines that report
// kv.Stats.QueueBytes.
func QueuePrefixes() []byte { return []byte{prefixBody, prefixReference, prefixReceivers} }

// ignorable reports whether a release that does not know a key's kind may run without its record. The
// prefixes of such kinds are capital letters.
func ignorable(key []byte) bool { return key[0] >= 'A' && key[0] <= 'Z' }

var (
	keyVersion  = []byte{prefixVersion}
	keyTotals   = []byte{prefixTotals}
	keySessions = []byte{prefixSessions}
)

// hashedKeyLength is the length at which a string in a key is replaced by its hash. A zero byte, which no
// topic or filter contains, marks the hash.
const hashedKeyLength = 16 << 10

func appendNumberKey(dst []byte, prefix byte, n uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, prefix), n)
}

func appendReferenceKey(dst []byte, session, seq uint64) []byte {
	return binary.BigEndian.AppendUint64(appendNumberKey(dst, prefixReference, session), seq)
}

func appendReceivedKey(dst []byte, session uint64, packetID uint16) []byte {
	return binary.BigEndian.AppendUint16(appendNumberKey(dst, prefixReceived, session), packetID)
}

func appendSubscriptionKey(dst []byte, session uint64, filter string) []byte {
	return appendText(appendNumberKey(dst, prefixSubscription, session), filter)
}

func appendRetainedKey(dst []byte, topic string) []byte {
	return appendText(append(dst, prefixRetained), topic)
}

func appendText(dst []byte, text string) []byte {
	if len(text) < hashedKeyLength {
		return append(dst, text...)
	}
	sum := sha256.Sum256([]byte(text))
	return append(append(dst, 0), sum[:]...)
}

// appendEnd appends the first key after all of a session's keys under a prefix.
func appendEnd(dst []byte, prefix byte, session uint64) []byte {
	start := len(dst)
	dst = appendNumberKey(dst, prefix, session)
	for i := len(dst) - 1; i >= start; i-- {
		dst[i]++
		if dst[i] != 0 {
			return dst[:i+1]
		}
	}
	return dst // not reached: no prefix is 0xff
}

// numberIn returns the number after the prefix of a key, which must have at least nine bytes.
func numberIn(key []byte) uint64 { return binary.BigEndian.Uint64(key[1:]) }

const (
	numberKeySize    = 1 + 8
	receivedKeySize  = numberKeySize + 2
	referenceKeySize = numberKeySize + 8
)

// packetIDIn returns the packet identifier in the key of prefixReceived.
func packetIDIn(key []byte) uint16 { return binary.BigEndian.Uint16(key[numberKeySize:]) }

func prefixRange(prefix byte) (from, to []byte) {
	from = []byte{prefix}
	return from, kv.PrefixEnd(from)
}
