package mqtt

import "slices"

// metadata is the information that a member attaches to a forwarded PUBLISH. It is encoded as Subscription
// Identifiers, which publishers cannot forge and which queues and the store already preserve:
//
//	flags, a value, an optional time, any number of shared subscription IDs
//
// The value and each shared subscription ID have 48 bits, in two identifiers. The value is the message's
// versionID, if it has one. Most messages have no metadata, and go to all non-shared subscriptions.
type metadata []uint32

// The metadata flags.
const (
	// metaPresent keeps the first identifier greater than 0.
	metaPresent = 1 << iota
	// metaRetain means that the message is to be retained.
	metaRetain
	// metaCopy means that the message is to be retained but not delivered. Its QoS is in the flags.
	metaCopy
	// metaOnly means that the message goes only to the listed shared subscription. The value identifies the
	// publisher.
	metaOnly
	// metaExcept means that the sender did not know the receiver's filters. The message also goes to the
	// shared subscriptions that are not listed.
	metaExcept
	// metaDegraded marks a degraded copy, which goes to the receivers that do not need the store. Its QoS is
	// in the flags, and the metadata ends with its sequence number.
	metaDegraded
	// metaSent means that the original of a degraded copy may have been sent already.
	metaSent
	// metaRest means that a degraded copy of the message was received, so it goes only to the remaining
	// receivers.
	metaRest
	// metaTimed means that the sender recorded the message in a history. The two numbers after the value are
	// its timestamp.
	metaTimed

	metaQoSShift = iota
)

const (
	halfBits = 24
	halfMask = 1<<halfBits - 1
)

func newMetadata(flags uint32, value uint64) metadata {
	return append(make(metadata, 0, 5), flags|metaPresent).with(value)
}

// with appends the low 48 bits of a number.
func (n metadata) with(number uint64) metadata {
	return append(n, uint32(number>>halfBits&halfMask)+1, uint32(number&halfMask)+1)
}

func (n metadata) isValid() bool {
	return len(n) == 0 || len(n)%2 == 1 && (len(n) >= 5 || len(n) == 3 && !n.has(metaDegraded))
}

// isPlain reports whether the metadata is empty or holds only the message's ID.
func (n metadata) isPlain() bool { return len(n) == 0 || n[0] == metaPresent }

// qos returns the original QoS of a retained copy or a degraded copy.
func (n metadata) qos() byte { return min(2, byte(n[0]>>metaQoSShift&3)) }

func (n metadata) has(flag uint32) bool { return len(n) > 0 && n[0]&flag != 0 }

// withFlags returns a copy with additional flags.
func (n metadata) withFlags(flags uint32) metadata {
	if len(n) == 0 {
		return newMetadata(flags, 0)
	}
	n = slices.Clone(n)
	n[0] |= flags
	return n
}

func (n metadata) value() uint64 { return n.numberAt(1) }

// queuedID returns the ID of a QoS 1 or 2 message from the given member, or 0 if it has none.
func (n metadata) queuedID(member string) versionID {
	switch {
	case len(n) == 0 || n.has(metaOnly):
		return 0
	case n.has(metaRetain):
		return queuedID(member, versionID(n.value()))
	}
	return versionID(n.value())
}

func (n metadata) numberAt(i int) uint64 {
	return uint64((n[i]-1)&halfMask)<<halfBits | uint64((n[i+1]-1)&halfMask)
}

// isFor reports whether a message with this metadata goes to a receiver.
func (n metadata) isFor(rc *receiver) bool {
	switch {
	case n.has(metaDegraded|metaRest) && n.has(metaDegraded) == rc.needsStore():
		return false
	case rc.group == nil:
		return !n.has(metaOnly)
	case n.has(metaOnly):
		return n.listsGroup(rc.group)
	}
	return n.has(metaExcept) && !n.listsGroup(rc.group) && rc.group.hasLocalSubscriber()
}

func (n metadata) listsGroup(g *shareGroup) bool {
	for i := 3; i < len(n); i += 2 {
		if n.numberAt(i) == g.id {
			return true
		}
	}
	return false
}

// stableHash returns a hash that is the same at all members: FNV-1a, followed by mixBits.
func stableHash(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return mixBits(h)
}

// mixBits is the finalizer of SplitMix64.
func mixBits(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
