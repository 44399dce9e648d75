package emqxsql

import (
	"bytes"
	"encoding/json"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// decode reads JSON, and reports whether the text is JSON.
func (e *evaluation) decode(text string) (any, bool) {
	if e.lastValue != nil && text == e.lastText { // common with several placeholders like ${payload.a}
		return e.lastValue, true
	}
	if !e.spend(4*len(text)) || !utf8.ValidString(text) || !json.Valid([]byte(text)) {
		return undefined, false
	}
	var v any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if d.Decode(&v) != nil {
		return undefined, false
	}
	e.lastText, e.lastValue = text, e.fromJSON(v)
	return e.lastValue, true
}

// mustDecode reads JSON, and fails if the value is anything else.
func (e *evaluation) mustDecode(v any) any {
	v, ok := e.decode(e.binary(v))
	if !ok {
		e.fail(errNoJSON)
	}
	return v
}

func (e *evaluation) fromJSON(v any) any {
	switch v := v.(type) {
	case nil:
		return null
	case bool:
		return boolAtom(v)
	case json.Number:
		if !strings.ContainsAny(v.String(), ".eE") {
			return e.number(v.String())
		}
		f, _ := v.Float64() // out of range is infinite
		return e.finite(f)
	case []any:
		for i := range v {
			v[i] = e.fromJSON(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = e.fromJSON(v[key])
		}
		return object(v)
	}
	return v
}

// encode appends a term as JSON. As in EMQX, a missing value is the string "undefined".
func (e *evaluation) encode(dst []byte, v any) []byte {
	if !e.spend(0) {
		return dst
	}
	switch v := v.(type) {
	case atom:
		if v == null || v == atomTrue || v == atomFalse {
			return append(dst, v...)
		}
		return e.encode(dst, string(v))
	case string:
		if !e.spend(len(v)) || !utf8.ValidString(v) { // EMQX would replace the bytes
			e.fail(errNotUTF8)
			return dst
		}
		text := bytes.NewBuffer(dst)
		encoder := json.NewEncoder(text)
		encoder.SetEscapeHTML(false)
		e.fail(encoder.Encode(v))
		return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
	case *big.Int:
		e.spend(v.BitLen())
		return v.Append(dst, 10)
	case float64:
		text, err := json.Marshal(v)
		if e.fail(err); !bytes.ContainsAny(text, ".e") {
			text = append(text, ".0"...)
		}
		return append(dst, text...)
	case []any:
		dst = append(dst, '[')
		for _, element := range v {
			dst = append(e.encode(dst, element), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), ']')
	}
	fields, _ := v.(object)
	dst = append(dst, '{')
	names := make([]string, 0, len(fields))
	for key := range fields {
		names = append(names, strings.TrimPrefix(key, atomKey))
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		_, value := fields.find(name)
		dst = append(e.encode(append(e.encode(dst, name), ':'), value), ',')
	}
	return append(bytes.TrimSuffix(dst, []byte(",")), '}')
}

// text converts any term to a string, as emqx_utils_conv:bin does.
func (e *evaluation) text(v any) string {
	switch v := v.(type) {
	case atom:
		return string(v)
	case string:
		e.spend(len(v))
		return v
	case float64:
		return tenDecimals(v)
	case []any:
		if runes, ok := e.printable(v); ok {
			return string(runes)
		}
	}
	return string(e.encode(nil, v))
}

// printable converts a list to runes if all its elements are printable code points. Erlang treats such a list
// as a string.
func (e *evaluation) printable(list []any) (runes []rune, ok bool) {
	e.spend(16 * len(list))
	for _, v := range list {
		n, ok := v.(*big.Int)
		if !ok || n.Sign() < 0 || n.Cmp(integer(int(utf8.MaxRune))) > 0 {
			return nil, false
		}
		r := rune(n.Int64())
		if r < ' ' && !strings.ContainsRune("\b\t\n\v\f\r\x1b", r) || r > '~' && r < 0xA0 || !utf8.ValidRune(r) || r == 0xFFFE || r == 0xFFFF {
			return nil, false
		}
		runes = append(runes, r)
	}
	return runes, true
}

// tenDecimals is Erlang's float_to_binary(F, [{decimals, 10}, compact]), which rounds the fraction separately.
func tenDecimals(f float64) string {
	whole, fraction := math.Modf(math.Abs(f))
	if fraction = math.Round(fraction * 1e10); fraction == 1e10 {
		whole, fraction = whole+1, 0
	}
	decimals := strconv.FormatFloat(1e10+fraction, 'f', 0, 64)[1:]
	return strconv.FormatFloat(math.Copysign(whole, f), 'f', 0, 64) + "." + decimals[:1] + strings.TrimRight(decimals[1:], "0")
}

// binary returns a term as a string, and fails if it has another type.
func (e *evaluation) binary(v any) string {
	text, ok := v.(string)
	if !ok {
		e.fail(errType)
	}
	if !e.spend(len(text)) {
		return ""
	}
	return text
}

// unicode is like binary, but also fails if the string is not valid UTF-8.
func (e *evaluation) unicode(v any) string {
	text := e.binary(v)
	if !utf8.ValidString(text) {
		e.fail(errNotUTF8)
	}
	return text
}
