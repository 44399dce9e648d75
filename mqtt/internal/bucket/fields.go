package bucket

import "encoding/binary"

// AppendField appends a length-prefixed byte string.
func AppendField[T string | []byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// AppendNumbers appends unsigned varints.
func AppendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

// AppendOrdered appends a non-negative number in big-endian form, so that keys sort numerically.
func AppendOrdered(dst []byte, n int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(n)) }

// OrderedSize is the number of bytes that AppendOrdered appends.
const OrderedSize = 8

// Ordered decodes the number that AppendOrdered wrote at the start of key.
func Ordered(key string) int64 { return int64(binary.BigEndian.Uint64([]byte(key[:OrderedSize]))) }

// Reader decodes a record's value. The slices it returns alias the input. After truncated input it sets
// short and returns zero values.
type Reader struct {
	Rest  []byte
	Short bool
}

// Number reads an unsigned varint.
func (r *Reader) Number() int64 {
	n, size := binary.Uvarint(r.Rest)
	if size <= 0 {
		r.Rest, r.Short = nil, true
		return 0
	}
	r.Rest = r.Rest[size:]
	return int64(n)
}

// Field reads a length-prefixed byte string.
func (r *Reader) Field() []byte {
	n := r.Number()
	if n < 0 || n > int64(len(r.Rest)) {
		r.Rest, r.Short = nil, true
		return nil
	}
	field := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return field
}
