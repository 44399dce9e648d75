package migrate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/suggest"
	"github.com/linnetmq/linnet/internal/textfile"
)

// jsonFile is a JSON text whose errors are reported by file and line.
type jsonFile struct {
	name string
	text []byte
}

// jsonMember is one key of an object and its unparsed value.
type jsonMember struct {
	file  *jsonFile
	path  string // the key, prefixed with those of the enclosing objects
	key   string
	value json.RawMessage
	end   int64 // where the value ends in the text
}

// errorAt creates an error that names the file and the line of an offset.
func (f *jsonFile) errorAt(offset int64, format string, args ...any) error {
	offset = min(offset, int64(len(f.text)))
	line := 1 + bytes.Count(f.text[:offset], []byte("\n"))
	return &textfile.Error{File: f.name, Line: line, Err: fmt.Errorf(format, args...)}
}

// object reads the members of the object at text[from:], after which there is
// only white space. Each key must match a known one exactly, and appear only
// once.
func (f *jsonFile) object(from int64, text []byte, prefix string, known []string) ([]jsonMember, error) {
	dec := json.NewDecoder(bytes.NewReader(text))
	here := func() int64 { return from + dec.InputOffset() }
	first, err := dec.Token()
	if err != nil {
		return nil, f.errorAt(here(), "%w", explainJSONError(err))
	}
	if first != json.Delim('{') {
		return nil, f.errorAt(here(), "expected a JSON object { ... }")
	}
	var all []jsonMember
	for dec.More() {
		token, err := dec.Token()
		if err != nil {
			return nil, f.errorAt(here(), "%w", explainJSONError(err))
		}
		key, _ := token.(string) // the decoder lets only strings be keys
		m := jsonMember{file: f, key: key, path: prefix + key}
		if err := f.checkKey(m, known, all, here()); err != nil {
			return nil, err
		}
		if err := dec.Decode(&m.value); err != nil {
			return nil, f.errorAt(here(), "key %q: %w", m.path, explainJSONError(err))
		}
		m.end = here()
		all = append(all, m)
	}
	if _, err := dec.Token(); err != nil {
		return nil, f.errorAt(here(), "%w", explainJSONError(err))
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return nil, f.errorAt(here(), "unexpected text after the closing }")
	}
	return all, nil
}

// checkKey refuses keys that are unknown or repeated.
func (f *jsonFile) checkKey(m jsonMember, known []string, before []jsonMember, at int64) error {
	for _, b := range before {
		if b.key == m.key {
			return f.errorAt(at, "duplicate key %q", m.path)
		}
	}
	if slices.Contains(known, m.key) {
		return nil
	}
	if like := suggest.Nearest(m.key, known); like != "" {
		return f.errorAt(at, "unknown key %q; did you mean %q?", m.path, like)
	}
	return f.errorAt(at, "unknown key %q; known keys: %s", m.path, strings.Join(known, ", "))
}

// explainJSONError describes an unexpected end of input in plain words.
func explainJSONError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("unexpected end of JSON input")
	}
	return err
}

func (m *jsonMember) typeError(want string) error {
	return m.file.errorAt(m.end, "key %q is %s, expected %s", m.path, m.value, want)
}

// text returns the value as a string.
func (m *jsonMember) text() (string, error) {
	var s *string
	if err := json.Unmarshal(m.value, &s); err != nil || s == nil {
		return "", m.typeError("a string")
	}
	return *s, nil
}

// bool returns the value as a boolean.
func (m *jsonMember) bool() (bool, error) {
	var b *bool
	if err := json.Unmarshal(m.value, &b); err != nil || b == nil {
		return false, m.typeError("true or false")
	}
	return *b, nil
}

// port returns the value as a port, which may be written as a number or a string. "" means none.
func (m *jsonMember) port() (string, error) {
	const want = `a port number such as "1883", or "" for none`
	s, err := m.text()
	if err != nil {
		var n int
		if json.Unmarshal(m.value, &n) != nil || string(m.value) == "null" {
			return "", m.typeError(want)
		}
		s = strconv.Itoa(n)
	}
	if s != "" && config.ValidPort(s) != nil {
		return "", m.typeError(want)
	}
	return s, nil
}
