package emqxsql

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A term is an atom, a *big.Int, a float64, a string (of any bytes), a []any or an object.
type (
	atom   string
	object map[string]any
)

const (
	undefined atom = "undefined" // a missing value
	null      atom = "null"      // JSON's null
	atomTrue  atom = "true"
	atomFalse atom = "false"
)

// atomKey starts a key that is an atom, like those of a message's own fields. An alias of the same name is a
// different key. No JSON key has this byte.
const atomKey = "\xff"

// These errors do not quote the message, so that equal failures are counted together.
var (
	errType      = errors.New("an operand or argument is missing or has the wrong type")
	errNumber    = errors.New("a non-numeric string is used as a number")
	errRange     = errors.New("numeric overflow or division by zero")
	errNoJSON    = errors.New("a value is not valid JSON")
	errNotUTF8   = errors.New("bytes that are not valid UTF-8 are used as a string or in JSON; encode them with base64_encode")
	errTooCostly = errors.New("evaluation exceeds the step limit for this message")
)

// maxDigits bounds integers, and thus the time that arithmetic takes.
const maxDigits = 1000

// evaluation is the state of evaluating a query for one message. After the first error, its results are
// meaningless.
type evaluation struct {
	steps   int // the remaining budget
	err     error
	decoded any // the payload as JSON; nil until it is needed

	lastText  string // the JSON that was read last, and its term; terms are never modified
	lastValue any
}

func (e *evaluation) fail(err error) any {
	e.err = cmp.Or(e.err, err)
	return undefined
}

// spend charges the budget for an operation on the given number of bytes, and reports whether the evaluation
// may continue.
func (e *evaluation) spend(bytes int) bool {
	if e.steps -= 1 + bytes/16; e.steps < 0 {
		e.fail(errTooCostly)
	}
	return e.err == nil
}

func boolAtom(b bool) atom {
	if b {
		return atomTrue
	}
	return atomFalse
}

func integer[T int | int64 | uint32 | byte](n T) *big.Int { return big.NewInt(int64(n)) }

// toFloat converts a number.
func toFloat(v any) (f float64, ok bool) {
	if n, ok := v.(*big.Int); ok {
		f, _ = n.Float64()
		return f, true
	}
	f, ok = v.(float64)
	return f, ok
}

// finite returns f, or fails if f is infinite or NaN, which Erlang cannot represent.
func (e *evaluation) finite(f float64) any {
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return e.fail(errRange)
	}
	return f
}

var (
	integerText = regexp.MustCompile(`^[+-]?\d+$`)
	floatText   = regexp.MustCompile(`^[+-]?\d+[.,]\d+(?:[eE][+-]?\d+)?$`)
)

// number reads a string as binary_to_integer does, or else binary_to_float.
func (e *evaluation) number(text string) any {
	switch {
	case len(text) > maxDigits:
		return e.fail(errRange)
	case integerText.MatchString(text):
		n, _ := new(big.Int).SetString(text, 10)
		return n
	case floatText.MatchString(text):
		f, _ := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64) // out of range is infinite
		return e.finite(f)
	}
	return e.fail(errNumber)
}

// rank is the position of a term's type in Erlang's order of terms.
func rank(v any) int {
	switch v.(type) {
	case atom:
		return 1
	case object:
		return 2
	case []any:
		return 3
	case string:
		return 4
	}
	return 0 // a number
}

// order compares any two terms. If strict, an integer never equals a float.
func (e *evaluation) order(a, b any, strict bool) int {
	if c := cmp.Compare(rank(a), rank(b)); c != 0 || !e.spend(0) {
		return c
	}
	inner := func(a, b any) int { return e.order(a, b, strict) }
	switch a := a.(type) {
	case atom:
		b, _ := b.(atom)
		return cmp.Compare(a, b)
	case string:
		b, _ := b.(string)
		e.spend(min(len(a), len(b)))
		return cmp.Compare(a, b)
	case []any:
		b, _ := b.([]any)
		return slices.CompareFunc(a, b, inner)
	case object:
		b, _ := b.(object)
		e.spend(16 * (len(a) + len(b)))
		keys := slices.Sorted(maps.Keys(a))
		c := cmp.Or(cmp.Compare(len(a), len(b)), slices.Compare(keys, slices.Sorted(maps.Keys(b))))
		for i := 0; c == 0 && i < len(keys); i++ {
			c = inner(a[keys[i]], b[keys[i]])
		}
		return c
	}
	if strict && is[float64](a) != is[float64](b) {
		return 1
	}
	return exact(a).Cmp(exact(b))
}

func is[T any](v any) bool {
	_, ok := v.(T)
	return ok
}

func exact(number any) *big.Float {
	if n, ok := number.(*big.Int); ok {
		return new(big.Float).SetInt(n)
	}
	f, _ := number.(float64)
	return big.NewFloat(f)
}

// find returns the key under which an object has a field, and its value.
func (o object) find(key string) (string, any) {
	if v, ok := o[key]; ok {
		return key, v
	}
	other, isAtom := strings.CutPrefix(key, atomKey)
	if !isAtom {
		other = atomKey + key
	}
	if v, ok := o[other]; ok {
		return other, v
	}
	return key, undefined
}
