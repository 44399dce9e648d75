package payload

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// cborMode checks that a payload is well-formed before allocating memory for any part of it.
var cborMode, _ = cbor.DecOptions{ // invalid options would fail every test
	MaxNestedLevels: maxDepth, MaxArrayElements: MaximumSize, MaxMapPairs: MaximumSize,
}.DecMode()

// CBOR decodes one data item of RFC 8949. A time becomes an RFC 3339 string, and a decimal fraction
// or bigfloat a number. A number that 64 bits cannot hold becomes a string of digits. Other tags are
// replaced by their content.
func CBOR(b []byte) (any, error) {
	return decode("CBOR", b, func() (any, error) {
		if err := cborMode.Wellformed(b); err != nil {
			return nil, err
		}
		r := cborReader{rest: b}
		return r.value()
	})
}

// cborReader walks the arrays, maps and tags of a well-formed item, and leaves scalars to the
// library, which would otherwise hide tags and the width of floats.
type cborReader struct{ rest []byte }

// Major types, initial bytes and tags (RFC 8949, sections 3.1, 3.3 and 3.4).
const (
	cborArray = 4
	cborMap   = 5
	cborTag   = 6

	cborSingle = 0xfa
	cborBreak  = 0xff

	tagDecimalFraction = 4 // the lower ones are times and bignums
	tagBigfloat        = 5
)

func (r *cborReader) value() (any, error) {
	item := r.rest
	switch item[0] >> 5 {
	case cborArray:
		list := []any{}
		err := r.each(func() error {
			element, err := r.value()
			list = append(list, element)
			return err
		})
		return list, err
	case cborMap:
		pairs := map[string]any{}
		return pairs, r.each(func() error { return r.pair(pairs) })
	case cborTag:
		if tag, _ := r.head(); tag >= tagDecimalFraction {
			content, err := r.value()
			if err != nil || tag > tagBigfloat {
				return content, err
			}
			return fraction(tag, content)
		}
	}
	return r.scalar(item)
}

// head consumes the head of an item, and returns its argument.
func (r *cborReader) head() (n uint64, indefinite bool) {
	info := r.rest[0] & 31
	r.rest = r.rest[1:]
	if info < 24 || info == 31 {
		return uint64(info), info == 31
	}
	for range 1 << (info - 24) {
		n, r.rest = n<<8|uint64(r.rest[0]), r.rest[1:]
	}
	return n, false
}

// each calls read for each element of an array, or pair of a map.
func (r *cborReader) each(read func() error) error {
	n, indefinite := r.head()
	for ; indefinite && r.rest[0] != cborBreak || !indefinite && n > 0; n-- {
		if err := read(); err != nil {
			return err
		}
	}
	if indefinite {
		r.rest = r.rest[1:]
	}
	return nil
}

func (r *cborReader) pair(to map[string]any) error {
	key, err := r.value()
	if err != nil {
		return err
	}
	text, err := keyText(key)
	if err != nil {
		return err
	}
	value, err := r.value()
	if err != nil {
		return err
	}
	return put(to, text, value)
}

func (r *cborReader) scalar(item []byte) (value any, err error) {
	if r.rest, err = cborMode.UnmarshalFirst(item, &value); err != nil {
		return nil, err
	}
	switch v := value.(type) {
	case nil, bool, int64, string, []byte:
		return v, nil
	case uint64:
		return unsigned(v), nil
	case float64:
		if item[0] == cborSingle && float64(int64(v)) != v && !hasFewDigits(v) {
			return single(float32(v)), nil
		}
		return double(v), nil
	case big.Int:
		return bigNumber(&v)
	case time.Time:
		return v.UTC().Format(time.RFC3339Nano), nil
	case cbor.SimpleValue:
		return int64(v), nil
	default:
		return nil, fmt.Errorf("unsupported value of type %T", v)
	}
}

// hasFewDigits reports whether 11 digits represent a number exactly. Encoders may send a double as
// a single if that loses nothing (RFC 8949, section 4.1), and one such as 1234567.25 must not be
// rounded to the digits of a single.
func hasFewDigits(f float64) bool {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(f, 'g', 11, 64), 64) // cannot fail on FormatFloat's output
	return rounded == f
}

// maxNumberBits limits the size of bignums, so that converting them to decimal stays fast.
const maxNumberBits = 4096

func bigNumber(n *big.Int) (any, error) {
	switch {
	case n.IsInt64():
		return n.Int64(), nil
	case n.IsUint64():
		return n.Uint64(), nil
	case n.BitLen() > maxNumberBits:
		return nil, fmt.Errorf("a number exceeds %d bits", maxNumberBits)
	}
	return n.String(), nil
}

var errFraction = errors.New("a decimal fraction or bigfloat is not a pair of integers, or is out of range")

// fraction returns the number that [exponent, mantissa] stands for (RFC 8949, section 3.4.4).
func fraction(tag uint64, content any) (any, error) {
	pair, _ := content.([]any)
	if len(pair) != 2 {
		return nil, errFraction
	}
	exponent, isInteger := pair[0].(int64)
	digits, _ := keyText(pair[1]) // empty on error
	mantissa, ok := new(big.Int).SetString(digits[:min(len(digits), maxNumberBits)], 10)
	if !isInteger || !ok || mantissa.BitLen() > maxNumberBits || exponent < math.MinInt16 || exponent > math.MaxInt16 {
		return nil, errFraction
	}
	if tag == tagBigfloat {
		f, accuracy := new(big.Float).SetMantExp(new(big.Float).SetInt(mantissa), int(exponent)).Float64()
		if accuracy != big.Exact {
			return nil, errFraction
		}
		return f, nil
	}
	if exponent == 0 {
		return bigNumber(mantissa)
	}
	text := fmt.Sprint(mantissa, "e", exponent)
	f, _ := strconv.ParseFloat(text, 64) // an overflow fails the comparison below
	if shortest, _, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e"); significant(shortest) != significant(digits) {
		return text, nil
	}
	return f, nil
}

// significant returns the significant digits of a decimal number without an exponent.
func significant(number string) string {
	return strings.Trim(strings.Replace(number, ".", "", 1), "-0")
}
