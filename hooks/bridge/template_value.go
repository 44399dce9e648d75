package bridge

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/linnetmq/linnet/internal/jsonstring"
)

// step is one element of a JSON path: a member name, or an array index if name is "".
type step struct {
	name  string
	index int
	// joined is name joined with the names of the following dotted steps, because PM2.5 may be a single
	// member name.
	joined string
}

var (
	errBrackets = errors.New(`expected a zero-based index or a quoted name between [ and ], for example ["PM2.5"]`)
	errDot      = errors.New("expected a name after each dot, for example payload.state.temp")
)

// parsePath parses a path like `.state.values[0]["PM2.5"]`.
func parsePath(text string) ([]step, error) {
	var path []step
	dotted := 0 // start of the steps separated only by dots
	for text != "" {
		if rest, ok := strings.CutPrefix(text, "["); ok {
			next, after, err := cutBrackets(rest)
			if err != nil {
				return nil, err
			}
			path, text, dotted = append(path, next), after, len(path)+1
			continue
		}
		end := strings.IndexAny(text[1:], ".[") + 1
		if end == 0 {
			end = len(text)
		}
		if text[0] != '.' || end == 1 {
			return nil, errDot
		}
		path, text = append(path, step{name: text[1:end]}), text[end:]
		for i := dotted; i < len(path)-1; i++ {
			path[i].joined, _ = joinedName(path[i:])
		}
	}
	return path, nil
}

// cutBrackets parses the step after a '['.
func cutBrackets(text string) (next step, rest string, err error) {
	if name, after, err := cutQuoted(text); err == nil && name != "" && strings.HasPrefix(after, "]") {
		return step{name: name}, after[1:], nil
	}
	digits, rest, _ := strings.Cut(text, "]")
	index, err := strconv.ParseUint(digits, 10, 31)
	if err != nil {
		return step{}, "", errBrackets
	}
	return step{index: int(index)}, rest, nil
}

// cutQuoted parses a name in double quotes, with JSON escapes, or in single quotes, without escapes.
func cutQuoted(text string) (name, rest string, err error) {
	if inner, ok := strings.CutPrefix(text, "'"); ok {
		if name, rest, ok = strings.Cut(inner, "'"); ok {
			return name, rest, nil
		}
	}
	s := scanner{text: []byte(text)}
	if !s.quoted() || json.Unmarshal(s.text[:s.at], &name) != nil {
		return "", "", errBrackets
	}
	return name, text[s.at:], nil
}

// find returns the raw JSON of the value at path, or nil if there is none. It scans only as far as necessary,
// so the document and the value may be invalid JSON.
func find(text []byte, path []step) []byte {
	s := scanner{text: text}
	for i := 0; i < len(path); i++ {
		start, name, joined := s.at, path[i].name, path[i].joined
		for !s.enter(name, path[i].index) {
			if len(name) >= len(joined) {
				return nil
			}
			i++
			s.at, name = start, joined[:len(name)+len(".")+len(path[i].name)]
		}
	}
	s.space()
	start := s.at
	if !s.value() || len(path) > 0 && s.at == len(text) { // the enclosing value is truncated
		return nil
	}
	return text[start:s.at]
}

// appendUnquoted appends a JSON value, unquoting strings. It appends nothing for null.
func appendUnquoted(dst, value []byte) []byte {
	if len(value) == 0 || string(value) == "null" {
		return dst
	}
	if value[0] != '"' {
		return append(dst, value...)
	}
	return jsonstring.AppendUnquoted(dst, value)
}

// scanner is a cursor in a JSON document.
type scanner struct {
	text []byte
	at   int
}

func (s *scanner) space() {
	for s.at < len(s.text) && (s.text[s.at] == ' ' || s.text[s.at] == '\n' || s.text[s.at] == '\t' || s.text[s.at] == '\r') {
		s.at++
	}
}

// take skips white space and the character b, if it is there.
func (s *scanner) take(b byte) bool {
	s.space()
	if s.at < len(s.text) && s.text[s.at] == b {
		s.at++
		return true
	}
	return false
}

// enter advances to the named member or, if name is empty, to the array element at index.
func (s *scanner) enter(name string, index int) bool {
	if name == "" {
		if !s.take('[') {
			return false
		}
		for range index {
			if !s.value() || !s.take(',') {
				return false
			}
		}
		return true
	}
	return s.take('{') && s.member(name)
}

// member advances to the value of an object's member. If the name repeats, the last one applies, as it does
// for most programs that read the same payload (RFC 8259, section 4).
func (s *scanner) member(name string) bool {
	found := 0
	for more := true; more; more = s.value() && s.take(',') {
		s.space()
		start := s.at
		if !s.quoted() {
			break
		}
		quoted := s.text[start:s.at]
		if !s.take(':') {
			break
		}
		if !sameName(quoted, name) {
			continue
		}
		if found == 0 && !mayRepeat(quoted, s.text[s.at:]) {
			return true
		}
		found = s.at
	}
	s.at = found
	return found > 0
}

// mayRepeat reports whether a name in quotes may occur in rest, in any spelling. It is much faster than
// scanning rest; see BenchmarkTemplate.
func mayRepeat(quoted, rest []byte) bool {
	if bytes.Contains(rest, quoted[1:]) { // searching for a quote first would be slow
		return true
	}
	for _, b := range quoted {
		if b == '\\' || b == '/' || b >= utf8.RuneSelf { //arch:ok JSON may escape a slash
			return true
		}
	}
	for { // only \u0020 to \u007f can spell the other characters differently
		i := bytes.IndexByte(rest, '\\')
		if rest = rest[i+1:]; i < 0 || len(rest) < len("u0020") {
			return false
		}
		if string(rest[:3]) == "u00" && rest[3] < '8' {
			return true
		}
	}
}

func sameName(quoted []byte, name string) bool {
	if inner := quoted[1 : len(quoted)-1]; bytes.IndexByte(inner, '\\') < 0 {
		return string(inner) == name
	}
	var text string
	return json.Unmarshal(quoted, &text) == nil && text == name
}

// quoted skips a quoted string.
func (s *scanner) quoted() bool {
	if s.at >= len(s.text) || s.text[s.at] != '"' {
		return false
	}
	for i := s.at + 1; i < len(s.text); i++ {
		switch s.text[i] {
		case '\\':
			i++
		case '"':
			s.at = i + 1
			return true
		}
	}
	return false
}

// value skips one value, including any nested values.
func (s *scanner) value() bool {
	s.space()
	start := s.at
	for depth := 0; s.at < len(s.text); {
		switch s.text[s.at] {
		case '"':
			if !s.quoted() {
				return false
			}
		case '{', '[':
			depth++
			s.at++
		case '}', ']':
			if depth == 0 {
				return s.at > start
			}
			depth--
			s.at++
		case ',', ':', ' ', '\n', '\t', '\r':
			if depth == 0 {
				return s.at > start
			}
			s.at++
			continue
		default:
			s.at++
			continue
		}
		if depth == 0 {
			return true
		}
	}
	return s.at > start
}
