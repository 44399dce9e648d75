package config

import (
	"encoding/json"
	"strings"
)

// schema is a JSON Schema.
type schema map[string]any

// Schema is the JSON Schema of the file, for editors, in JSON.
func Schema() string {
	root := schemaOf(Group(Default().keys()))
	root["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	root["patternProperties"] = schema{extensionKey.String(): true}
	root["title"] = "Linnet"
	root["description"] = "Configuration file of the Linnet MQTT broker"
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(root); err != nil {
		panic("config: the schema is not JSON: " + err.Error()) // the table is wrong
	}
	return b.String()
}

func schemaOf(v Value) schema {
	switch v := v.(type) {
	case *Scalar:
		s := v.schema()
		if v.def != "" {
			s["default"] = defaultOf(v)
		}
		return s
	case *stringList:
		return schema{"type": "array", "items": schema{"type": "string"}}
	case *mappingList:
		return schema{"type": "array", "items": schemaOf(Group(v.fresh()))}
	case *group:
		properties := schema{}
		for i := range v.keys {
			k := &v.keys[i]
			p := schemaOf(k.Value)
			p["description"] = k.doc
			properties[k.Name] = p
		}
		// A mapping whose keys are all commented out is null.
		return schema{"type": []string{"object", "null"}, "properties": properties, "additionalProperties": false}
	}
	return nil
}

// defaultOf is a scalar's default in JSON.
func defaultOf(s *Scalar) any {
	if s.plain {
		return json.RawMessage(s.def)
	}
	return s.def
}
