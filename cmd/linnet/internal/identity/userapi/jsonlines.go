package userapi

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/textfile"
)

// entry is a line of an import or export. Exactly one field is set.
type entry struct {
	Role     *userdb.Role     `json:"role,omitempty"`
	Group    *userdb.Group    `json:"group,omitempty"`
	Settings *userdb.Settings `json:"settings,omitempty"`
	User     *account         `json:"user,omitempty"`
}

// write passes the entry's object to put.
func (e *entry) write(put func(userdb.Object) error) error {
	var objects []userdb.Object
	if e.Role != nil {
		objects = append(objects, e.Role)
	}
	if e.Group != nil {
		objects = append(objects, e.Group)
	}
	if e.Settings != nil {
		objects = append(objects, e.Settings)
	}
	if e.User != nil {
		objects = append(objects, &e.User.User)
	}
	if len(objects) != 1 {
		return errors.New("expected exactly one of user, group, role and settings")
	}
	return put(objects[0])
}

func entryOf(o userdb.Object) (e entry) {
	switch o := o.(type) {
	case *userdb.Role:
		e.Role = o
	case *userdb.Group:
		e.Group = o
	case *userdb.Settings:
		e.Settings = o
	case *userdb.User:
		e.User = &account{User: *o}
	}
	return e
}

// readJSONLines imports one object from each line.
func (im *importer) readJSONLines(body *bufio.Reader) error {
	limited := &io.LimitedReader{R: body}
	lines := bufio.NewReader(limited) // a Scanner would search a long line again after each read
	for n := 1; ; n++ {
		limited.N = maximumObject
		line, err := lines.ReadBytes('\n')
		last := errors.Is(err, io.EOF)
		if limited.N == 0 {
			err = fmt.Errorf("longer than %d MiB; put each object on its own line", maximumObject>>20)
		} else if err == nil || last {
			err = im.readLine(bytes.TrimSpace(line))
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		} else if last {
			return nil
		}
	}
}

// timeWithSpace matches a time as Python and SQL print it. It cannot match inside a string, where quotes are escaped.
var timeWithSpace = regexp.MustCompile(`([{,]\s*"(?:expires|certificates_from)"\s*:\s*")(\d{4}-\d\d-\d\d [^"]*)`)

// withStandardTimes converts such times to RFC 3339, by the rules for CSV.
func withStandardTimes(line []byte) []byte {
	if !bytes.ContainsRune(line, ' ') {
		return line
	}
	return timeWithSpace.ReplaceAllFunc(line, func(field []byte) []byte {
		parts := timeWithSpace.FindSubmatch(field)
		if t, err := parseTime(string(parts[2])); err == nil {
			return t.AppendFormat(bytes.Clone(parts[1]), time.RFC3339Nano)
		}
		return field // the decoder reports it
	})
}

func (im *importer) readLine(line []byte) error {
	if len(line) == 0 {
		return nil
	}
	if err := textfile.Check(line); err != nil {
		return err
	}
	line = withStandardTimes(line)
	e, err := decodeEntry(line)
	if err == nil && im.merge {
		e, err = im.merged(e, line)
	}
	if err != nil {
		return err
	}
	return im.put(e)
}

func decodeEntry(line []byte) (*entry, error) {
	e, decoder := new(entry), json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(e)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		field := strings.TrimRight(wrong.Field, ".0123456789") // without the index in a list
		return nil, fmt.Errorf("%s: unexpected %s; expected %s", field[strings.LastIndexByte(field, '.')+1:], wrong.Value, expectedForm(wrong.Type))
	}
	switch _, badTime := errors.AsType[*time.ParseError](err); {
	case badTime || err != nil && strings.HasPrefix(err.Error(), "Time."): // the error for a value that is not a string has no type
		if bytes.Contains(line, []byte(`"certificates_from"`)) {
			return nil, fmt.Errorf("expires or certificates_from: %w", errTime)
		}
		return nil, fmt.Errorf("expires: %w", errTime)
	case err != nil:
		return nil, fmt.Errorf(`%s; expected JSON Lines such as {"user":{"username":"ann"}}`, strings.TrimPrefix(err.Error(), "json: "))
	case decoder.InputOffset() != int64(len(line)):
		return nil, errors.New("unexpected text after the object; put each object on its own line")
	}
	if e.Role == nil && (e.User == nil || e.User.Rules == nil) {
		return e, nil
	}
	var given struct{ User, Role struct{ Rules allowFields } }
	if err := json.Unmarshal(line, &given); err != nil {
		return nil, err
	}
	if err := append(given.User.Rules, given.Role.Rules...).check(); err != nil {
		return nil, fmt.Errorf("rules: %w", err)
	}
	return e, nil
}

// allowFields decodes a list of rules to find those without allow, which would otherwise become deny rules.
type allowFields []struct{ Allow *bool }

func (rules allowFields) check() error {
	for i, r := range rules {
		if r.Allow == nil {
			return fmt.Errorf("rule %d lacks the field allow; set it to true or false", i+1)
		}
	}
	return nil
}

// Examples for error messages.
const (
	exampleLinks = `[{"name":"a","priority":1}]`
	exampleRules = `[{"allow":true,"action":"publish","topic":"a/#"}]`
)

// expectedForm describes the JSON for a field of an entry.
func expectedForm(t reflect.Type) string {
	switch {
	case t.Kind() == reflect.Slice:
		return expectedForm(t.Elem())
	case t == reflect.TypeFor[userdb.Link]():
		return "a list such as " + exampleLinks
	case t == reflect.TypeFor[userdb.Rule]():
		return "a list such as " + exampleRules
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Int:
		return "an integer"
	case t.Kind() == reflect.String:
		return "a string"
	}
	return "an object"
}

// merged returns the stored object with the fields of line, which e was decoded from.
func (im *importer) merged(e *entry, line []byte) (*entry, error) {
	stored, err := e.stored(im.tx)
	if errors.Is(err, userdb.ErrNotFound) {
		return e, nil
	} else if err != nil {
		return nil, err
	}
	if u, ok := stored.(*userdb.User); ok && e.User.Password != "" {
		u.PasswordHash = ""
	}
	var all, given map[string]map[string]json.RawMessage
	text, err := json.Marshal(entryOf(stored))
	if err := errors.Join(err, json.Unmarshal(text, &all), json.Unmarshal(line, &given)); err != nil {
		return nil, err
	}
	for kind, fields := range given {
		kind = strings.ToLower(kind) // encoding/json ignores case
		if all[kind] == nil {
			all[kind] = maps.Clone(fields)
		}
		for name, value := range fields {
			all[kind][strings.ToLower(name)] = value
		}
	}
	if text, err = json.Marshal(all); err != nil {
		return nil, err
	}
	return decodeEntry(text)
}

// stored returns the object that the entry replaces, or userdb.ErrNotFound.
func (e *entry) stored(tx *userdb.Tx) (userdb.Object, error) {
	switch {
	case e.User != nil:
		return tx.User(e.User.Name)
	case e.Group != nil:
		return tx.Group(e.Group.Name)
	case e.Role != nil:
		return tx.Role(e.Role.Name)
	case e.Settings != nil:
		return tx.Settings()
	}
	return nil, userdb.ErrNotFound
}
