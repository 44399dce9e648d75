package rules

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/expr-lang/expr/ast"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// ofBytes adapts f to a function whose first argument is bytes, a string or a list of bytes.
func ofBytes(f func(b []byte, rest []any) (any, error)) function {
	return func(r *evalContext, values []any) (any, error) {
		if err := r.spendOn(values[0]); err != nil {
			return nil, err
		}
		b, ok := value.BytesOf(values[0])
		if !ok {
			return nil, value.ErrKinds
		}
		return f(b, values[1:])
	}
}

var (
	errHex    = errors.New("invalid hexadecimal string; use two digits (0 to 9, a to f) per byte")
	hexBlanks = strings.NewReplacer("0x", "", " ", "", ":", "", "\n", "", "\r", "")
	errWords  = errors.New("expected two-byte words, got an odd number of bytes")
)

func fromHex(r *evalContext, values []any) (any, error) {
	if kind := value.KindOf(values[0]); kind == value.Whole || kind == value.Fraction {
		return nil, errHexNumber
	}
	return ofBytes(func(text []byte, _ []any) (any, error) {
		b, err := hex.DecodeString(hexBlanks.Replace(string(text)))
		if err != nil {
			return nil, errHex
		}
		return b, nil
	})(r, values)
}

var errHexNumber = errors.New("the digits were parsed as a number; if they are the whole payload, use fromHex(bytes)")

// swapWords reverses the order of 16-bit words, as many Modbus devices require.
func swapWords(b []byte, _ []any) (any, error) {
	if len(b)%2 != 0 {
		return nil, errWords
	}
	swapped := make([]byte, 0, len(b))
	for i := len(b); i > 0; i -= 2 {
		swapped = append(swapped, b[i-2:i]...)
	}
	return swapped, nil
}

// numberIn returns a function like int16be, which decodes a number from bytes.
func numberIn(format value.Format) function {
	read := func(b []byte, rest []any) (any, error) {
		if len(rest) == 0 {
			return format.Read(b, 0)
		}
		offset, ok := value.Int(rest[0])
		if !ok {
			return nil, value.ErrKinds
		}
		return format.Read(b, offset)
	}
	converted := ofBytes(read)
	return func(r *evalContext, values []any) (any, error) {
		if b, ok := values[0].([]byte); ok { // no conversion, so no cost per byte
			return read(b, values[1:])
		}
		return converted(r, values)
	}
}

func toBytes(_ *compiler, arguments []ast.Node) (function, error) {
	name, _ := constant(arguments[1])
	format, ok := value.Formats()[fmt.Sprint(name)]
	if !ok {
		return nil, errors.New(`expected a quoted format such as "uint8", "int16be" or "float32le"`)
	}
	return func(r *evalContext, values []any) (any, error) {
		if err := r.spendOn(values[0]); err != nil {
			return nil, err
		}
		return format.Write(values[0])
	}, nil
}

// shiftLeft shifts without overflow: the result grows as needed.
func shiftLeft(_ *evalContext, values []any) (any, error) {
	by, ok := values[1].(int)
	if !ok || by < 0 || value.KindOf(values[0]) != value.Whole {
		return nil, value.ErrKinds
	}
	factor, err := value.Power(2, by)
	if err == nil {
		factor, err = value.Truncate(factor)
	}
	if err != nil {
		return nil, err
	}
	return value.Multiply(values[0], factor)
}

func someBits(_ *evalContext, values []any) (any, error) {
	from, isInt := value.Int(values[1])
	count, ok := value.Int(values[2])
	if !isInt || !ok {
		return nil, value.ErrKinds
	}
	return value.Bits(values[0], from, count)
}

func bit(r *evalContext, values []any) (any, error) {
	v, err := someBits(r, []any{values[0], values[1], 1})
	return v == 1, err
}
