package hocon

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Limits on the input.
const (
	maximumDepth    = 100
	maximumIncludes = 1000
)

// Document collects files and variables. Later ones override earlier ones.
type Document struct {
	// Dirs are searched for includes that are not next to the including file.
	Dirs []string
	// Alone rejects includes, for text that does not come from a local file.
	Alone bool

	root     *Node
	includes int
}

// Add reads a file's text. An error begins with the name and the line.
func (d *Document) Add(name string, content []byte) error {
	n, err := d.parse(name, content, 0)
	if err == nil {
		d.root = merge(d.root, n)
	}
	return err
}

// ipv6 is an address with a port, which only looks like a list.
var ipv6 = regexp.MustCompile(`^\[[[:xdigit:]:.]*\]:\d+$`)

// Set overrides the value at a path with that of an environment variable. Anything other than a list, an
// object or a quoted string is taken literally.
func (d *Document) Set(variable string, path []string, value string) error {
	n := &Node{at: variable, kind: text, text: value}
	if value = strings.TrimSpace(value); value != "" && strings.ContainsAny(value[:1], `[{"`) && !ipv6.MatchString(value) {
		tokens, err := scan(variable, value)
		if err != nil {
			return err
		}
		p := &parser{d: d, name: variable, tokens: tokens}
		if n, err = p.value(0); err != nil {
			return err
		}
		if p.tokens[0].kind != "" {
			return p.syntaxError("expected a single value")
		}
	}
	d.root = merge(d.root, nest(path, n))
	return nil
}

func (d *Document) parse(name string, content []byte, depth int) (*Node, error) {
	content, err := textfile.Decode(name, content)
	if err != nil {
		return nil, err
	}
	tokens, err := scan(name, string(content))
	if err != nil {
		return nil, err
	}
	p := &parser{d: d, name: name, tokens: tokens}
	if !p.accept("{") {
		return p.object("", depth)
	}
	n, err := p.object("}", depth)
	if err == nil && !p.accept("") {
		err = p.syntaxError("unexpected text after the closing }")
	}
	return n, err
}

type parser struct {
	d      *Document
	name   string
	tokens []token // the final end-of-file token is never consumed
}

func (p *parser) at() string { return fmt.Sprintf("%s:%d", p.name, p.tokens[0].line) }

func (p *parser) syntaxError(text string) error { return errors.New(p.at() + ": " + text) }

func (p *parser) next() token {
	t := p.tokens[0]
	if t.kind != "" {
		p.tokens = p.tokens[1:]
	}
	return t
}

// accept consumes the next token if it is of one of the given kinds.
func (p *parser) accept(kinds ...string) bool {
	found := slices.Contains(kinds, p.tokens[0].kind)
	if found {
		p.next()
	}
	return found
}

// key returns the path that the next tokens spell, and their number. It returns 0 if no value follows them.
func (p *parser) key() (path []string, n int) {
	for joined := true; joined; n++ {
		switch t := p.tokens[n]; t.kind {
		case `"`:
			path = append(path, t.text)
		case "w":
			path = append(path, strings.FieldsFunc(t.text, func(r rune) bool { return r == '.' })...)
		default:
			return nil, 0
		}
		this, next := p.tokens[n], p.tokens[n+1]
		joined = this.kind == "w" && strings.HasSuffix(this.text, ".") || next.kind == "w" && next.text[0] == '.'
		joined = joined && n < maximumDepth
	}
	if len(path) == 0 || len(path) > maximumDepth || !slices.Contains([]string{"=", ":", "+=", "{"}, p.tokens[n].kind) {
		return nil, 0
	}
	return path, n
}

func (p *parser) atInclude() bool { return p.tokens[0].kind == "w" && p.tokens[0].text == "include" }

func (p *parser) object(end string, depth int) (*Node, error) {
	n := &Node{at: p.at(), kind: object, fields: map[string]*Node{}}
	for !p.accept(end) {
		field, err := p.field(depth)
		if err != nil {
			return nil, err
		}
		n = merge(n, field)
		p.accept(",")
	}
	return n, nil
}

// field reads a key with its value, or an include, as an object.
func (p *parser) field(depth int) (*Node, error) {
	path, n := p.key()
	switch {
	case n == 0 && p.atInclude():
		return p.include(depth)
	case p.tokens[0].kind == "":
		return nil, p.syntaxError("missing }")
	case n == 0:
		return nil, p.syntaxError("expected key = value; a string that contains : or other special characters must be quoted")
	}
	p.tokens = p.tokens[n:]
	appends := p.accept("+=")
	p.accept("=", ":")
	value, err := p.value(depth + len(path))
	if err != nil {
		return nil, err
	}
	if appends {
		value = &Node{at: value.at, kind: pending, appends: true, items: []*Node{{at: value.at, kind: list, items: []*Node{value}}}}
	}
	return nest(path, value), nil
}

// include reads include "file" or include required("file"). In both forms the file must exist, because a
// missing one might have contained access restrictions.
func (p *parser) include(depth int) (*Node, error) {
	at := p.at()
	p.next()
	required := p.tokens[0].text == "required(" && p.accept("w")
	t := p.next()
	if p.d.includes++; t.kind != `"` || required && p.next().text != ")" {
		return nil, errors.New(at + `: expected include "file"`)
	}
	if p.d.Alone || p.d.includes > maximumIncludes || depth > maximumDepth {
		return nil, errors.New(at + ": too many includes, or a file includes itself")
	}
	for _, dir := range append([]string{filepath.Dir(p.name)}, p.d.Dirs...) {
		name := t.text
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
		content, err := textfile.ReadUnchecked(name) // parse decodes it
		if err == nil {
			return p.d.parse(name, content, depth+1)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s: include: %w", at, err)
		}
	}
	return nil, fmt.Errorf("%s: included file %s not found; put it in the same directory as this file, or remove the line", at, t.text)
}

// value reads the parts of a value, up to the next key.
func (p *parser) value(depth int) (*Node, error) {
	n := &Node{at: p.at(), kind: pending}
	for slices.Contains([]string{"w", `"`, "$", "{", "["}, p.tokens[0].kind) {
		if _, length := p.key(); len(n.items) > 0 && (length > 0 || p.atInclude()) {
			break
		}
		part, err := p.part(depth)
		if err != nil {
			return nil, err
		}
		n.items = append(n.items, part)
	}
	switch {
	case len(n.items) == 0:
		return nil, p.syntaxError("missing value or ]")
	case len(n.items) == 1 && n.items[0].kind != reference:
		return n.items[0], nil
	}
	return n, nil
}

func (p *parser) part(depth int) (*Node, error) {
	if depth > maximumDepth {
		return nil, p.syntaxError("values are nested too deeply")
	}
	n := &Node{at: p.at(), kind: text}
	switch t := p.next(); {
	case t.kind == "{":
		o, err := p.object("}", depth+1)
		if err == nil {
			o.at = n.at
		}
		return o, err
	case t.kind == "[":
		for n.kind = list; !p.accept("]"); p.accept(",") {
			item, err := p.value(depth + 1)
			if err != nil {
				return nil, err
			}
			n.items = append(n.items, item)
		}
	case t.kind == "$":
		n.kind = reference
		n.text, n.optional = strings.CutPrefix(t.text, "?")
	case t.kind == "w" && t.text == "null":
		n.kind = null
	default:
		n.text = t.text
	}
	return n, nil
}
