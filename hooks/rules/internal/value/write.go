package value

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"
)

var (
	errNoNumber = errors.New("the result is NaN or infinity; check for a division by zero")
	errNoJSON   = errors.New("the result cannot be encoded as JSON")
	errSameName = errors.New(`two keys of an object would have the same name in JSON, such as 1 and "1"; convert them with string()`)
)

// ErrNotUTF8 reports a string that cannot be written as JSON, or treated as characters, without changing its bytes.
var ErrNotUTF8 = errors.New("a string is not valid UTF-8; encode it with toBase64() or toHex()")

// Payload returns a value as the payload of a message: a string, a time and bytes as they are, all else as
// JSON.
func Payload(v any) ([]byte, error) {
	switch v := v.(type) {
	case string:
		return []byte(v), nil
	case []byte:
		return v, nil
	case time.Time:
		return v.AppendFormat(nil, time.RFC3339Nano), nil
	case time.Duration:
		return strconv.AppendFloat(nil, v.Seconds(), 'f', -1, 64), nil
	}
	return AppendJSON(make([]byte, 0, 64), v)
}

// AppendJSON appends a value as JSON, the members of objects in the order of their names.
func AppendJSON(dst []byte, v any) (_ []byte, err error) {
	switch v := v.(type) {
	case bool:
		return strconv.AppendBool(dst, v), nil
	case int:
		return strconv.AppendInt(dst, int64(v), 10), nil
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return nil, errNoNumber
		}
		if size := math.Abs(v); size >= 1e-6 && size < 1e21 { // as encoding/json writes them
			return strconv.AppendFloat(dst, v, 'f', -1, 64), nil
		}
	case string:
		if needsNoEscape(v) {
			return append(append(append(dst, '"'), v...), '"'), nil
		}
		if !utf8.ValidString(v) {
			return nil, ErrNotUTF8
		}
	case []any:
		if v == nil {
			break
		}
		dst = append(dst, '[')
		for i := 0; i < len(v) && err == nil; i++ {
			dst, err = AppendJSON(appendComma(dst, i), v[i])
		}
		return append(dst, ']'), err
	case map[string]any:
		return appendObject(dst, v)
	case map[any]any:
		return appendNamed(dst, v)
	case map[any][]any:
		return appendNamed(dst, v)
	}
	text := bytes.NewBuffer(dst)
	e := json.NewEncoder(text)
	e.SetEscapeHTML(false)
	if e.Encode(v) != nil {
		return nil, errNoJSON
	}
	return text.Bytes()[:text.Len()-1], nil // without the line break
}

// appendNamed appends an object with its keys as strings.
func appendNamed[V any](dst []byte, from map[any]V) ([]byte, error) {
	object := make(map[string]any, len(from))
	for key, member := range from {
		object[fmt.Sprint(key)] = member
	}
	if len(object) < len(from) {
		return nil, errSameName
	}
	return appendObject(dst, object)
}

func needsNoEscape(text string) bool {
	for i := range len(text) {
		if b := text[i]; b < ' ' || b > '~' || b == '"' || b == '\\' {
			return false
		}
	}
	return true
}

func appendComma(dst []byte, index int) []byte {
	if index > 0 {
		return append(dst, ',')
	}
	return dst
}

func appendObject(dst []byte, object map[string]any) (_ []byte, err error) {
	names := make([]string, 0, 16)
	for name := range object {
		names = append(names, name)
	}
	slices.Sort(names)
	dst = append(dst, '{')
	for i, name := range names {
		if dst, err = AppendJSON(appendComma(dst, i), name); err != nil {
			return nil, err
		}
		if dst, err = AppendJSON(append(dst, ':'), object[name]); err != nil {
			return nil, err
		}
	}
	return append(dst, '}'), nil
}
