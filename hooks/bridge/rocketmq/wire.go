package rocketmq

import (
	"encoding/binary"
	"errors"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
)

// pack is a Protocol Buffers message under construction. The numbers of fields are those of service.proto and
// definition.proto in apache/rocketmq/v2 of github.com/apache/rocketmq-apis. Empty fields are omitted.
type pack []byte

func (p pack) number(field protowire.Number, v uint64) pack {
	if v == 0 {
		return p
	}
	return protowire.AppendVarint(protowire.AppendTag(p, field, protowire.VarintType), v)
}

func (p pack) text(field protowire.Number, s string) pack {
	if s == "" {
		return p
	}
	return protowire.AppendString(protowire.AppendTag(p, field, protowire.BytesType), s)
}

func (p pack) part(field protowire.Number, inner pack) pack {
	return protowire.AppendBytes(protowire.AppendTag(p, field, protowire.BytesType), inner)
}

// entry adds an entry to a map of strings.
func (p pack) entry(field protowire.Number, key, value string) pack {
	return p.part(field, pack{}.text(1, key).text(2, value))
}

// prefixSize is the size of the gRPC message prefix: a compression flag and the length.
const prefixSize = 5

func frame(message pack) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

// maxResponse is the largest message that is read. Responses have a few hundred bytes, and a topic's route
// has that much for each of its queues.
const maxResponse = 16 << 20

var errNoGRPC = errors.New("the endpoint is not a gRPC server")

// readFrame reads a message, and returns io.EOF if there is none.
func readFrame(r io.Reader) ([]byte, error) {
	var prefix [prefixSize]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(prefix[1:])
	if prefix[0] != 0 || size > maxResponse {
		return nil, errNoGRPC
	}
	message := make([]byte, size)
	if _, err := io.ReadFull(r, message); err != nil {
		return nil, io.ErrUnexpectedEOF
	}
	return message, nil
}

// field is a field of a message: a number, or bytes for any other type.
type field struct {
	name   protowire.Number
	number uint64
	bytes  []byte
}

// fields parses a message.
func fields(message []byte) ([]field, error) {
	var all []field
	for len(message) > 0 {
		name, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		message = message[n:]
		f := field{name: name}
		switch kind {
		case protowire.VarintType:
			f.number, n = protowire.ConsumeVarint(message)
		case protowire.BytesType:
			f.bytes, n = protowire.ConsumeBytes(message)
		default:
			n = protowire.ConsumeFieldValue(name, kind, message)
		}
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		all, message = append(all, f), message[n:]
	}
	return all, nil
}
