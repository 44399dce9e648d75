package storage

import (
	"encoding/binary"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
)

// The flags of a message; the QoS is in the two lowest bits.
const (
	bodyRetain     = 1 << 2
	bodyProperties = 1 << 3
	bodyOrigin     = 1 << 4
	bodyExpires    = 1 << 5
	bodySeq        = 1 << 6
	bodyKnown      = 1<<7 - 1
)

// appendBody appends a message. The payload fills the rest of the record.
func appendBody(dst []byte, b *mqtt.StoredBody) []byte {
	flags := b.QoS & 3
	if b.Retain {
		flags |= bodyRetain
	}
	if len(b.Properties) > 0 {
		flags |= bodyProperties
	}
	if b.Origin != "" {
		flags |= bodyOrigin
	}
	if b.ExpiresAt != 0 {
		flags |= bodyExpires
	}
	if b.Seq != 0 {
		flags |= bodySeq
	}
	dst = appendField(append(dst, flags), b.Topic)
	if flags&bodyProperties != 0 {
		dst = appendField(dst, b.Properties)
	}
	if flags&bodyOrigin != 0 {
		dst = appendField(dst, b.Origin)
	}
	if flags&bodyExpires != 0 {
		dst = binary.AppendVarint(dst, b.ExpiresAt)
	}
	if flags&bodySeq != 0 {
		dst = binary.AppendUvarint(dst, b.Seq)
	}
	return append(dst, b.Payload...)
}

// body reads what appendBody wrote. It shares no memory with the record.
func (d *decoder) body(b *mqtt.StoredBody) error {
	flags := d.byte()
	b.QoS, b.Retain = flags&3, flags&bodyRetain != 0
	topic := d.bytes()
	var properties, origin []byte
	if flags&bodyProperties != 0 {
		properties = d.bytes()
	}
	if flags&bodyOrigin != 0 {
		origin = d.bytes()
	}
	if flags&bodyExpires != 0 {
		b.ExpiresAt = d.varint()
	}
	if flags&bodySeq != 0 {
		b.Seq = d.uvarint()
	}
	if d.err == nil && (flags > bodyKnown || b.QoS > 2) {
		d.err = errFlags
	}
	payload := d.remaining()
	if d.err != nil || d.validateOnly {
		return d.err
	}
	// Two fields share each allocation, since there may be millions of messages.
	var text strings.Builder
	text.Grow(len(topic) + len(origin))
	text.Write(topic)
	text.Write(origin)
	b.Topic, b.Origin = text.String()[:len(topic)], text.String()[len(topic):]
	buf := append(make([]byte, 0, len(properties)+len(payload)), properties...)
	buf = append(buf, payload...)
	if n := len(properties); n > 0 {
		b.Properties = buf[:n:n]
	}
	if n := len(properties); len(buf) > n {
		b.Payload = buf[n:]
	}
	return nil
}

// receiver identifies one queue entry that refers to a shared body.
type receiver struct{ session, seq uint64 }

// appendReceivers appends the receivers of a body. Sessions are delta encoded,
// since those of a fan-out lie close together.
func appendReceivers(dst []byte, to []mqtt.StoredReference) []byte {
	dst = binary.AppendUvarint(append(dst, format), uint64(len(to)))
	last := uint64(0)
	for i := range to {
		dst = binary.AppendVarint(dst, int64(to[i].Session-last))
		dst = binary.AppendUvarint(dst, to[i].Place)
		last = to[i].Session
	}
	return dst
}

// receivers calls f for each receiver in a record until f returns false.
func (d *decoder) receivers(f func(receiver) bool) error {
	n, session := d.uvarint(), uint64(0)
	if n > uint64(len(d.rest))/2 { // each takes at least two bytes
		return errShort
	}
	for range n {
		session += uint64(d.varint())
		r := receiver{session, d.uvarint()}
		if d.err != nil {
			return d.err
		}
		if !f(r) {
			return nil
		}
	}
	return d.end()
}
