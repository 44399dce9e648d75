// Package value implements the values of rule expressions: decoding them from JSON and bytes, comparison,
// arithmetic and encoding. It knows nothing about messages or expressions.
//
// A value is nil, a bool, an int, a Huge, a float64, a string, a []byte, a time.Time, a time.Duration, a
// []any or a map[string]any. Values are immutable. Other types, such as a time.Weekday, are left to the expr
// library.
package value

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/expr-lang/expr/vm/runtime"
)

// ErrKinds means that an operation is not defined for values of these kinds.
var ErrKinds = errors.New("the operation is not defined for these values")

// Kind is the type of a value as users see it.
type Kind uint8

// The kinds.
const (
	Missing Kind = iota
	Bool
	Whole
	Fraction
	Text
	Bytes
	List
	Object
	Time // this one and those after it are left to the library
	Duration
	Other
)

// String returns the user-facing name of the kind.
func (k Kind) String() string {
	return [...]string{
		"missing", "true or false", "a number", "a floating-point number", "a string", "bytes", "a list", "an object", "a time", "a duration",
		"an unsupported value",
	}[k]
}

// KindOf returns the kind of a value.
func KindOf(v any) Kind {
	switch v.(type) {
	case nil:
		return Missing
	case bool:
		return Bool
	case int, Huge:
		return Whole
	case float64:
		return Fraction
	case string:
		return Text
	case []byte:
		return Bytes
	case []any:
		return List
	case map[string]any, map[string]string, map[any]any, map[any][]any:
		return Object
	case time.Time:
		return Time
	case time.Duration:
		return Duration
	}
	return Other
}

// Plain converts a library's result to a value. It does not look into lists and objects.
func Plain(v any) any {
	switch v := v.(type) {
	case int64:
		return fromInt64(v)
	case uint64:
		return fromUint64(v)
	case uint8:
		return int(v)
	case []string:
		return listOf(v)
	case []int:
		return listOf(v)
	case []float64:
		return listOf(v)
	case [][2]any:
		pairs := make([]any, len(v))
		for i := range v {
			pairs[i] = v[i][:]
		}
		return pairs
	case map[any]any:
		object := make(map[string]any, len(v))
		for key, member := range v {
			name, ok := key.(string)
			if !ok {
				return v
			}
			object[name] = member
		}
		return object
	}
	return v
}

func listOf[T any](all []T) []any {
	list := make([]any, len(all))
	for i := range all {
		list[i] = all[i]
	}
	return list
}

// Elements returns the elements of a list, or the numeric values of bytes.
func Elements(v any) (list []any, ok bool) {
	if b, ok := v.([]byte); ok {
		list = make([]any, len(b))
		for i := range b {
			list[i] = int(b[i])
		}
		return list, true
	}
	list, ok = v.([]any)
	return list, ok
}

// Equal reports whether two values are equal. 1 equals 1.0.
func Equal(a, b any) bool {
	switch a := a.(type) {
	case nil:
		return b == nil
	case string:
		b, ok := b.(string)
		return ok && a == b
	case []byte:
		b, ok := b.([]byte)
		return ok && bytes.Equal(a, b)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, Equal)
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, Equal)
	}
	if order, ok := Compare(a, b); ok {
		return order == Same
	}
	return runtime.Equal(a, b)
}

// BytesInStep is how many bytes of a string count as one element of a list.
const BytesInStep = 16

// maxDepth is the maximum nesting depth of lists and objects.
const maxDepth = 1000

// Size returns the number of steps needed to traverse a value, or some number above limit if it needs more.
// Its own running time is bounded by limit, even if the value contains the same list many times.
func Size(v any, limit int) int { return size(v, limit, 0) }

func size(v any, limit, depth int) int {
	n := 1
	if depth > maxDepth {
		return limit + 1
	}
	switch v := v.(type) {
	case string:
		n += len(v) / BytesInStep
	case []byte:
		n += len(v) / BytesInStep
	case Huge:
		n += len(v.digits)
	case []any:
		for i := 0; i < len(v) && n <= limit; i++ {
			n += size(v[i], limit-n, depth+1)
		}
	case map[string]any:
		n += sizeOfObject(v, limit, depth)
	case map[string]string:
		n += sizeOfObject(v, limit, depth)
	case map[any]any:
		n += sizeOfObject(v, limit, depth)
	case map[any][]any:
		n += sizeOfObject(v, limit, depth)
	}
	return n
}

func sizeOfObject[K comparable, V any](object map[K]V, limit, depth int) (n int) {
	for name, member := range object {
		if n += size(name, limit-n, depth+1); n <= limit {
			n += size(member, limit-n, depth+1)
		}
		if n > limit {
			break
		}
	}
	return n
}
