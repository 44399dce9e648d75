package mqtt

import "slices"

// note is what a member says about a message besides its PUBLISH. It travels as Subscription
// Identifiers, which no publisher can forge and which queues and the store keep anyway:
//
//	flags, a value, perhaps a time, any number of shared subscriptions
//
// The value and each shared subscription have 48 bits, in two identifiers. The value is the message's stamp,
// if it has one. Most messages have no note, and go to the subscriptions that are not shared.
type note []uint32

// The flags of a note.
const (
	// noteBegins makes the first identifier greater than 0.
	noteBegins = 1 << iota
	// noteRetain: the message is to be retained.
	noteRetain
	// noteCopy: it is to be retained and goes to nobody. Its QoS is in the flags.
	noteCopy
	// noteOnly: it goes to the shared subscription in the note, and to nobody else. The value stands for
	// the publisher.
	noteOnly
	// noteExcept: the sender did not know the receiver's filters. It also goes to the shared
	// subscriptions that are not in the note.
	noteExcept
	// notePreview: it goes to the receivers that need no store. Its QoS is in the flags, and the note ends
	// with its place.
	notePreview
	// noteSent: the message of that preview may have been sent.
	noteSent
	// noteRest: a preview of it has come, so it goes to the other receivers.
	noteRest
	// noteTimed: a history of the sender keeps it, and two numbers after the value are its time.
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

// isPlain reports whether the note is empty or has only the message's ID.
func (n note) isPlain() bool { return len(n) == 0 || n[0] == noteBegins }

// qos is that of a copy or a preview.
func (n note) qos() byte { return min(2, byte(n[0]>>noteQoSShift&3)) }

func (n note) has(flag uint32) bool { return len(n) > 0 && n[0]&flag != 0 }

// flagged returns a copy with more flags.
func (n note) flagged(flags uint32) note {
	if len(n) == 0 {
		return newNote(flags, 0)
	}
	n = slices.Clone(n)
	n[0] |= flags
	return n
}

func (n note) value() uint64 { return n.numberAt(1) }

// queuedStamp is that of a message of QoS 1 or 2 from a member, 0 if the note has none.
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

// isFor reports whether a message with this note goes to a receiver.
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

// commonHash is a hash that is the same at all members: FNV-1a, whose bits are mixed at the end.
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
