package value

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/linnetmq/linnet/internal/jsonstring"
)

// Reasons why a document is not valid JSON (RFC 8259).
var (
	errCutOff   = errors.New("unexpected end of input; it may be truncated")
	errQuotes   = errors.New(`names and strings must be in double quotes, for example {"temp": 31}`)
	errNaN      = errors.New("JSON does not allow NaN or Infinity; the sender should use null")
	errBOM      = errors.New("it starts with a byte order mark; the sender should use UTF-8 without one")
	errTrailing = errors.New("unexpected data after the JSON value")
	errDeep     = errors.New("nesting exceeds 1,000 levels")
	errSyntax   = errors.New("unexpected character")
	errPlain    = errors.New("it is plain text or binary data")
)

// Document is a validated JSON document. It refers to the caller's bytes.
type Document struct {
	Text    []byte // without the white space around it
	members []member
	more    bool // the outermost object has more than indexedMembers
}

// member is a member of the outermost object, as offsets into the text.
type member struct {
	name, nameEnd, value, end int
	escaped                   bool // its name has a backslash
}

// maxRetainedMembers is the largest index that a Document reuses for the next document.
const maxRetainedMembers = 256

// indexedMembers is how many members a Document indexes. Member scans for later ones.
const indexedMembers = 10_000

// Read validates a document in one pass, and indexes the members of its outermost object. The error explains
// why it is not JSON. Zero bytes may follow an object or a list, because firmware written in C sends them.
func (d *Document) Read(text []byte) error {
	if d.members = d.members[:0]; cap(d.members) > maxRetainedMembers {
		d.members = nil
	}
	d.Text, d.more = bytes.TrimSpace(text), false
	s := scanner{text: d.Text, doc: d}
	if err := s.value(0); err != nil || s.at == len(s.text) {
		return s.describe(err)
	}
	if first := s.text[0]; first != '{' && first != '[' || len(bytes.Trim(s.text[s.at:], "\x00 \t\r\n")) > 0 {
		return s.describe(errTrailing)
	}
	d.Text = d.Text[:s.at]
	return nil
}

// Member returns the raw JSON of the named member, or nil if there is none. If the name repeats, it returns
// the last one, as Parse does.
func (d *Document) Member(name string) []byte {
	if d.more {
		if text := d.unindexedMember(name); text != nil {
			return text
		}
	}
	for i := len(d.members) - 1; i >= 0; i-- {
		if m := &d.members[i]; m.isNamed(d.Text, name) {
			return d.Text[m.value:m.end]
		}
	}
	return nil
}

// unindexedMember is Member for those after the first indexedMembers.
func (d *Document) unindexedMember(name string) (text []byte) {
	s := scanner{text: d.Text, at: d.members[indexedMembers-1].end}
	for s.next() == ',' {
		var m member
		if s.at++; s.name(&m) != nil || s.value(1) != nil { // the document has been validated
			break
		}
		if m.isNamed(d.Text, name) {
			text = d.Text[m.value:s.at]
		}
	}
	return text
}

func (m *member) isNamed(text []byte, name string) bool {
	if m.escaped {
		return unquote(text[m.name:m.nameEnd]) == name
	}
	return string(text[m.name+1:m.nameEnd-1]) == name
}

// scanner is a cursor in a JSON document.
type scanner struct {
	text    []byte
	at      int
	doc     *Document
	escaped bool // a backslash has been seen
}

// describe returns the best description of an error at the scanner's position.
func (s *scanner) describe(err error) error {
	if err == nil {
		return nil
	}
	rest := bytes.ToLower(s.text[s.at:min(len(s.text), s.at+3)])
	switch {
	case bytes.HasPrefix(s.text, []byte("\ufeff")):
		return errBOM
	case len(s.text) == 0 || s.text[0] != '{' && s.text[0] != '[':
		return errPlain
	case len(rest) == 0:
		return errCutOff
	case rest[0] == '\'':
		return errQuotes
	case errors.Is(err, errSyntax) && (string(rest) == "nan" || string(rest) == "inf"):
		return errNaN
	}
	return err
}

// next skips white space and returns the byte after it, 0 at the end.
func (s *scanner) next() byte {
	if s.at < len(s.text) && s.text[s.at] > ' ' {
		return s.text[s.at]
	}
	return s.afterSpace()
}

func (s *scanner) afterSpace() byte {
	for ; s.at < len(s.text); s.at++ {
		if b := s.text[s.at]; b > ' ' || b != ' ' && b != '\n' && b != '\t' && b != '\r' {
			return b
		}
	}
	return 0
}

// take consumes one of two bytes, if it is there.
func (s *scanner) take(one, other byte) bool {
	if s.at < len(s.text) && (s.text[s.at] == one || s.text[s.at] == other) {
		s.at++
		return true
	}
	return false
}

// value skips a value and checks it.
func (s *scanner) value(depth int) error {
	switch b := s.next(); b {
	case '"':
		return s.quoted()
	case '{', '[':
		return s.nested(b+2, depth) // the closing bracket
	case 't':
		return s.word("true")
	case 'f':
		return s.word("false")
	case 'n':
		return s.word("null")
	}
	return s.number()
}

func (s *scanner) nested(closing byte, depth int) error {
	if depth >= maxDepth {
		return errDeep
	}
	s.at++
	for more := s.next() != closing; more; more = s.take(',', ',') {
		var m member
		if closing == '}' {
			if err := s.name(&m); err != nil {
				return err
			}
		}
		if err := s.value(depth + 1); err != nil {
			return err
		}
		if m.end = s.at; depth == 0 && closing == '}' {
			if s.doc.more = len(s.doc.members) == indexedMembers; !s.doc.more {
				s.doc.members = append(s.doc.members, m)
			}
		}
		s.next()
	}
	if !s.take(closing, closing) {
		return errSyntax
	}
	return nil
}

// name skips a member's name, up to its value.
func (s *scanner) name(m *member) error {
	if b := s.next(); b == '}' {
		return errSyntax
	} else if b != '"' {
		return errQuotes
	}
	m.name, s.escaped = s.at, false
	if err := s.quoted(); err != nil {
		return err
	}
	if m.nameEnd, m.escaped = s.at, s.escaped; s.next() != ':' {
		return errSyntax
	}
	s.at++
	s.next()
	m.value = s.at
	return nil
}

func (s *scanner) word(word string) error {
	rest := s.text[s.at:]
	if len(rest) >= len(word) && string(rest[:len(word)]) == word {
		s.at += len(word)
		return nil
	}
	if len(rest) < len(word) && string(rest) == word[:len(rest)] {
		s.at = len(s.text)
	}
	return errSyntax
}

func (s *scanner) quoted() error {
	text := s.text
	for i := s.at + 1; i < len(text); i++ {
		switch b := text[i]; {
		case b > '"' && b != '\\':
		case b == '"':
			s.at = i + 1
			return nil
		case b < ' ':
			s.at = i
			return errSyntax
		case b == '\\' && i+1 < len(text):
			s.escaped = true
			if i++; !isEscape(text[i:]) {
				s.at = i
				return errSyntax
			}
		}
	}
	s.at = len(text)
	return errSyntax
}

// isEscape reports whether text begins with what may follow a backslash.
func isEscape(text []byte) bool {
	if text[0] == 'u' {
		return len(bytes.TrimLeft(text[1:min(5, len(text))], "0123456789abcdefABCDEF")) == 0
	}
	return bytes.IndexByte([]byte(`"\/bfnrt`), text[0]) >= 0
}

func (s *scanner) number() error {
	s.take('-', '-')
	if !s.take('0', '0') && !s.digits() || s.take('.', '.') && !s.digits() {
		return errSyntax
	}
	if s.take('e', 'E') {
		if s.take('+', '-'); !s.digits() {
			return errSyntax
		}
	}
	return nil
}

func (s *scanner) digits() bool {
	from, i := s.at, s.at
	for i < len(s.text) && s.text[i]-'0' <= 9 {
		i++
	}
	s.at = i
	return i > from
}

// ParsedSize estimates the memory in bytes that Parse would allocate, without building anything.
func ParsedSize(text []byte) int64 {
	const objectBytes, listBytes, memberBytes, elementBytes = 340, 40, 32, 32
	size, s := int64(len(text)), scanner{text: text}
	for s.at < len(text) {
		switch text[s.at] {
		case '"':
			if s.quoted() != nil {
				return size
			}
			continue
		case '{':
			size += objectBytes
		case '[':
			size += listBytes + elementBytes
		case ':':
			size += memberBytes
		case ',':
			size += elementBytes
		}
		s.at++
	}
	return size
}

// Parse returns the value of a validated JSON document, or of a part of one. A number is an integer if it is
// written as one. The error reports a number that is too large.
func Parse(text []byte) (any, error) {
	if first := text[0]; first == '-' || first-'0' <= 9 {
		return parseNumber(text)
	}
	s := scanner{text: text}
	return s.parse()
}

func (s *scanner) parse() (any, error) {
	first := s.next()
	from := s.at
	switch first {
	case '{':
		return s.object()
	case '[':
		return s.list()
	}
	if err := s.value(0); err != nil {
		return nil, err
	}
	switch first {
	case '"':
		return unquote(s.text[from:s.at]), nil
	case 't', 'f':
		return first == 't', nil
	case 'n':
		return nil, nil
	}
	return parseNumber(s.text[from:s.at])
}

func (s *scanner) list() (any, error) {
	list := []any{}
	for s.at++; s.next() != ']'; s.take(',', ',') {
		element, err := s.parse()
		if err != nil {
			return nil, err
		}
		list = append(list, element)
		s.next()
	}
	s.at++
	return list, nil
}

func (s *scanner) object() (any, error) {
	object := make(map[string]any)
	for s.at++; s.next() != '}'; s.take(',', ',') {
		var m member
		err := s.name(&m)
		if err != nil {
			return nil, err
		}
		if object[unquote(s.text[m.name:m.nameEnd])], err = s.parse(); err != nil {
			return nil, err
		}
		s.next()
	}
	s.at++
	return object, nil
}

func unquote(quoted []byte) string {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	return string(jsonstring.AppendUnquoted(nil, quoted))
}

// shortNumber parses a number of up to 15 digits without an exponent. Both the digits and a power
// of ten are exact in a float64 then, and so their quotient is the nearest float64.
func shortNumber(text []byte) (v any, ok bool) {
	if len(text) > 15 {
		return nil, false
	}
	digits, scale := int64(0), 0.0
	for _, b := range text {
		switch {
		case b-'0' <= 9:
			digits, scale = 10*digits+int64(b-'0'), 10*scale
		case b == '.':
			scale = 1
		case b != '-':
			return nil, false
		}
	}
	if text[0] == '-' {
		digits = -digits
	}
	if scale == 0 {
		return fromInt64(digits), true
	}
	return float64(digits) / scale, true
}

func parseNumber(text []byte) (any, error) {
	if v, ok := shortNumber(text); ok {
		return v, nil
	}
	for _, b := range text {
		if b != '.' && b <= '9' {
			continue
		}
		f, err := strconv.ParseFloat(string(text), 64)
		if err != nil {
			return nil, errTooLarge
		}
		return f, nil
	}
	if whole, err := strconv.Atoi(string(text)); err == nil {
		return whole, nil
	}
	if len(bytes.TrimPrefix(text, []byte("-"))) > maxDigits {
		return nil, errTooLarge
	}
	return Huge{string(text)}, nil
}
