package value

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
)

// Format is a binary encoding of a number.
type Format struct {
	size                  int // in bytes
	signed, float, little bool
}

// Formats returns all formats by name, like uint8, int16be and float32le.
func Formats() map[string]Format {
	all := map[string]Format{"uint8": {size: 1}, "int8": {size: 1, signed: true}}
	for _, size := range []int{2, 3, 4, 8} {
		for order, little := range map[string]bool{"be": false, "le": true} {
			suffix := strconv.Itoa(8*size) + order
			all["uint"+suffix] = Format{size: size, little: little}
			all["int"+suffix] = Format{size: size, little: little, signed: true}
			if size >= 4 {
				all["float"+suffix] = Format{size: size, little: little, float: true}
			}
		}
	}
	return all
}

var (
	errShort   = errors.New("not enough bytes; check the length with len() first")
	errMisfit  = errors.New("the number cannot be represented in this format")
	errNotBits = errors.New("bit positions range from 0 (least significant) to 63")
)

// BytesOf converts bytes, a string, or a list of numbers from 0 to 255 to bytes.
func BytesOf(v any) (b []byte, ok bool) {
	switch v := v.(type) {
	case []byte:
		return v, true
	case string:
		return []byte(v), true
	case []any:
		b, err := Format{size: 1}.Write(v)
		return b, err == nil
	}
	return nil, false
}

// Read returns the number at an offset. A float32 becomes the shortest decimal that stands for
// it: 21.3, not 21.299999237060547.
func (f Format) Read(b []byte, offset int) (any, error) {
	if offset < 0 || offset > len(b)-f.size {
		return nil, errShort
	}
	var bits uint64
	for i := range f.size {
		if f.little {
			i = f.size - 1 - i
		}
		bits = bits<<8 | uint64(b[offset+i])
	}
	switch unused := 64 - 8*f.size; {
	case f.float && f.size == 4:
		return strconv.ParseFloat(strconv.FormatFloat(float64(math.Float32frombits(uint32(bits))), 'g', -1, 32), 64)
	case f.float:
		return math.Float64frombits(bits), nil
	case f.signed:
		return fromInt64(int64(bits<<unused) >> unused), nil
	}
	return fromUint64(bits), nil
}

// Write returns the bytes of a number, or of a list of them.
func (f Format) Write(v any) ([]byte, error) {
	numbers, ok := v.([]any)
	if !ok {
		numbers = []any{v}
	}
	b := make([]byte, 0, len(numbers)*f.size)
	for _, n := range numbers {
		bits, err := f.bits(n)
		if err != nil {
			return nil, err
		}
		for i := range f.size {
			b = append(b, byte(bits>>(8*i)))
		}
		if !f.little {
			slices.Reverse(b[len(b)-f.size:])
		}
	}
	return b, nil
}

func (f Format) bits(v any) (uint64, error) {
	x, ok := Float(v)
	switch {
	case !ok:
		return 0, ErrKinds
	case f.float && f.size == 8:
		return math.Float64bits(x), nil
	case f.float && math.Abs(x) <= math.MaxFloat32:
		return uint64(math.Float32bits(float32(x))), nil
	case f.float:
		return 0, errMisfit
	}
	if small, ok := Int(v); ok {
		v = small
	}
	switch n, unused := Big(v), 64-8*f.size; {
	case n == nil:
		return 0, fmt.Errorf("%w; use round() first", errMisfit)
	case f.signed && n.IsInt64() && n.Int64()<<unused>>unused == n.Int64():
		return uint64(n.Int64()), nil
	case !f.signed && n.Sign() >= 0 && n.BitLen() <= 8*f.size:
		return n.Uint64(), nil
	}
	return 0, errMisfit
}

// Bits returns count bits of an integer, starting at a given bit; bit 0 is the lowest.
func Bits(v any, from, count int) (any, error) {
	if small, ok := Int(v); ok {
		v = small
	}
	n := Big(v)
	switch {
	case n == nil:
		return nil, ErrKinds
	case from < 0 || count < 1 || from > 63 || count > 64-from:
		return nil, errNotBits
	}
	mask := new(big.Int).SetUint64(math.MaxUint64 >> (64 - count))
	return fromBig(n.And(n.Rsh(n, uint(from)), mask))
}
