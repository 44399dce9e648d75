package payload

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// JSON returns a decoded value as JSON, with byte strings in Base64. A string that is not valid UTF-8
// keeps its bytes, as it would in a JSON payload. Rules and templates can then read the other values,
// and refuse the message only if they would put that string into JSON.
func JSON(value any) ([]byte, error) {
	text, err := marshal(value)
	if bytes.Contains(text, []byte("\ufffd")) { // what encoding/json writes for an invalid byte
		return appendVerbatim(text[:0], value)
	}
	return text, err
}

func marshal(value any) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}

// appendVerbatim appends a value as JSON without replacing any bytes of its strings.
func appendVerbatim(dst []byte, value any) (_ []byte, err error) {
	switch v := value.(type) {
	case string:
		return appendString(dst, v), nil
	case []any:
		dst = append(dst, '[')
		for _, element := range v {
			if dst, err = appendVerbatim(dst, element); err != nil {
				return nil, err
			}
			dst = append(dst, ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), ']'), nil
	case map[string]any:
		dst = append(dst, '{')
		for _, name := range slices.Sorted(maps.Keys(v)) {
			if dst, err = appendVerbatim(append(appendString(dst, name), ':'), v[name]); err != nil {
				return nil, err
			}
			dst = append(dst, ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), '}'), nil
	}
	text, err := marshal(value)
	return append(dst, text...), err
}

// appendString escapes only what RFC 8259, section 7, requires.
func appendString(dst []byte, text string) []byte {
	dst = append(dst, '"')
	for _, b := range []byte(text) {
		switch {
		case b < ' ':
			dst = fmt.Appendf(dst, `\u%04x`, b)
		case b == '"' || b == '\\':
			dst = append(dst, '\\', b)
		default:
			dst = append(dst, b)
		}
	}
	return append(dst, '"')
}
