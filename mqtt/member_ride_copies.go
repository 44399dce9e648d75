package mqtt

import "slices"

// riderCopies holds the messages of riders, one behind the other in blocks that are used again. That takes
// no allocation, and the processor can fetch ahead what another core has read last. See bench/members.
// It is guarded by the lock of the member's session, and no message in it may be used without that.
type riderCopies struct {
	blocks []*riderBlock // the oldest first
}

type riderBlock struct {
	last     uint64 // the place of its newest message
	n, used  int    // of messages and of bytes
	messages [128]Message
	bytes    [32 << 10]byte
}

// maximumRiderCopy bounds the bytes of one: an outbound queue refers to that much only until it is flushed.
const maximumRiderCopy = min(4<<10, minimumShared-1)

// add copies a publication for the rider at a place. The messages before the place oldest are overwritten.
func (x *riderCopies) add(pub *publication, place, oldest uint64) *Message {
	size := len(pub.payload) + len(pub.properties)
	b := x.blockFor(size, oldest)
	m := &b.messages[b.n]
	pub.fill(m, append(append(b.bytes[b.used:b.used:b.used+size], pub.payload...), pub.properties...))
	b.last, b.n, b.used = place, b.n+1, b.used+size
	return m
}

// blockFor returns the newest block, which has room for a message of a size.
func (x *riderCopies) blockFor(size int, oldest uint64) *riderBlock {
	var b *riderBlock
	if n := len(x.blocks); n > 0 {
		if b = x.blocks[n-1]; b.n < len(b.messages) && b.used+size <= len(b.bytes) {
			return b
		}
		b = x.blocks[0]
	}
	if b != nil && b.last < oldest {
		b.n, b.used, x.blocks = 0, 0, slices.Delete(x.blocks, 0, 1)
	} else {
		b = new(riderBlock)
	}
	x.blocks = append(x.blocks, b)
	return b
}

// trim gives up the blocks that have only messages before a place.
func (x *riderCopies) trim(oldest uint64) {
	x.blocks = slices.DeleteFunc(x.blocks, func(b *riderBlock) bool { return b.last < oldest })
}

// ownCopy returns a message of a block in memory of its own.
func ownCopy(m *Message) *Message {
	n := len(m.Payload)
	own, b := newMessage(n + len(m.properties))
	b = append(append(b, m.Payload...), m.properties...)
	*own = *m
	own.Payload, own.properties = b[:n:n], b[n:]
	return own
}
