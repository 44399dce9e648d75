package edge

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"math"

	"github.com/linnetmq/linnet/packets"
)

// A large payload for many subscribers crosses a link once. Both ends keep an identical history of recent blocks of
// payload, and the leader refers to a block that is still there instead of sending it. Blocks are compared by content, so
// this also works for retained and queued messages. They are counted from the end of the packet, because its beginning
// differs between subscribers.

const (
	// blockSize must be well below half of initialWindow, since the credit for an incomplete block is not returned.
	blockSize = 8 << 10
	// minShared is the size of the smallest PUBLISH that is split into blocks.
	minShared = 1 << 10
	// ownFields covers what follows the topic and differs between subscribers, such as the Packet Identifier.
	ownFields = 32
	// maxHistory limits the size of the history.
	maxHistory = 8 << 20
)

// layout is a position in the packets that a stream sends.
type layout struct {
	literal int32 // how many bytes are sent as they are
	shared  int32 // how many after those are sent as blocks
}

// next consumes the next block of b, or the bytes before it. n is 0 if b is too short to continue.
func (l *layout) next(b []byte) (n int, isBlock bool) {
	if l.literal == 0 && l.shared > 0 {
		if n = int(l.shared-1)%blockSize + 1; n > len(b) {
			return 0, false
		}
		l.shared -= int32(n)
		return n, true
	}
	for n < len(b) && (l.literal > 0 || l.shared == 0 && l.begin(b[n:])) {
		step := min(len(b)-n, int(l.literal))
		n, l.literal = n+step, l.literal-int32(step)
	}
	return n, false
}

// begin reads the start of a packet, and returns false if that is incomplete.
func (l *layout) begin(b []byte) bool {
	first, header, size, err := packets.ScanHeader(b)
	switch {
	case err != nil: // the answer to a client that does not speak MQTT
		l.literal = math.MaxInt32
	case header == 0:
		return false
	case packets.Type(first>>4) != packets.TypePublish || size < minShared:
		l.literal = int32(header + size)
	case len(b) < header+2:
		return false
	default:
		own := min(2+int(binary.BigEndian.Uint16(b[header:]))+ownFields, size)
		l.literal, l.shared = int32(header+own), int32(size-own)
	}
	return true
}

// history is a ring of blocks, which grows on demand. The leader chooses their offsets.
type history struct {
	size int
	data []byte
}

// put stores a block, and returns false if it does not fit.
func (h *history) put(offset uint32, block []byte) bool {
	if uint64(offset) > uint64(len(h.data)) || int(offset)+len(block) > h.size {
		return false
	}
	n := copy(h.data[offset:], block)
	h.data = append(h.data, block[n:]...)
	return true
}

// get returns nil if the range does not exist.
func (h *history) get(offset, size uint32) []byte {
	if uint64(offset)+uint64(size) > uint64(len(h.data)) {
		return nil
	}
	return h.data[offset : offset+size]
}

// decode returns the data of kindData, kindBlock or kindRepeat. It is valid until the next call.
func (h *history) decode(f *frame) ([]byte, error) {
	switch {
	case f.kind == kindData:
		return f.body, nil
	case f.kind == kindBlock && len(f.body) > 4 && h.put(f.number(), f.body[4:]):
		return f.body[4:], nil
	case f.kind == kindRepeat && len(f.body) >= 8:
		if b := h.get(f.number(), binary.BigEndian.Uint32(f.body[4:])); b != nil {
			return b, nil
		}
	}
	return nil, fmt.Errorf("%w: a block is outside the history", errProtocol)
}

// indexedHistory is the leader's copy of the history.
type indexedHistory struct {
	history
	seed maphash.Seed
	next int // the offset for the next block
	// These have the offsets by hash, for this pass through the ring and the one before. They are only hints.
	current, previous map[uint64]uint32
}

func newIndexedHistory(size int) *indexedHistory {
	return &indexedHistory{size: size, seed: maphash.MakeSeed(), current: map[uint64]uint32{}, previous: map[uint64]uint32{}}
}

// add returns the offset of a block, and whether it was already there.
func (h *indexedHistory) add(block []byte) (offset uint32, known bool) {
	sum := maphash.Bytes(h.seed, block)
	if offset, known = h.current[sum]; !known {
		offset, known = h.previous[sum]
	}
	if known && bytes.Equal(h.get(offset, uint32(len(block))), block) {
		return offset, true
	}
	if h.next+len(block) > h.size {
		clear(h.previous)
		h.next, h.current, h.previous = 0, h.previous, h.current
	}
	offset = uint32(h.next)
	h.put(offset, block)
	h.current[sum], h.next = offset, h.next+len(block)
	return offset, false
}

func (w *writer) appendBlockLocked(id uint32, block []byte) {
	offset, known := w.history.add(block)
	var numbers [8]byte
	binary.BigEndian.PutUint64(numbers[:], uint64(offset)<<32|uint64(len(block)))
	if known {
		w.appendLocked(id, kindRepeat, numbers[:])
	} else {
		w.appendLocked(id, kindBlock, numbers[:4], block...)
	}
}
