package erlang

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Form is a term of a file, and the line on which it begins.
type Form struct {
	Term any
	Line int
}

// Consult reads terms that each end with a period, like Erlang's file:consult. An error begins with the name
// and the line. https://www.erlang.org/doc/system/data_types.html
func Consult(name, text string) ([]Form, error) {
	var all []Form
	p := &parser{rest: text, line: 1}
	for p.skip(); p.rest != ""; p.skip() {
		line := p.line
		term, err := p.term(0)
		if err == nil && !p.accept(".") {
			p.line, err = line, errors.New("missing period after this term")
		}
		if err != nil {
			return nil, &textfile.Error{File: name, Line: p.line, Err: err}
		}
		all = append(all, Form{term, line})
	}
	return all, nil
}

type parser struct {
	rest string
	line int
}

var (
	blank  = regexp.MustCompile(`^(?:\s|%.*)*`)
	word   = regexp.MustCompile(`^(?:[a-z][\w@]*|-?\d+)`)
	escape = regexp.MustCompile(`^(?s)\\(?:([0-7]{1,3})|x([[:xdigit:]]{2})|x\{([[:xdigit:]]{1,6})\}|\^([A-Za-z])|(.))`)
)

func (p *parser) advance(n int) {
	p.line += strings.Count(p.rest[:n], "\n")
	p.rest = p.rest[n:]
}

func (p *parser) skip() { p.advance(len(blank.FindString(p.rest))) }

// accept consumes a token if it comes next.
func (p *parser) accept(token string) bool {
	p.skip()
	found := strings.HasPrefix(p.rest, token)
	if found {
		p.advance(len(token))
	}
	return found
}

func (p *parser) term(depth int) (any, error) {
	switch {
	case depth > maximumDepth:
		return nil, errors.New("terms are nested too deeply")
	case p.accept("{"):
		all, err := p.terms("}", depth)
		return Tuple(all), err
	case p.accept("["):
		all, err := p.terms("]", depth)
		return List(all), err
	case p.accept("<<"):
		text, err := p.strings()
		if p.accept("/utf8"); err == nil && !p.accept(">>") {
			err = errors.New(`expected a binary such as <<"text">>`)
		}
		return text, err
	case p.accept("'"):
		text, err := p.quoted('\'')
		return Atom(text), err
	case strings.HasPrefix(p.rest, `"`):
		return p.strings()
	}
	text := word.FindString(p.rest)
	if text == "" {
		return nil, errors.New(`expected a word, a number, "text", {...} or [...]`)
	}
	p.advance(len(text))
	if text[0] >= 'a' {
		return Atom(text), nil
	}
	return strconv.ParseInt(text, 10, 64)
}

func (p *parser) terms(end string, depth int) (all []any, err error) {
	for !p.accept(end) {
		if len(all) > 0 && !p.accept(",") {
			return nil, fmt.Errorf("expected a comma or %s", end)
		}
		term, err := p.term(depth + 1)
		if err != nil {
			return nil, err
		}
		all = append(all, term)
	}
	return all, nil
}

// strings reads adjacent string literals and concatenates them.
func (p *parser) strings() (string, error) {
	var b strings.Builder
	for p.accept(`"`) {
		text, err := p.quoted('"')
		if err != nil {
			return "", err
		}
		b.WriteString(text)
	}
	return b.String(), nil
}

// quoted reads up to the closing quote.
func (p *parser) quoted(delimiter rune) (string, error) {
	var b strings.Builder
	for rest := p.rest; rest != ""; {
		r, size := utf8.DecodeRuneInString(rest)
		if r == delimiter {
			p.advance(len(p.rest) - len(rest) + size)
			return b.String(), nil
		}
		if r == '\\' && len(rest) > 1 {
			found := escape.FindStringSubmatch(rest)
			r, size = unescape(found), len(found[0])
		}
		b.WriteRune(r)
		rest = rest[size:]
	}
	return "", errors.New("the closing quote is missing")
}

// unescape returns the character for a match of escape.
func unescape(found []string) rune {
	for i, base := range []int{8, 16, 16} {
		if n, err := strconv.ParseInt(found[i+1], base, 32); err == nil {
			return rune(n)
		}
	}
	if found[4] != "" {
		return rune(found[4][0] & 31)
	}
	r, _ := utf8.DecodeRuneInString(found[5])
	if i := strings.IndexRune("bdefnrstv", r); i >= 0 {
		return rune("\b\x7f\x1b\f\n\r \t\v"[i])
	}
	return r
}
