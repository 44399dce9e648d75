package payload

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
)

const (
	// MaximumSize is the length in bytes of the longest payload that is decoded. The decoded
	// values take about ten times as much memory, and two hundred times if it consists of
	// empty maps.
	MaximumSize = 1 << 20
	// maxDepth is how deeply lists and maps may be nested.
	maxDepth = 64
)

var errDepth = fmt.Errorf("nesting exceeds %d levels", maxDepth)

// decode enforces MaximumSize, calls read, and wraps errors in the same way for all formats.
func decode(what string, b []byte, read func() (any, error)) (any, error) {
	if len(b) > MaximumSize {
		return nil, fmt.Errorf("the payload of %d bytes exceeds the limit of %d for decoding as %s", len(b), MaximumSize, what)
	}
	value, err := read()
	if err != nil {
		return nil, fmt.Errorf("the payload is not %s: %w", what, err)
	}
	return value, nil
}

func unsigned(n uint64) any {
	if n > math.MaxInt64 {
		return n
	}
	return int64(n)
}

func double(f float64) any {
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	return f
}

// single converts a float32 to the number that the sender intended: 21.7, not 21.700000762939453.
func single(f float32) any {
	intended, _ := strconv.ParseFloat(strconv.FormatFloat(float64(f), 'g', -1, 32), 64) // cannot fail on FormatFloat's output
	return double(intended)
}

var errRepeatedKey = errors.New(`a map has a duplicate key, or two keys that convert to the same string, such as 1 and "1"`)

// put adds a pair to a map, and returns an error if the key was already present.
func put(pairs map[string]any, key string, value any) error {
	before := len(pairs)
	if pairs[key] = value; len(pairs) == before {
		return errRepeatedKey
	}
	return nil
}

// keyText returns the key of a map as a string. Small devices often use numeric keys.
func keyText(key any) (string, error) {
	switch key := key.(type) {
	case string:
		return key, nil
	case []byte:
		return base64.StdEncoding.EncodeToString(key), nil
	case []any, map[string]any:
		return "", errors.New("a map key is a list or a map")
	default:
		text, err := JSON(key)
		return string(text), err
	}
}
