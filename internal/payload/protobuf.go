package payload

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Decode returns a message as a map keyed by the schema's field names. A field that is not sent
// has its default, unless the schema distinguishes unset from default, as for optional fields
// and messages: then it is missing. An enum becomes its name, a Timestamp an RFC 3339 string.
// A Struct, Value or ListValue becomes the JSON value that it stands for. Unknown fields are left out.
func (s *Schema) Decode(b []byte) (any, error) {
	return decode("a Protobuf message "+s.Name(), b, func() (any, error) {
		message := dynamicpb.NewMessage(s.message)
		if err := (proto.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxDepth}).Unmarshal(b, message); err != nil {
			return nil, err
		}
		var r messageReader
		value := r.message(message)
		if r.fields > maxFields {
			return nil, fmt.Errorf("more than %d fields, including those with default values", maxFields)
		}
		return value, nil
	})
}

// maxFields bounds memory use, which the payload size does not: two bytes can expand to a message with all
// its default values.
const maxFields = 1 << 20

// messageReader turns messages into maps, and counts their fields.
type messageReader struct{ fields int }

func (r *messageReader) message(m protoreflect.Message) any {
	fields := m.Descriptor().Fields()
	if m.Descriptor().FullName() == "google.protobuf.Timestamp" {
		return time.Unix(m.Get(fields.Get(0)).Int(), m.Get(fields.Get(1)).Int()).UTC().Format(time.RFC3339Nano)
	}
	if r.fields += fields.Len(); r.fields > maxFields {
		return nil
	}
	switch m.Descriptor().FullName() { // protobuf.dev/programming-guides/json
	case "google.protobuf.Struct", "google.protobuf.ListValue":
		if fields.Len() == 1 {
			return r.field(fields.Get(0), m.Get(fields.Get(0)))
		}
	case "google.protobuf.Value":
		var value any // stays nil for null_value
		m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
			if f.Enum() == nil {
				value = r.field(f, v)
			}
			return true
		})
		return value
	}
	out := make(map[string]any, fields.Len())
	for i := range fields.Len() {
		if f := fields.Get(i); m.Has(f) || !f.HasPresence() {
			out[string(f.Name())] = r.field(f, m.Get(f))
		}
	}
	return out
}

func (r *messageReader) field(f protoreflect.FieldDescriptor, v protoreflect.Value) any {
	switch {
	case f.IsMap():
		pairs := make(map[string]any, v.Map().Len())
		v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
			pairs[key.String()] = r.value(f.MapValue(), value)
			return true
		})
		return pairs
	case f.IsList():
		list := make([]any, v.List().Len())
		for i := range list {
			list[i] = r.value(f, v.List().Get(i))
		}
		return list
	}
	return r.value(f, v)
}

func (r *messageReader) value(f protoreflect.FieldDescriptor, v protoreflect.Value) any {
	switch value := v.Interface().(type) {
	case protoreflect.Message:
		return r.message(value)
	case protoreflect.EnumNumber:
		if known := f.Enum().Values().ByNumber(value); known != nil {
			return string(known.Name())
		}
		return int64(value)
	case int32, int64:
		return v.Int()
	case uint32, uint64:
		return unsigned(v.Uint())
	case float32:
		return single(value)
	case float64:
		return double(value)
	case []byte:
		return append([]byte{}, value...)
	default: // bool, string
		return value
	}
}
