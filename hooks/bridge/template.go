package bridge

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/linnetmq/linnet/topics"
)

// Template is a string with placeholders for parts of a message, like "site/${client_id}/${payload.state}".
// It is parsed once and is safe for concurrent use. The placeholders are:
//
//	${topic}             the topic
//	${topic[1]}          one topic level, counted from 0
//	${client_id}         the publisher's client ID
//	${username}          the publisher's username
//	${payload}           the payload
//	${payload.a.b[0]}    a value in a JSON payload; numbers are copied verbatim
//	${payload["PM2.5"]}  the same, for a name with any characters
//	${properties.name}   the first User Property of that name
//	${qos}               0, 1 or 2
//	${retain}            true or false
//	${at}                when the broker received it, like 2026-01-31T12:00:00.000Z
//	${at.date}           that day in UTC, like 2026-01-31
//	${at.s}              that time in seconds since 1970; also ms, us and ns
//	${event}             published, connected, disconnected, subscribed or unsubscribed
//
// A function may be applied to any of them:
//
//	${base64(payload)}         its bytes in Base64, with padding
//	${hex(payload)}            its bytes as lowercase hexadecimal digits
//	${truncate(payload, 100)}  at most 100 characters; if it is cut, the last is an ellipsis
//
// Missing values are empty. "$${" produces a literal "${". Use CheckPayload to detect messages that a
// template cannot render correctly.
type Template struct {
	parts []part
	use   *templateUse
}

// part is a literal string and the placeholder that follows it.
type part struct {
	text   string
	source string // the placeholder as it was written
	field  field
	level  int           // of the topic
	path   []step        // into the payload
	name   string        // of the User Property
	unit   time.Duration // of the time since 1970
	in     escapeContext // how the value is escaped

	published bool // the time is Message.PublishedAt

	function transform
	length   int // for truncate, in characters
}

// Syntax is the kind of output that a template produces. It determines how values are escaped, so that none
// can break out of its placeholder.
type Syntax int

// The syntaxes.
const (
	// Text inserts values unchanged.
	Text Syntax = iota
	// JSON produces a JSON document. A placeholder inside quotes inserts the value as string content. Any
	// other inserts a complete JSON value: a number, an object, a quoted string, or null if the value is
	// missing.
	JSON
	// Topic produces an MQTT topic. A value other than ${topic} stays within its level: '/', '+', '#' and '%'
	// become %2F, %2B, %23 and %25.
	Topic
	// URL produces a URL, with everything but letters, digits and "-._~" written as %XX.
	URL
	// RoutingKey produces an AMQP routing key, whose words are separated by dots: in ${topic} '/' becomes
	// '.', and '.' becomes '/', as RabbitMQ translates the topics of its own MQTT clients. Any other value
	// stays within its word: '.' becomes '/'.
	RoutingKey
	// Header produces an HTTP header value, with '%' and everything but printable ASCII written as %XX.
	Header
)

// TimeLayout is the layout in which targets format times, always in UTC.
const TimeLayout = "2006-01-02T15:04:05.000Z"

// ParsePayload parses the template of a payload. One that begins with '{' or '['
// is JSON, any other is text.
func ParsePayload(text string) (*Template, error) { return ParseTemplate(text, SyntaxOf(text)) }

// SyntaxOf returns JSON for a payload template that begins with '{' or '[', and Text otherwise.
func SyntaxOf(text string) Syntax {
	if start := strings.TrimLeft(text, " \t\r\n"); strings.HasPrefix(start, "{") || strings.HasPrefix(start, "[") {
		return JSON
	}
	return Text
}

// ParseTemplate parses a template. An error names the column.
func ParseTemplate(text string, syntax Syntax) (*Template, error) {
	return messagePlaceholders.Parse(text, syntax)
}

// Parse is like ParseTemplate, but allows this set of placeholders.
func (all Places) Parse(text string, syntax Syntax) (*Template, error) {
	t := &Template{}
	sample := []byte(text) // the template with sample values of equal length, for JSON validation
	quoted := false
	var literal strings.Builder
	for i := 0; i < len(text); i++ {
		switch {
		case strings.HasPrefix(text[i:], "$${"):
			literal.WriteString("${")
			copy(sample[i:], "xxx")
			i += 2
		case strings.HasPrefix(text[i:], "${"):
			length := PlaceLength(text[i:])
			if length == 0 {
				return nil, fmt.Errorf("column %d: ${ has no closing }; for a literal ${, use $${", column(text, i))
			}
			p, err := all.parseCall(text[i+2 : i+length-1])
			if err != nil {
				return nil, fmt.Errorf("column %d: %w", column(text, i), err)
			}
			p.text, p.in = literal.String(), escapeContextOf(syntax, p.field == topicField && !p.encodes(), quoted)
			p.source = text[i : i+length]
			t.parts = append(t.parts, p)
			literal.Reset()
			copy(sample[i:], sampleValue(length, quoted))
			i += length - 1
		default:
			if text[i] == '\\' && quoted && i+1 < len(text) { // the escaped character does not end the string
				literal.WriteByte(text[i])
				i++
			} else if text[i] == '"' {
				quoted = !quoted
			}
			literal.WriteByte(text[i])
		}
	}
	if literal.Len() > 0 || len(t.parts) == 0 {
		t.parts = append(t.parts, part{text: literal.String()})
	}
	if syntax == JSON {
		if err := checkJSON(text, sample); err != nil {
			return nil, err
		}
	}
	t.use = &templateUse{filled: make([]atomic.Bool, len(t.parts))}
	return t, nil
}

// sampleValue returns the substitute for a placeholder when a template is validated as JSON. Inside quotes it
// is string content. Elsewhere it is an array, which cannot merge with adjacent characters or be a member
// name; with a number, "1${qos}" would be valid.
func sampleValue(length int, quoted bool) string {
	if quoted {
		return strings.Repeat("1", length)
	}
	return "[" + strings.Repeat("1", length-2) + "]"
}

// column converts a byte offset to a column in characters, counted from 1.
func column(text string, i int) int { return utf8.RuneCountInString(text[:i]) + 1 }

func checkJSON(text string, sample []byte) error {
	var value any
	err := json.Unmarshal(sample, &value)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		at := min(max(int(syntax.Offset)-1, 0), len(text))
		return fmt.Errorf("column %d: invalid JSON: %w", column(text, at), err)
	}
	return nil
}

// Constant returns the template's text and true if it has no placeholders.
func (t *Template) Constant() (string, bool) {
	return t.parts[0].text, len(t.parts) == 1 && t.parts[0].field == noField
}

// Text renders the template for a message.
func (t *Template) Text(m *Message) string {
	if text, ok := t.Constant(); ok {
		return text
	}
	return string(t.Append(nil, m))
}

// Append appends the template, rendered for a message.
func (t *Template) Append(dst []byte, m *Message) []byte {
	for i := range t.parts {
		p := &t.parts[i]
		dst = append(dst, p.text...)
		if p.in == jsonValue {
			dst = p.appendJSON(dst, m)
			continue
		}
		start := len(dst)
		dst = escape(p.appendText(dst, m), start, p.in)
	}
	return dst
}

// appendArgument appends the raw value, before any function is applied.
func (p *part) appendArgument(dst []byte, m *Message) []byte {
	switch p.field {
	case noField:
	case topicField:
		return append(dst, m.Topic...)
	case levelField:
		level, _ := topics.Level(m.Topic, p.level)
		return append(dst, level...)
	case clientIDField:
		return append(dst, m.ClientID...)
	case usernameField:
		return append(dst, m.Username...)
	case payloadField:
		if p.in == jsonString || p.in == jsonValue {
			return append(dst, m.text()...)
		}
		return append(dst, m.Payload...)
	case valueField:
		return appendUnquoted(dst, find(m.text(), p.path))
	case qosField:
		return append(dst, '0'+m.QoS)
	case retainField:
		return strconv.AppendBool(dst, m.Retain)
	case atField:
		if at := p.timeOf(m); !at.IsZero() {
			return at.UTC().AppendFormat(dst, TimeLayout)
		}
	case dateField:
		if at := p.timeOf(m); !at.IsZero() {
			return at.UTC().AppendFormat(dst, time.DateOnly)
		}
	case epochField:
		if at := p.timeOf(m); !at.IsZero() {
			return strconv.AppendInt(dst, at.UnixNano()/int64(p.unit), 10) //arch:ok it is told
		}
	case eventField:
		return append(dst, m.Event...)
	case propertyField:
		for _, u := range m.Properties.User {
			if u.Key == p.name {
				return append(dst, u.Value...)
			}
		}
	}
	return dst
}

// appendJSON appends a value as JSON.
func (p *part) appendJSON(dst []byte, m *Message) []byte {
	if p.function != noFunction {
		if !p.exists(m) {
			return append(dst, "null"...)
		}
		return p.appendString(dst, m)
	}
	switch p.field {
	case qosField, retainField:
		return p.appendText(dst, m)
	case epochField:
		if !p.timeOf(m).IsZero() {
			return p.appendText(dst, m)
		}
	case payloadField:
		if text := wholeJSON(m.text()); text != nil {
			return append(dst, text...)
		}
	case valueField:
		if value := find(m.text(), p.path); json.Valid(value) {
			return append(dst, value...)
		}
		return append(dst, "null"...)
	default:
	}
	start := len(dst)
	if dst = p.appendString(dst, m); len(dst) == start+len(`""`) && p.field != payloadField {
		return append(dst[:start], "null"...)
	}
	return dst
}

// appendString appends a value as a JSON string.
func (p *part) appendString(dst []byte, m *Message) []byte {
	start := len(dst) + 1
	return append(escape(p.appendText(append(dst, '"'), m), start, jsonString), '"')
}

// exists reports whether the message has the value.
func (p *part) exists(m *Message) bool {
	if p.field == valueField {
		value := find(m.text(), p.path)
		return len(value) > 0 && string(value) != "null"
	}
	return p.field == payloadField || len(p.appendArgument(nil, m)) > 0
}
