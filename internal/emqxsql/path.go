package emqxsql

import (
	"maps"
	"slices"
)

// step is a part of a name like payload.list[1]: a key, or a list index. Indexes start at 1, and negative
// ones count from the end.
type step struct {
	key   string
	index int
	isKey bool
}

// position returns the zero-based index of the step in a list of the given length, or -1 if it is out of
// range.
func (s step) position(length int) int {
	i := s.index - 1
	if s.index < 0 {
		i = length + s.index
	}
	if i < 0 || i >= length {
		return -1
	}
	return i
}

// get follows a path, as emqx_rule_maps:nested_get does. Strings on the way are read as JSON.
func (e *evaluation) get(v any, path []step) any {
	for _, s := range path {
		for text, ok := v.(string); ok; text, ok = v.(string) {
			v, _ = e.decode(text)
		}
		fields, _ := v.(object)
		list, _ := v.([]any)
		if s.isKey {
			_, v = fields.find(s.key)
		} else if i := s.position(len(list)); i >= 0 {
			v = list[i]
		} else {
			return undefined
		}
	}
	return v
}

// put returns a copy of a term with a value at a path, as emqx_rule_maps:nested_put does.
func (e *evaluation) put(into any, path []step, v any) any {
	if len(path) == 0 {
		return v
	}
	v = e.put(e.get(into, path[:1]), path[1:], v)
	if s := path[0]; s.isKey {
		old, _ := into.(object)
		e.spend(16 * len(old))
		key, _ := old.find(s.key)
		fields := object{}
		maps.Copy(fields, old)
		fields[key] = v
		return fields
	}
	list, ok := into.([]any)
	if !ok {
		return []any{v}
	}
	if i := path[0].position(len(list)); i >= 0 && e.spend(16*len(list)) {
		list = slices.Clone(list)
		list[i] = v
	}
	return list
}

// read returns the value of a name in a row. Unlike other strings, the payload must be JSON if it has a path.
func (e *evaluation) read(row object, path []step) any {
	if path[0].key == "payload" && len(path) > 1 {
		if _, payload := row.find(atomKey + "payload"); payload != undefined {
			return e.get(e.payload(payload), path[1:])
		}
	}
	return e.get(row, path)
}

// payload decodes the payload, once for each message.
func (e *evaluation) payload(v any) any {
	if !is[string](v) {
		return v
	}
	if e.decoded == nil {
		e.decoded = e.mustDecode(v)
	}
	return e.decoded
}
