package storage

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// format is the first byte of every record. A record whose checksum is good and
// whose format is higher was written by a newer release.
const format = 1

var (
	errShort    = errors.New("record is truncated")
	errTrailing = errors.New("record has trailing data")
	errKeyShape = errors.New("key has an invalid length")
)

// newerFormatError means that a newer release wrote a record.
type newerFormatError byte

func (e newerFormatError) Error() string {
	return fmt.Sprintf("record has format %d, but this release reads format %d", byte(e), format)
}

// openRecord verifies the checksum and the format of a record, and returns a decoder for its contents. The
// decoder's slices are views into value.
func openRecord(value []byte) (decoder, error) {
	record, err := kv.Unseal(value)
	switch {
	case err != nil:
		return decoder{}, err
	case len(record) == 0:
		return decoder{}, errShort
	case record[0] > format:
		return decoder{}, newerFormatError(record[0])
	case record[0] < format:
		return decoder{}, fmt.Errorf("record has unknown format %d", record[0])
	}
	return decoder{rest: record[1:]}, nil
}

// decoder reads a record from front to back. After the first error it returns
// zeros, and end reports the error.
type decoder struct {
	rest []byte
	err  error
	// validateOnly skips copying the topics, properties and payloads of messages.
	validateOnly bool
}

func (d *decoder) fail() { d.rest, d.err = nil, errShort }

func (d *decoder) byte() byte {
	if len(d.rest) == 0 {
		d.fail()
		return 0
	}
	b := d.rest[0]
	d.rest = d.rest[1:]
	return b
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *decoder) varint() int64 {
	v, n := binary.Varint(d.rest)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// bytes returns a view of a length-prefixed field.
func (d *decoder) bytes() []byte {
	size := d.uvarint()
	if size > uint64(len(d.rest)) {
		d.fail()
		return nil
	}
	b := d.rest[:size:size]
	d.rest = d.rest[size:]
	return b
}

func (d *decoder) text() string { return string(d.bytes()) }

// remaining returns a view of all that is left.
func (d *decoder) remaining() []byte {
	b := d.rest
	d.rest = nil
	return b
}

// end returns the first error; leftover bytes count as one.
func (d *decoder) end() error {
	if d.err == nil && len(d.rest) > 0 {
		return errTrailing
	}
	return d.err
}

func appendField[T string | []byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}
