package webhook

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/linnetmq/linnet/internal/jsonstring"
	"github.com/linnetmq/linnet/internal/quote"
)

// lineWriter writes InfluxDB line protocol so that no value can break out of its position, and records an
// error for the first value for which that is impossible.
type lineWriter struct {
	text   []byte
	fields int
	values map[string]string // the field values, without type markers
	err    error
}

// Bounds on how large a JSON object can make a line: the names of objects are repeated in those
// of their fields.
const (
	maxFields     = 1000
	maxNameLength = 1000
	// maxDecoded bounds the memory for decoding a value: it counts commas and braces, even in strings.
	maxDecoded = 100_000
)

// The protocol has no way to write a line break, so it is written as InfluxData's clients do.
var (
	escapeMeasurement = strings.NewReplacer(",", `\,`, " ", `\ `, "\n", `\n`, "\r", `\r`, "\t", `\t`)
	escapeName        = strings.NewReplacer(",", `\,`, " ", `\ `, "=", `\=`, "\n", `\n`, "\r", `\r`, "\t", `\t`)
	escapeText        = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", `\\n`, "\r", `\\r`)
)

func (w *lineWriter) fail(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf("line protocol: %s", quote.Mark(fmt.Sprintf(format, args...))) // it may have values of the payload
	}
}

// name writes a measurement, a key, or the value of a tag. Versions of InfluxDB disagree on what a backslash
// there means for the character after it, and on whether a quote begins a string.
func (w *lineWriter) name(text string, escape *strings.Replacer) {
	switch {
	case text == "":
		w.fail("a value from the message makes a name empty")
	case len(text) > maxNameLength:
		w.fail("%.40q... exceeds the limit of %d bytes for a name or a tag", text, maxNameLength)
	case strings.ContainsAny(text, "\\\"\x00") || !utf8.ValidString(text):
		w.fail("%.40q is not a valid name or tag: it contains a backslash, a double quote or binary data", text)
	}
	w.text = append(w.text, escape.Replace(text)...)
}

func (w *lineWriter) measurement(name string) {
	if strings.HasPrefix(name, "#") {
		w.fail("%.40q is not a valid measurement: a leading # marks a comment", name)
	}
	w.name(name, escapeMeasurement)
}

func (w *lineWriter) tag(key, value string) {
	if value == "" {
		return
	}
	w.text = append(w.text, ',')
	w.name(key, escapeName)
	w.text = append(w.text, '=')
	w.name(value, escapeName)
}

// field writes a field whose value is already encoded.
func (w *lineWriter) field(key, value string) {
	if key == "time" { // InfluxDB 1 would drop it without an error
		key = "time_"
	}
	if w.fields++; w.fields == 1 {
		w.text, w.values = append(w.text, ' '), map[string]string{}
	} else {
		w.text = append(w.text, ',')
	}
	// InfluxDB stores one value for a name. A template may repeat a value to set its type: ${payload},n=${payload.n}i.
	bare := strings.Trim(strings.TrimSuffix(value, "i"), `"`)
	if earlier, repeated := w.values[key]; repeated && earlier != bare {
		w.fail("two different values are both named %.40q; name the fields in the template, for example a=${payload.a}", key)
	}
	w.values[key] = bare
	w.name(key, escapeName)
	w.text = append(append(w.text, '='), value...)
}

func (w *lineWriter) textField(key, text string) {
	if !utf8.ValidString(text) {
		w.fail(`field %.40q is not valid UTF-8; encode it in the template, for example "${base64(payload)}"`, key)
	}
	w.field(key, `"`+escapeText.Replace(text)+`"`)
}

func (w *lineWriter) integerField(key string, value []byte) {
	number := string(bytes.TrimSpace(value))
	if number == "null" {
		return
	}
	if _, err := strconv.ParseInt(number, 10, 64); err != nil {
		w.fail("field %.40q: %.40q is not a 64-bit integer", key, number)
	}
	w.field(key, number+"i")
}

// jsonField writes a field for a JSON value, several for an object or a list, and none for null.
func (w *lineWriter) jsonField(key string, value []byte) { w.value(key, w.decode(value)) }

// object writes the fields of a JSON object.
func (w *lineWriter) object(value []byte) {
	switch v := w.decode(value).(type) {
	case nil:
	case map[string]any:
		w.value("", v)
	default:
		w.err = cmp.Or(w.err, errors.New("an unnamed field requires a JSON object; for other payloads, name the field, for example value=${payload}"))
	}
}

func (w *lineWriter) decode(text []byte) (value any) {
	if bytes.Count(text, []byte(","))+bytes.Count(text, []byte("{")) > maxDecoded {
		w.fail("the message has more than %d fields", maxFields)
		return nil
	}
	if bytes.Contains(text, []byte(`\u`)) && !utf8.Valid(jsonstring.AppendUnquoted(nil, fmt.Appendf(nil, `"%s"`, text))) {
		w.fail("a string is not valid UTF-8: it contains an unpaired surrogate") // which encoding/json would replace
		return nil
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	w.err = cmp.Or(w.err, d.Decode(&value))
	return value
}

// value flattens objects and arrays into fields, named as Telegraf does: state_values_0.
func (w *lineWriter) value(key string, value any) {
	if value != nil && (w.fields >= maxFields || len(key) > maxNameLength) {
		w.fail("the message has more than %d fields, or a field name longer than %d bytes", maxFields, maxNameLength)
	}
	if w.err != nil {
		return
	}
	prefix := key
	if key != "" {
		prefix += "_"
	}
	switch v := value.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			w.value(prefix+name, v[name])
		}
	case []any:
		for i := range v {
			w.value(prefix+strconv.Itoa(i), v[i])
		}
	case string:
		w.textField(key, v)
	case bool:
		w.field(key, strconv.FormatBool(v))
	case json.Number:
		w.number(key, v.String())
	}
}

// number writes a floating-point field, which holds integers up to 2^53.
func (w *lineWriter) number(key, text string) {
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || math.Abs(f) >= 1<<53 && !strings.ContainsAny(text, ".eE") && strconv.FormatFloat(f, 'f', 0, 64) != text {
		w.fail("field %.40q: InfluxDB would round %.40s; add i after the placeholder, or put the placeholder in quotes", key, text)
	}
	w.field(key, text)
}

func (w *lineWriter) time(text string) {
	if text == "" {
		return
	}
	if _, err := strconv.ParseInt(text, 10, 64); err != nil {
		w.fail("the timestamp %.40q is not an integer; use a value such as ${at.ns}", text)
	}
	w.text = append(append(w.text, ' '), text...)
}
