package value

import (
	"cmp"
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// Huge is an integer too large for an int.
type Huge struct{ digits string }

// String returns its digits.
func (h Huge) String() string { return h.digits }

// MarshalJSON returns its digits.
func (h Huge) MarshalJSON() ([]byte, error) { return []byte(h.digits), nil }

// maxDigits is the maximum length of an integer.
const maxDigits = 100

var (
	errTooLarge  = errors.New("a number is too large: integers are limited to 100 digits and floating-point numbers to 1e308")
	errRemainder = errors.New("modulo by zero")
)

// fromInt64 converts an integer to a value.
func fromInt64(n int64) any {
	if int64(int(n)) == n {
		return int(n)
	}
	return Huge{strconv.FormatInt(n, 10)}
}

// fromUint64 converts an unsigned integer to a value.
func fromUint64(n uint64) any {
	if n <= math.MaxInt {
		return int(n)
	}
	return Huge{strconv.FormatUint(n, 10)}
}

// fromBig converts a big integer to a value, or returns an error if it is too large.
func fromBig(n *big.Int) (any, error) {
	if n.IsInt64() {
		return fromInt64(n.Int64()), nil
	}
	digits := n.String()
	if len(strings.TrimPrefix(digits, "-")) > maxDigits {
		return nil, errTooLarge
	}
	return Huge{digits}, nil
}

// Big returns the value if it is an integer, and nil otherwise.
func Big(v any) *big.Int {
	switch v := v.(type) {
	case int:
		return big.NewInt(int64(v))
	case Huge:
		n, _ := new(big.Int).SetString(v.digits, 10) // it has nothing but digits
		return n
	}
	return nil
}

// Float returns the float64 that is nearest to a number.
func Float(v any) (f float64, ok bool) {
	switch v := v.(type) {
	case int:
		return float64(v), true
	case float64:
		return v, true
	case Huge:
		f, _ = strconv.ParseFloat(v.digits, 64) // it has few enough digits
		return f, true
	}
	return 0, false
}

// Int converts a number to an int if it has no fraction and fits, whatever its type.
func Int(v any) (n int, ok bool) {
	if f, isFloat := v.(float64); isFloat {
		return int(f), math.Abs(f) <= exactInFloat && float64(int(f)) == f
	}
	n, ok = v.(int)
	return n, ok
}

// exactInFloat is the limit up to which a float64 holds every integer.
const exactInFloat = 1 << 53

// Order is how two values compare; none of the three if one is NaN.
type Order uint8

// The orders are bits, so that "at least" is Same|More.
const (
	Less Order = 1 << iota
	Same
	More
)

// Compare compares two numbers, exactly, or two strings.
func Compare(a, b any) (order Order, ok bool) {
	switch x := a.(type) {
	case float64:
		switch y := b.(type) {
		case float64:
			return OrderOf(x, y), true
		case int:
			if math.Abs(x) < exactInFloat {
				return OrderOf(x, float64(y)), true
			}
		}
	case int:
		switch y := b.(type) {
		case int:
			return OrderOf(x, y), true
		case float64:
			if math.Abs(y) < exactInFloat {
				return OrderOf(float64(x), y), true
			}
		}
	case string:
		y, ok := b.(string)
		return OrderOf(x, y), ok
	}
	return compareLarge(a, b)
}

// OrderOf compares two values of one type.
func OrderOf[T cmp.Ordered](x, y T) Order {
	switch {
	case x < y:
		return Less
	case x > y:
		return More
	case x == y:
		return Same
	}
	return 0
}

func compareLarge(a, b any) (Order, bool) {
	x, isNumber := Float(a)
	y, ok := Float(b)
	if !isNumber || !ok || x != y { // rounding keeps the order
		return OrderOf(x, y), isNumber && ok
	}
	exact := func(v any) *big.Float {
		if n := Big(v); n != nil {
			return new(big.Float).SetInt(n)
		}
		return big.NewFloat(x)
	}
	return OrderOf(exact(a).Cmp(exact(b)), 0), true
}

// Add returns the sum of two numbers. Like the following functions it is exact for integers.
func Add(a, b any) (any, error) {
	if x, y, ok := ints(a, b); ok && (x+y > x) == (y > 0) {
		return x + y, nil
	}
	return calculate(a, b, (*big.Int).Add, func(x, y float64) float64 { return x + y })
}

// Subtract returns a - b.
func Subtract(a, b any) (any, error) {
	if x, y, ok := ints(a, b); ok && (x-y < x) == (y > 0) {
		return x - y, nil
	}
	return calculate(a, b, (*big.Int).Sub, func(x, y float64) float64 { return x - y })
}

// Multiply returns a * b.
func Multiply(a, b any) (any, error) {
	if x, y, ok := ints(a, b); ok && math.Abs(float64(x)*float64(y)) < math.MaxInt/2 {
		return x * y, nil
	}
	return calculate(a, b, (*big.Int).Mul, func(x, y float64) float64 { return x * y })
}

// Remainder returns a % b of whole numbers.
func Remainder(a, b any) (any, error) {
	switch x, y, ok := ints(a, b); {
	case KindOf(a) != Whole || KindOf(b) != Whole:
		return nil, ErrKinds
	case b == 0:
		return nil, errRemainder
	case ok:
		return x % y, nil
	}
	return calculate(a, b, (*big.Int).Rem, math.Mod)
}

// Divide returns a / b as a float64, or as an integer where a float64 would round it.
func Divide(a, b any) (any, error) {
	if x, _ := Float(a); math.Abs(x) >= exactInFloat && KindOf(a) == Whole && KindOf(b) == Whole && b != 0 {
		if rest, _ := Remainder(a, b); rest == 0 {
			return calculate(a, b, (*big.Int).Quo, nil)
		}
	}
	return calculate(a, b, nil, func(x, y float64) float64 { return x / y })
}

// Power returns a ** b as a float64, or as an integer where a float64 would round it.
func Power(a, b any) (any, error) {
	near, err := calculate(a, b, nil, math.Pow)
	switch f, _ := Float(near); {
	case KindOf(a) != Whole || KindOf(b) != Whole || math.Abs(f) < exactInFloat || a == 0:
		return near, err
	case math.IsInf(f, 0):
		return nil, errTooLarge
	}
	return fromBig(new(big.Int).Exp(Big(a), Big(b), nil))
}

func ints(a, b any) (x, y int, ok bool) {
	x, isInt := a.(int)
	y, ok = b.(int)
	return x, y, isInt && ok
}

// calculate applies whole, if it is not nil, to two integers, and fraction to all other numbers.
func calculate(a, b any, whole func(z, x, y *big.Int) *big.Int, fraction func(x, y float64) float64) (any, error) {
	if whole != nil && KindOf(a) == Whole && KindOf(b) == Whole {
		return fromBig(whole(new(big.Int), Big(a), Big(b)))
	}
	x, isNumber := Float(a)
	y, ok := Float(b)
	if !isNumber || !ok {
		return nil, ErrKinds
	}
	return fraction(x, y), nil
}

// Truncate returns the integer part of a number, or the integer in a string.
func Truncate(v any) (any, error) {
	switch x := v.(type) {
	case int, Huge:
		return v, nil
	case float64:
		if n, ok := Int(math.Trunc(x)); ok {
			return n, nil
		}
		if math.IsNaN(x) || math.IsInf(x, 0) {
			return nil, errNoNumber
		}
		n, _ := big.NewFloat(x).Int(nil)
		return fromBig(n)
	case string:
		if len(x) > maxDigits+1 {
			return nil, ErrKinds
		}
		if n, ok := new(big.Int).SetString(x, 10); ok {
			return fromBig(n)
		}
	}
	return nil, ErrKinds
}
