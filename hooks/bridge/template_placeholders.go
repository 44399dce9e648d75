package bridge

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Places lists the placeholders that a Template may use, in the form shown in errors. Names that are not
// message fields are for data from other systems, and are read from User Properties: "key" allows ${key},
// which reads the property "key", and "header.name" allows placeholders like ${header.Host}, which reads the
// lowercase property "header.host".
type Places []string

var messagePlaceholders = Places{
	"topic", "topic[0]", "client_id", "username", "payload", "payload.name", "properties.name", "qos", "retain", "at", "at.ms",
	"published_at", "event",
}

type field int

const (
	noField field = iota
	topicField
	levelField
	clientIDField
	usernameField
	payloadField
	valueField
	qosField
	retainField
	atField
	dateField
	epochField
	eventField
	propertyField
)

var fields = map[string]field{
	"topic": topicField, "client_id": clientIDField, "username": usernameField, "payload": payloadField,
	"qos": qosField, "retain": retainField, "at": atField, "published_at": atField, "event": eventField,
}

var units = map[string]time.Duration{"s": time.Second, "ms": time.Millisecond, "us": time.Microsecond, "ns": time.Nanosecond}

// PlaceLength returns the length of the placeholder at the start of text, from "${" to "}", or 0 if it is
// unterminated. A quoted name may contain '}'.
func PlaceLength(text string) int {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '}':
			return i + 1
		case '[':
			if _, rest, err := cutQuoted(text[i+1:]); err == nil {
				i = len(text) - len(rest) - 1
			}
		}
	}
	return 0
}

// parse parses the text between "${" and "}".
func (all Places) parse(text string) (part, error) {
	first, rest := text, ""
	if end := strings.IndexAny(text, ".["); end >= 0 {
		first, rest = text[:end], text[end:]
	}
	path, err := parsePath(rest)
	if err != nil {
		return part{}, fmt.Errorf("${%s}: %w", text, err)
	}
	if p, ok := all.find(first, path); ok {
		p.published = first == "published_at"
		return p, nil
	}
	last := len(all) - 1
	return part{}, fmt.Errorf("unknown placeholder ${%s}; the available placeholders are %s and %s", text, strings.Join(all[:last], ", "), all[last])
}

// find resolves a placeholder from its first word and the path that follows.
func (all Places) find(first string, path []step) (p part, ok bool) {
	name, isName := joinedName(path)
	f, ofMessage := fields[first]
	switch alone := slices.Contains(all, first); {
	case alone && len(path) == 0 && ofMessage:
		return part{field: f}, true
	case alone && len(path) == 0:
		return part{field: propertyField, name: first}, true
	case alone && f == payloadField:
		return part{field: valueField, path: path}, true
	case alone && f == topicField:
		return part{field: levelField, level: path[0].index}, len(path) == 1 && path[0].name == ""
	case alone && f == atField && name == "date":
		return part{field: dateField}, true
	case alone && f == atField:
		return part{field: epochField, unit: units[name]}, units[name] != 0
	case !isName || !slices.Contains(all, first+".name"):
		return part{}, false
	case first == "properties":
		return part{field: propertyField, name: name}, true
	}
	return part{field: propertyField, name: first + "." + strings.ToLower(name)}, true
}

// joinedName joins the names of a path with dots. It reports false if the path is empty or contains an index.
func joinedName(path []step) (string, bool) {
	names := make([]string, len(path))
	for i := range path {
		if names[i] = path[i].name; names[i] == "" {
			return "", false
		}
	}
	return strings.Join(names, "."), len(path) > 0
}
