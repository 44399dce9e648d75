package resume

import (
	"encoding/binary"

	"github.com/linnetmq/linnet/packets"
)

// splitter finds the packets in one direction of a connection, however its bytes are divided.
type splitter struct {
	partial []byte // the start of a packet that has not been reported yet
	skip    int    // how much is missing of the last packet that was reported
}

// packet is a control packet, or its start.
type packet struct {
	bytes  []byte // valid during the call that gets it
	header int    // the size of the fixed header
	size   int    // of the whole packet
}

func (p packet) kind() packets.Type { return packets.Type(p.bytes[0] >> 4) }
func (p packet) qos() byte          { return p.bytes[0] >> 1 & 3 }
func (p packet) body() []byte       { return p.bytes[p.header:] }

// uint16At returns the number at an offset, or 0 if b is too short.
func uint16At(b []byte, offset int) uint16 {
	if len(b) < offset+2 {
		return 0
	}
	return binary.BigEndian.Uint16(b[offset:])
}

// topicEnd returns the offset in the body of a PUBLISH at which its Topic Name ends.
func (p packet) topicEnd() int { return 2 + int(uint16At(p.body(), 0)) }

// split calls report for each packet, as soon as it has as many of its bytes as wanted returns for them. It returns
// false if the input is malformed, or if report does.
func (s *splitter) split(b []byte, wanted func(packet) int, report func(packet) bool) bool {
	for {
		n := min(s.skip, len(b))
		if b, s.skip = b[n:], s.skip-n; len(b) == 0 {
			return true
		}
		start := b
		if s.partial != nil {
			_, need, _ := measure(s.partial, wanted)
			n = min(need-len(s.partial), len(b))
			s.partial, b = append(s.partial, b[:n]...), b[n:]
			start = s.partial
		}
		p, need, ok := measure(start, wanted)
		switch {
		case !ok:
			return false
		case len(start) < need && s.partial == nil:
			s.partial = append([]byte(nil), b...)
			return true
		case len(start) < need:
			continue
		case s.partial == nil:
			b = b[need:]
		}
		p.bytes, s.partial, s.skip = start[:need], nil, p.size-need
		if !report(p) {
			return false
		}
	}
}

// measure returns how many bytes are needed of the packet at the start of b. That may grow as b does.
func measure(b []byte, wanted func(packet) int) (p packet, need int, ok bool) {
	_, header, size, err := packets.ScanHeader(b)
	if header == 0 || err != nil {
		return p, len(b) + 1, err == nil
	}
	p = packet{b, header, header + size}
	return p, min(wanted(p), p.size), true
}
