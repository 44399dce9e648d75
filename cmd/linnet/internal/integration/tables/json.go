package tables

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// readJSON reads an object with a member for each key, or a list of objects.
func readJSON(found *rows, text []byte, key string) error {
	var whole json.RawMessage
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, &whole)); ok {
		return fmt.Errorf("line %d: invalid JSON: %w", 1+bytes.Count(text[:min(syntax.Offset, int64(len(text)))], []byte("\n")), syntax)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	opening, err := d.Token()
	if opening != json.Delim('{') && opening != json.Delim('[') {
		return errors.New("expected a JSON object or list")
	}
	for number := 1; err == nil && d.More(); number++ {
		var name json.Token
		var row json.RawMessage
		if opening == json.Delim('{') {
			name, err = d.Token()
		}
		if err == nil {
			err = d.Decode(&row)
		}
		if err == nil && number == 1 {
			found.columns = fieldsOf(row)
		}
		if err == nil && name == nil {
			name, err = found.keyIn(row, key, number)
		}
		if err == nil {
			digits, _ := name.(json.Number)
			err = found.add(fmt.Sprint(name), []byte(digits), row)
		}
		if err != nil {
			err = fmt.Errorf("row %d: %w", number, err)
		}
	}
	if opening == json.Delim('{') {
		found.checkWrapper(key)
	} else if key == "" {
		found.checkDefaultKey()
	}
	return err
}

// fieldsOf returns the field names of an object in order, or nil if row is not an object.
func fieldsOf(row []byte) (names []string) {
	d := json.NewDecoder(bytes.NewReader(row))
	if opening, _ := d.Token(); opening != json.Delim('{') {
		return nil
	}
	for d.More() {
		name, _ := d.Token() // the JSON was validated
		if d.Decode(new(json.RawMessage)) != nil {
			break
		}
		names = append(names, fmt.Sprint(name))
	}
	return names
}

// keyIn returns the value of an object's member: the first, if key is "".
func (r *rows) keyIn(row []byte, key string, number int) (any, error) {
	d := json.NewDecoder(bytes.NewReader(row))
	d.UseNumber()
	if opening, _ := d.Token(); opening != json.Delim('{') {
		return nil, errors.New(`expected an object, such as {"id": "pump7", "room": "cellar"}`)
	}
	for d.More() {
		var value any
		name, _ := d.Token() // the JSON was validated
		if d.Decode(&value) != nil || value == nil || key != "" && name != key {
			continue
		}
		if number == 1 {
			r.keyName = fmt.Sprint(name)
		} else if name != r.keyName {
			r.warn("key", "row %d is keyed by its first field, %s, but row 1 by %s; set key to the identifying field", number, excerpt(fmt.Sprint(name)), excerpt(r.keyName))
		}
		return value, nil
	}
	return nil, fmt.Errorf("the key field %s is missing", key)
}

// checkDefaultKey warns if the first field of a list's objects does not look like their identifier. The
// members of a JSON object have no order, and tools sort them.
func (r *rows) checkDefaultKey() {
	isID := func(name string) bool {
		return strings.EqualFold(name, "id") || strings.HasSuffix(strings.ToLower(name), "_id") || strings.HasSuffix(name, "Id")
	}
	if i := slices.IndexFunc(r.columns, isID); i >= 0 && !isID(r.keyName) {
		r.warn("key", "rows are keyed by their first field, %s, not by %s; set key to the identifying field", excerpt(r.keyName), excerpt(r.columns[i]))
	}
}

// checkWrapper warns about an object like {"devices": [...]}, whose list was meant to be the table.
func (r *rows) checkWrapper(key string) {
	const maxMembers = 3 // the list, and perhaps a version and a count
	if len(r.byKey) > maxMembers {
		return
	}
	var lists []string
	for name, row := range r.byKey {
		if row[0] == '[' && bytes.HasPrefix(bytes.TrimSpace(row[1:]), []byte("{")) {
			lists = append(lists, name)
		}
	}
	if len(lists) == 1 || len(lists) > 1 && key != "" {
		r.warn("wrapper", "the list %s is read as a single row; if its elements are the rows, make that list the top-level value of the file", excerpt(slices.Min(lists)))
	}
}
