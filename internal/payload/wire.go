package payload

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
)

// field is one field of a Protobuf message as it is on the wire.
type field struct {
	id     int
	number uint64 // value of a varint, or the bits of a fixed-size field
	bytes  []byte // a view of a length-delimited field; otherwise nil
}

// eachField calls f for each field of a message, and stops at the first error.
func eachField(b []byte, f func(field) error) error {
	for len(b) > 0 {
		id, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		next := field{id: int(id)}
		switch kind {
		case protowire.VarintType:
			next.number, n = protowire.ConsumeVarint(b)
		case protowire.Fixed64Type:
			next.number, n = protowire.ConsumeFixed64(b)
		case protowire.Fixed32Type:
			var bits uint32
			bits, n = protowire.ConsumeFixed32(b)
			next.number = uint64(bits)
		case protowire.BytesType:
			next.bytes, n = protowire.ConsumeBytes(b)
		default:
			return errGroup
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		if err := f(next); err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

var errGroup = errors.New("a field has an unknown wire type")
