package payload

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"strconv"
)

// datatype is the type of a Sparkplug value; 0 is unknown.
type datatype uint32

const (
	typeInt8 datatype = iota + 1
	typeInt16
	typeInt32
	typeInt64
	typeUInt8
	typeUInt16
	typeUInt32
	typeUInt64
	typeFloat
	typeDouble

	typeInt8Array     datatype = 22 // the other numeric array types follow in the same order
	typeDoubleArray   datatype = 31
	typeBooleanArray  datatype = 32
	typeStringArray   datatype = 33
	typeDateTimeArray datatype = 34
)

var datatypeNames = []string{
	"Unknown", "Int8", "Int16", "Int32", "Int64", "UInt8", "UInt16", "UInt32", "UInt64", "Float", "Double", "Boolean", "String",
	"DateTime", "Text", "UUID", "DataSet", "Bytes", "File", "Template", "PropertySet", "PropertySetList", "Int8Array", "Int16Array",
	"Int32Array", "Int64Array", "UInt8Array", "UInt16Array", "UInt32Array", "UInt64Array", "FloatArray", "DoubleArray", "BooleanArray",
	"StringArray", "DateTimeArray",
}

func (t datatype) String() string {
	if t < datatype(len(datatypeNames)) {
		return datatypeNames[t]
	}
	return strconv.FormatUint(uint64(t), 10)
}

// scalar decodes a value field. Every message type with a value has six consecutive fields, starting at
// number first: int, long, float, double, boolean, string. scalar returns nil for any other field.
func (t datatype) scalar(f field, first int) any {
	switch f.id - first {
	case 0:
		return t.integer(uint64(uint32(f.number)))
	case 1:
		return t.integer(f.number)
	case 2:
		return typeFloat.number(f.number)
	case 3:
		return typeDouble.number(f.number)
	case 4:
		return f.number != 0
	case 5:
		return string(f.bytes)
	}
	return nil
}

// signUnknown reports whether the type is unknown and the field, numbered as for scalar, has an integer that
// is negative in one of the signed types. Encoders differ in whether they extend the sign of an Int8 or Int16
// to 32 bits, so 233 may mean -23.
func (t datatype) signUnknown(f field, first int) bool {
	if t != 0 || f.id != first && f.id != first+1 {
		return false
	}
	length := bits.Len64(f.number)
	return length == 64 || f.id == first && (length == 8 || length == 16 || length >= 32)
}

// integer restores the sign: all integers are sent as unsigned ones.
func (t datatype) integer(raw uint64) any {
	switch t {
	case typeInt8:
		return int64(int8(raw))
	case typeInt16:
		return int64(int16(raw))
	case typeInt32:
		return int64(int32(raw))
	case typeInt64:
		return int64(raw)
	default:
		return unsigned(raw)
	}
}

func (t datatype) number(raw uint64) any {
	switch t {
	case typeFloat:
		return single(math.Float32frombits(uint32(raw)))
	case typeDouble:
		return double(math.Float64frombits(raw))
	default:
		return t.integer(raw)
	}
}

// array unpacks bytes that are of an array type (section 6.4.17), and copies any others.
func (t datatype) array(b []byte) (any, error) {
	switch {
	case t >= typeInt8Array && t <= typeDoubleArray:
		return (t - typeInt8Array + typeInt8).numbers(b)
	case t == typeDateTimeArray:
		return typeUInt64.numbers(b)
	case t == typeBooleanArray:
		return booleans(b)
	case t == typeStringArray:
		values := []any{}
		for len(b) > 0 {
			var text []byte
			text, b, _ = bytes.Cut(b, []byte{0})
			values = append(values, string(text))
		}
		return values, nil
	}
	return append([]byte{}, b...), nil
}

var numberSizes = []int{typeInt8: 1, 2, 4, 8, 1, 2, 4, 8, 4, 8}

// numbers unpacks numbers of this type, little-endian.
func (t datatype) numbers(b []byte) (any, error) {
	size := numberSizes[t]
	if len(b)%size != 0 {
		return nil, fmt.Errorf("an array of %s has an invalid size of %d bytes", t, len(b))
	}
	list := make([]any, len(b)/size)
	for i := range list {
		var raw [8]byte
		copy(raw[:size], b[i*size:])
		list[i] = t.number(binary.LittleEndian.Uint64(raw[:]))
	}
	return list, nil
}

// booleans unpacks a four-byte count followed by the bits, highest first.
func booleans(b []byte) (any, error) {
	if len(b) < 4 || uint64(binary.LittleEndian.Uint32(b)) > min(8*uint64(len(b)-4), MaximumSize) {
		return nil, fmt.Errorf("a Boolean array has %d bytes, which does not match its declared length", len(b))
	}
	list := make([]any, binary.LittleEndian.Uint32(b))
	for i := range list {
		list[i] = b[4+i/8]&(0x80>>(i%8)) != 0
	}
	return list, nil
}
