package linkproto

import "slices"

// Metadata is the information that a member attaches to a forwarded PUBLISH. It is encoded as Subscription
// Identifiers, which publishers cannot forge and which queues and the store already preserve:
//
//	flags, a value, an optional timestamp, any number of shared subscription IDs
//
// The value and each shared subscription ID have 48 bits, in two identifiers. The value is the message's
// VersionID, if it has one. Most messages have no metadata, and go to all non-shared subscriptions.
type Metadata []uint32

// The metadata flags.
const (
	// present keeps the first identifier greater than 0.
	present = 1 << iota
	// Retain means that the message is to be retained.
	Retain
	// RetainedCopy means that the message is to be retained but not delivered. Its QoS is in the flags.
	RetainedCopy
	// OnlyGroup means that the message goes only to the listed shared subscription. The value identifies the
	// publisher.
	OnlyGroup
	// ExceptGroups means that the sender did not know the receiver's filters. The message also goes to the
	// shared subscriptions that are not listed.
	ExceptGroups
	// DegradedCopy marks a copy that goes to the receivers that do not need the store. Its QoS is in the
	// flags, and the metadata ends with its sequence number.
	DegradedCopy
	// OriginalSent means that the original of a degraded copy may have been sent already.
	OriginalSent
	// Remainder means that a degraded copy of the message was received, so it goes only to the remaining
	// receivers.
	Remainder
	// timed means that the sender recorded the message in a history. The two numbers after the value are its
	// timestamp.
	timed
	qosShift = iota
)

const (
	halfBits   = 24
	halfMask   = 1<<halfBits - 1
	numberBits = 2 * halfBits
)

// QoSFlags returns the flags that carry the original QoS of a retained copy or a degraded copy.
func QoSFlags(qos byte) uint32 { return uint32(qos) << qosShift }

// NewMetadata returns metadata with the given flags and value.
func NewMetadata(flags uint32, value uint64) Metadata {
	return append(make(Metadata, 0, 5), flags|present).With(value)
}

// With appends the low 48 bits of a number.
func (m Metadata) With(number uint64) Metadata {
	return append(m, uint32(number>>halfBits&halfMask)+1, uint32(number&halfMask)+1)
}

// WithFlags returns a copy with additional flags.
func (m Metadata) WithFlags(flags uint32) Metadata {
	if len(m) == 0 {
		return NewMetadata(flags, 0)
	}
	m = slices.Clone(m)
	m[0] |= flags
	return m
}

// WithTimestamp returns a copy with the message's history timestamp, or m itself if that is 0. It must be
// called before shared subscriptions are added.
func (m Metadata) WithTimestamp(at int64) Metadata {
	if at == 0 {
		return m
	}
	return m.WithFlags(timed).With(uint64(at) >> numberBits).With(uint64(at))
}

// IsValid reports whether received metadata has a length that the other methods can rely on.
func (m Metadata) IsValid() bool {
	return len(m) == 0 || len(m)%2 == 1 && (len(m) >= 5 || len(m) == 3 && !m.Has(DegradedCopy))
}

// IsPlain reports whether the metadata is empty or holds only the message's ID.
func (m Metadata) IsPlain() bool { return len(m) == 0 || m[0] == present }

// Has reports whether any of the given flags is set.
func (m Metadata) Has(flags uint32) bool { return len(m) > 0 && m[0]&flags != 0 }

// QoS returns the original QoS of a retained copy or a degraded copy.
func (m Metadata) QoS() byte { return min(2, byte(m[0]>>qosShift&3)) }

// Value returns the value of metadata that is not empty.
func (m Metadata) Value() uint64 { return m.numberAt(1) }

// Timestamp returns the history timestamp, if there is one.
func (m Metadata) Timestamp() (at int64, ok bool) {
	if !m.Has(timed) || len(m) < 7 {
		return 0, false
	}
	return int64(m.numberAt(3)<<numberBits|m.numberAt(5)) & (1<<62 - 1), true
}

// QueuedID returns the ID of a QoS 1 or 2 message from the given member, or 0 if it has none.
func (m Metadata) QueuedID(member string) VersionID {
	switch {
	case len(m) == 0 || m.Has(OnlyGroup):
		return 0
	case m.Has(Retain):
		return QueuedID(member, VersionID(m.Value()))
	}
	return VersionID(m.Value())
}

// ListsGroup reports whether the metadata lists the ID of a shared subscription.
func (m Metadata) ListsGroup(id uint64) bool {
	for i := 3; i < len(m); i += 2 {
		if m.numberAt(i) == id {
			return true
		}
	}
	return false
}

// CutSequence splits the sequence number off the end of a degraded copy's metadata.
func (m Metadata) CutSequence() (rest Metadata, seq uint64) {
	return m[:len(m)-2], m.numberAt(len(m) - 2)
}

func (m Metadata) numberAt(i int) uint64 {
	return uint64((m[i]-1)&halfMask)<<halfBits | uint64((m[i+1]-1)&halfMask)
}
