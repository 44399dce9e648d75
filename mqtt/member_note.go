package mqtt

import "slices"

// metadata is the information that a member attaches to a forwarded PUBLISH. It is encoded as Subscription
// Identifiers, which publishers cannot forge and which queues and the store already preserve:
//
//	flags, a value, an optional time, any number of shared subscription IDs
//
// The value and each shared subscription ID have 48 bits, in two identifiers. The value is the message's
// versionID, if it has one. Most messages have no metadata, and go to all non-shared subscriptions.
type note []uint32

// The metadata flags.
const (
	// metaPresent keeps the first identifier greater than 0.
	noteBegins = 1 << iota
	// metaRetain means that the message is to be retained.
	noteRetain
	// metaCopy means that the message is to be retained but not delivered. Its QoS is in the flags.
	noteCopy
	// metaOnly means that the message goes only to the listed shared subscription. The value identifies the
	// publisher.
	noteOnly
	// metaExcept means that the sender did not know the receiver's filters. The message also goes to the
	// shared subscriptions that are not listed.
	noteExcept
	// metaDegraded marks a degraded copy, which goes to the receivers that do not need the store. Its QoS is
	// in the flags, and the metadata ends with its sequence number.
	notePreview
	// metaSent means that the original of a degraded copy may have been sent already.
	noteSent
	// metaRest means that a degraded copy of the message was received, so it goes only to the remaining
	// receivers.
	noteRest
	// metaTimed means that the sender recorded the message in a history. The two numbers after the value are
	// its timestamp.
	noteTimed

	noteQoSShift = iota
)

const (
	halfBits = 24
	halfMask = 1<<halfBits - 1
)

func newNote(flags uint32, value uint64) note {
	return append(make(note, 0, 5), flags|noteBegins).with(value)
}

// with appends the low 48 bits of a number.
func (n note) with(number uint64) note {
	return append(n, uint32(number>>halfBits&halfMask)+1, uint32(number&halfMask)+1)
}

func (n note) isValid() bool {
	return len(n) == 0 || len(n)%2 == 1 && (len(n) >= 5 || len(n) == 3 && !n.has(notePreview))
}

// isPlain reports whether the metadata is empty or holds only the message's ID.
func (n note) isPlain() bool { return len(n) == 0 || n[0] == noteBegins }

// qos returns the original QoS of a retained copy or a degraded copy.
func (n note) qos() byte { return min(2, byte(n[0]>>noteQoSShift&3)) }

func (n note) has(flag uint32) bool { return len(n) > 0 && n[0]&flag != 0 }

// withFlags returns a copy with additional flags.
func (n note) flagged(flags uint32) note {
	if len(n) == 0 {
		return newNote(flags, 0)
	}
	n = slices.Clone(n)
	n[0] |= flags
	return n
}

func (n note) value() uint64 { return n.numberAt(1) }

// queuedID returns the ID of a QoS 1 or 2 message from the given member, or 0 if it has none.
func (n note) queuedStamp(member string) stamp {
	switch {
	case len(n) == 0 || n.has(noteOnly):
		return 0
	case n.has(noteRetain):
		return queuedStamp(member, stamp(n.value()))
	}
	return stamp(n.value())
}

func (n note) numberAt(i int) uint64 {
	return uint64((n[i]-1)&halfMask)<<halfBits | uint64((n[i+1]-1)&halfMask)
}

// isFor reports whether a message with this metadata goes to a receiver.
func (n note) isFor(rc *receiver) bool {
	switch {
	case n.has(notePreview|noteRest) && n.has(notePreview) == rc.needsStore():
		return false
	case rc.group == nil:
		return !n.has(noteOnly)
	case n.has(noteOnly):
		return n.names(rc.group)
	}
	return n.has(noteExcept) && !n.names(rc.group) && rc.group.isHere()
}

func (n note) names(g *shareGroup) bool {
	for i := 3; i < len(n); i += 2 {
		if n.numberAt(i) == g.id {
			return true
		}
	}
	return false
}

// stableHash returns a hash that is the same at all members: FNV-1a, followed by mixBits.
func commonHash(s string) uint64 {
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
