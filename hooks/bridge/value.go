package bridge

import (
	"github.com/linnetmq/linnet/topics"
)

// Value is one placeholder of a Template, for targets that pass values separately from the surrounding text,
// such as SQL parameters.
type Value struct{ part part }

// Values splits a template: literals[i] precedes values[i], and the last literal follows them
// all.
func (t *Template) Values() (literals []string, values []Value) {
	for _, p := range t.parts {
		literals = append(literals, p.text)
		if p.field != noField {
			values = append(values, Value{p})
		}
	}
	if len(literals) == len(values) {
		literals = append(literals, "")
	}
	return literals, values
}

// Of evaluates the placeholder for a message. It returns a bool, a time.Time, or a number or string as
// []byte, which may alias the message. It returns nil if the value is missing.
func (v *Value) Of(m *Message) any {
	p := &v.part
	if p.function != noFunction {
		if !p.exists(m) {
			return nil
		}
		return p.appendText([]byte{}, m)
	}
	switch p.field {
	case noField:
		return nil
	case retainField:
		return m.Retain
	case atField:
		if at := p.timeOf(m); !at.IsZero() {
			return at.UTC()
		}
		return nil
	case payloadField:
		if m.Payload == nil {
			return []byte{}
		}
		return m.Payload
	case levelField:
		if _, ok := topics.Level(m.Topic, p.level); !ok {
			return nil
		}
		return p.appendText([]byte{}, m)
	case valueField:
		return valueOf(find(m.text(), p.path))
	default:
		if text := p.appendText(nil, m); len(text) > 0 {
			return text
		}
		return nil
	}
}

// JSON evaluates the placeholder as JSON, so strings are quoted. It returns nil if the value is missing. A
// whole payload that cannot be decoded is returned as it was published, so that the target refuses it instead
// of storing its bytes as a string.
func (v *Value) JSON(m *Message) []byte {
	if v.part.field == payloadField && v.part.function == noFunction {
		if published, err := m.readable(); err != nil {
			return published
		}
	}
	if text := v.part.appendJSON(nil, m); string(text) != "null" {
		return text
	}
	return nil
}

// valueOf converts raw JSON to the types that Of returns.
func valueOf(text []byte) any {
	switch string(text) {
	case "", "null":
		return nil
	case "true", "false":
		return len(text) == len("true")
	}
	return appendUnquoted([]byte{}, text)
}
