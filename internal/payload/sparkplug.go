package payload

import (
	"bytes"
	"fmt"
	"strconv"
)

// The numbers of fields and types in the sparkplug files are those of Sparkplug 3.0,
// section 6.4.1, "Google Protocol Buffer Schema", and 6.4.16, "Data Types".

// maxNameBytes bounds the total length of metric names in the JSON output, which the payload size does not: a
// four-byte alias can expand to a name of hundreds of bytes.
const maxNameBytes = 8 * MaximumSize

// Sparkplug decodes a Sparkplug B payload without a birth certificate. The result is a map of
// timestamp, seq, uuid and body, where present, plus two forms of its metrics:
//
//	metrics  a map from the name of each to its last value; a current one wins over a historical one
//	list     all in their order, each a map of name, alias, timestamp, datatype, value and the rest
//
// A metric without a name is listed under its alias, and an integer whose sign depends on a missing
// data type is nil. In both cases the result has birth_unknown. Use a Decoder to get names and
// types from the birth certificates.
func Sparkplug(b []byte) (any, error) { return new(sparkplugReader).read(b, nil) }

// sparkplugReader decodes one payload.
type sparkplugReader struct {
	names      int  // total length of the metrics' names
	incomplete bool // a name or a type that matters is unknown
	untyped    bool // the sign of an integer is unknown
}

func (r *sparkplugReader) read(b []byte, defs *scope) (any, error) {
	value, err := decode("Sparkplug B", b, func() (any, error) {
		out, metrics := map[string]any{}, newMetrics()
		err := eachField(b, func(f field) error {
			switch f.id {
			case 1:
				out["timestamp"] = unsigned(f.number)
			case 2:
				return r.metric(metrics, f.bytes, defs, 0)
			case 3:
				out["seq"] = unsigned(f.number)
			case 4:
				out["uuid"] = string(f.bytes)
			case 5:
				out["body"] = bytes.Clone(f.bytes)
			}
			return nil
		})
		if out["metrics"], out["list"] = metrics.values, metrics.list; r.incomplete {
			out["birth_unknown"] = true
		}
		return out, err
	})
	if r.names > maxNameBytes {
		return nil, fmt.Errorf("the payload's metric names total %d bytes, which exceeds the limit of %d", r.names, maxNameBytes)
	}
	return value, err
}

// metrics holds the metrics of a payload or a template.
type metrics struct {
	values  map[string]any
	list    []any
	current map[string]bool // the keys with a value that is not historical; nil until the first historical one
}

func newMetrics() *metrics { return &metrics{values: map[string]any{}, list: []any{}} }

func (r *sparkplugReader) metric(to *metrics, b []byte, defs *scope, depth int) error {
	var m definition
	var value, properties field
	entry := map[string]any{}
	err := eachField(b, func(f field) (err error) {
		switch f.id {
		case 3:
			entry["timestamp"] = unsigned(f.number)
		case 5, 6, 7:
			entry[[]string{"is_historical", "is_transient", "is_null"}[f.id-5]] = f.number != 0
		case 8:
			entry["metadata"], err = metadata(f.bytes)
		case 9:
			properties = f
		case 10, 11, 12, 13, 14, 15, 16, 17, 18:
			value = f
		default:
			m.set(f)
		}
		return err
	})
	if err != nil {
		return err
	}
	defs.complete(&m)
	key := r.describe(&m, entry)
	if properties.id != 0 {
		if entry["properties"], err = r.properties(properties.bytes, m.nested, depth+1); err != nil {
			return err
		}
	}
	if null, _ := entry["is_null"].(bool); null {
		value = field{}
	}
	if entry["value"], err = r.metricValue(value, &m, depth); err != nil {
		return err
	}
	if m.datatype.signUnknown(value, 10) {
		entry["raw_value"] = unsigned(value.number)
	}
	to.add(key, entry)
	return nil
}

// describe adds a metric's name, alias and type to its entry, and returns its key.
func (r *sparkplugReader) describe(m *definition, entry map[string]any) (key string) {
	if m.datatype != 0 {
		entry["datatype"] = m.datatype.String()
	}
	if m.aliased {
		entry["alias"] = unsigned(m.alias)
	}
	switch r.names += len(m.name); {
	case m.name != "":
		entry["name"] = m.name
	case m.aliased:
		r.incomplete = true
		return strconv.FormatUint(m.alias, 10)
	}
	return m.name
}

// add adds a metric. The schema says of is_historical that such a value "should not update real time tag".
func (m *metrics) add(key string, entry map[string]any) {
	m.list = append(m.list, entry)
	historical, _ := entry["is_historical"].(bool)
	if historical && m.current == nil {
		m.current = make(map[string]bool, len(m.values))
		for earlier := range m.values {
			m.current[earlier] = true
		}
	}
	if historical && m.current[key] {
		return
	}
	if m.values[key] = entry["value"]; !historical && m.current != nil {
		m.current[key] = true
	}
}

func (r *sparkplugReader) metricValue(f field, m *definition, depth int) (any, error) {
	switch f.id {
	case 16:
		r.incomplete = r.incomplete || m.datatype == 0 // the bytes may be an array
		return m.datatype.array(f.bytes)
	case 17:
		return r.dataSet(f.bytes, m.nested)
	case 18:
		return r.template(f.bytes, m.nested, depth+1)
	default:
		return r.scalar(m.datatype, f, 10), nil
	}
}

// scalar is like datatype.scalar, but returns nil for an integer of unknown sign.
func (r *sparkplugReader) scalar(t datatype, f field, first int) any {
	if t.signUnknown(f, first) {
		r.incomplete, r.untyped = true, true
		return nil
	}
	return t.scalar(f, first)
}

var metadataNames = []string{1: "is_multi_part", "content_type", "size", "seq", "file_name", "file_type", "md5", "description"}

func metadata(b []byte) (any, error) {
	out := map[string]any{}
	return out, eachField(b, func(f field) error {
		switch f.id {
		case 1:
			out[metadataNames[f.id]] = f.number != 0
		case 3, 4:
			out[metadataNames[f.id]] = unsigned(f.number)
		case 2, 5, 6, 7, 8:
			out[metadataNames[f.id]] = string(f.bytes)
		}
		return nil
	})
}

// eachProperty calls f for the properties of a PropertySet. It skips keys without a value, and
// values without a key.
func eachProperty(b []byte, f func(name string, t datatype, value field) error) error {
	var keys, values [][]byte
	err := eachField(b, func(f field) error {
		switch f.id {
		case 1:
			keys = append(keys, f.bytes)
		case 2:
			values = append(values, f.bytes)
		}
		return nil
	})
	for i := 0; i < min(len(keys), len(values)) && err == nil; i++ {
		var t datatype
		var value field
		err = eachField(values[i], func(f field) error {
			if f.id == 1 {
				t = datatype(f.number)
			} else if f.id >= 3 && f.id <= 10 {
				value = f
			}
			return nil
		})
		if err == nil {
			err = f(string(keys[i]), t, value)
		}
	}
	return err
}

// properties returns a PropertySet as a map.
func (r *sparkplugReader) properties(b []byte, defs *scope, depth int) (any, error) {
	if depth >= maxDepth {
		return nil, errDepth
	}
	out := map[string]any{}
	return out, eachProperty(b, func(name string, t datatype, value field) (err error) {
		switch value.id {
		case 9:
			out[name], err = r.properties(value.bytes, nil, depth+1)
		case 10:
			sets := []any{}
			err = eachField(value.bytes, func(f field) error {
				set, err := r.properties(f.bytes, nil, depth+1)
				sets = append(sets, set)
				return err
			})
			out[name] = sets
		default:
			if t = defs.typeOf(kindProperty, name, t); t == 0 && name == "Quality" { // the specification fixes its type
				t = typeInt32
			}
			out[name] = r.scalar(t, value, 3)
		}
		return err
	})
}

// template returns a map of version, template_ref, is_definition, parameters and metrics, the
// last two as maps from names to values.
func (r *sparkplugReader) template(b []byte, defs *scope, depth int) (any, error) {
	if depth >= maxDepth {
		return nil, errDepth
	}
	members, parameters := newMetrics(), map[string]any{}
	out := map[string]any{"metrics": members.values, "parameters": parameters}
	return out, eachField(b, func(f field) error {
		switch f.id {
		case 1:
			out["version"] = string(f.bytes)
		case 2:
			return r.metric(members, f.bytes, defs, depth)
		case 3:
			name, t, value, err := readParameter(f.bytes)
			parameters[name] = r.scalar(defs.typeOf(kindParameter, name, t), value, 3)
			return err
		case 4:
			out["template_ref"] = string(f.bytes)
		case 5:
			out["is_definition"] = f.number != 0
		}
		return nil
	})
}

func readParameter(b []byte) (name string, t datatype, value field, err error) {
	err = eachField(b, func(f field) error {
		switch f.id {
		case 1:
			name = string(f.bytes)
		case 2:
			t = datatype(f.number)
		default:
			value = f
		}
		return nil
	})
	return name, t, value, err
}
