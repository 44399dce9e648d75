package config

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/internal/hosts"
	"github.com/linnetmq/linnet/internal/suggest"
	"github.com/linnetmq/linnet/internal/textfile"
)

// decoder stores the values of YAML nodes according to the key table, and collects every error with its
// position.
type decoder struct {
	file      string
	variable  string // the environment variable that holds the text, instead of a file
	positions map[string]Place
	problems  Problems
	lines     []string // of the document, if it may have tags
	expanded  []string // the paths of the values that had envTag
	expands   bool     // values may have envTag
	source    source
	lax       bool // keys without a value count as left out, and quotes do not matter
}

// source is the kind of document that a decoder reads.
type source int

const (
	fragment     source = iota // a part of a configuration, or another broker's file
	currentFile                // a configuration that is to run
	recordedFile               // a configuration in an archive, or an earlier version of the file
)

// Decode reads another broker's file, in YAML, into ks, on top of their defaults. It is
// lenient: keys without a value count as left out, and quotes do not matter. has reports
// whether the file has a key, by its path. Errors are Problems and include the file name.
func Decode(file string, text []byte, ks Keys) (has func(path string) bool, err error) {
	ks.reset()
	d := &decoder{file: file, positions: map[string]Place{}, lax: true}
	d.document(text, "", Group(ks))
	has = func(path string) bool {
		_, ok := d.positions[path]
		return ok
	}
	return has, d.problems.Err()
}

// document decodes a whole text into ks. Input without any key is fine.
func (d *decoder) document(text []byte, path string, v Value) {
	var root yaml.Node
	if err := yaml.Load(text, &root); err != nil {
		d.syntaxError(text, path, err)
		return
	}
	if d.lines = nil; bytes.ContainsRune(text, '!') {
		d.lines = linesOf(string(text))
	}
	if len(root.Content) == 1 {
		d.value(root.Content[0], path, v)
	}
}

// syntaxError records the error for input that is not valid YAML.
func (d *decoder) syntaxError(text []byte, path string, err error) {
	all, several := errors.AsType[*yaml.LoadErrors](err)
	one, _ := errors.AsType[*yaml.LoadError](err)
	if several && len(all.Errors) > 0 {
		one = all.Errors[0]
	}
	switch {
	case one == nil:
		d.problems.Add(d.at(0, 0), path, "invalid YAML: %v", err)
	case strings.Contains(one.Message, "<document start>"): // as for TOML
		d.problems.Add(d.at(one.Mark.Line, one.Mark.Column), path, `invalid YAML: the configuration must be in YAML format, with lines such as "key: value"`)
	case one.Mark.Line > 0:
		d.problems.Add(d.at(one.Mark.Line, one.Mark.Column), path, "invalid YAML: %s", textfile.WhyNotYAML(text, one.Mark.Line, one.Message))
	case strings.Contains(one.Message, "multiple"):
		d.problems.Add(d.at(0, 0), path, "multiple YAML documents are not supported; remove the --- separator")
	case strings.TrimLeft(string(text), " \r\n\t") != "" && !onlyComments(text):
		d.problems.Add(d.at(0, 0), path, "invalid YAML, or not encoded in UTF-8")
	}
}

// onlyComments reports whether a string has nothing but comments.
func onlyComments(text []byte) bool {
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) > 0 && line[0] != '#' && !bytes.Equal(line, []byte("---")) {
			return false
		}
	}
	return true
}

func (d *decoder) at(line, column int) Place {
	return Place{File: d.file, Line: line, Column: column, variable: d.variable}
}

func (d *decoder) fail(n *yaml.Node, path, format string, args ...any) {
	d.problems.Add(d.at(n.Line, n.Column), path, format, args...)
}

// value decodes the value of one key.
func (d *decoder) value(n *yaml.Node, path string, v Value) {
	if n = d.resolve(n, path); n == nil {
		return
	}
	d.positions[path] = d.at(n.Line, n.Column)
	switch v := v.(type) {
	case *Scalar:
		d.scalar(n, path, v)
	case *stringList:
		d.stringList(n, path, v)
	case *group:
		d.group(n, path, v.keys)
	case *mappingList:
		d.mappingList(n, path, v)
	case *pairs:
		d.pairs(n, path, v)
	}
}

// scalar decodes a single value.
func (d *decoder) scalar(n *yaml.Node, path string, s *Scalar) {
	switch {
	case d.lax && n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null":
	case n.Kind != yaml.ScalarNode:
		d.fail(n, path, "found a %s, expected %s", kindOf(n), s.want)
	case n.ShortTag() == "!!null":
		d.fail(n, path, "the value is missing; use %s, or remove the setting", s.want)
	case s.plain && !d.lax && n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0:
		d.fail(n, path, "%q is a string; use %s, without quotes", n.Value, s.want)
	default:
		d.text(d.at(n.Line, n.Column), path, s, n.Value)
	}
}

// text stores the text of a single value.
func (d *decoder) text(at Place, path string, s *Scalar, text string) {
	err := s.read(text)
	switch {
	case s.typeName == "path" && hasCurlyQuotes(text):
		d.problems.Add(at, path, `%s is enclosed in typographic quotes; use straight quotes (' or ") or none`, strconv.Quote(text))
	case errors.Is(err, hosts.ErrPassword):
		d.problems.Add(at, path, "%v", err)
	case err != nil && s.typeName == "secret":
		d.problems.Add(at, path, "use %s", s.want)
	case err != nil:
		shown := text
		if s.secret {
			shown = redactURL(text)
		}
		d.problems.Add(at, path, "%s is not valid; use %s%s", strconv.Quote(shown), s.want, variableHint(at, path, text))
	}
}

// hasCurlyQuotes reports whether a string is in curly quotes, which YAML does not recognize.
func hasCurlyQuotes(text string) bool {
	first, _ := utf8.DecodeRuneInString(text)
	last, _ := utf8.DecodeLastRuneInString(text)
	return strings.ContainsRune("\u201c\u201d\u201e\u2018\u2019\u201a", first) && strings.ContainsRune("\u201c\u201d\u2018\u2019", last)
}

// stringList decodes a list of strings.
func (d *decoder) stringList(n *yaml.Node, path string, w *stringList) {
	if n.Kind != yaml.SequenceNode {
		d.fail(n, path, "found a %s, expected %s; write lists as [a, b]", kindOf(n), allowed(w))
		return
	}
	*w.p = nil
	for i, e := range n.Content {
		if e = d.resolve(e, Element(path, i)); e == nil {
			continue
		}
		if e.Kind != yaml.ScalarNode || e.ShortTag() == "!!null" {
			d.fail(e, Element(path, i), "found a %s, expected %s", kindOf(e), w.want)
			continue
		}
		d.word(d.at(e.Line, e.Column), Element(path, i), w, e.Value)
	}
}

// word appends one string to a list.
func (d *decoder) word(at Place, path string, w *stringList, text string) {
	if w.check != nil && w.check(text) != nil {
		d.problems.Add(at, path, "%s is not valid; use %s%s", strconv.Quote(text), w.want, variableHint(at, parent(path), text))
		return
	}
	*w.p = append(*w.p, text)
}

// mappingList decodes a list of mappings. What the list held before is forgotten.
func (d *decoder) mappingList(n *yaml.Node, path string, b *mappingList) {
	if d.lax && n.ShortTag() == "!!null" {
		return
	}
	if n.Kind != yaml.SequenceNode {
		d.fail(n, path, "unexpected %s; %s", kindOf(n), listFor(n, path, b))
		return
	}
	b.resize(0)
	b.resize(len(n.Content))
	for i, e := range n.Content {
		d.value(e, Element(path, i), Group(b.at(i)))
	}
}

// pairs decodes a mapping with arbitrary keys. Errors never show a value.
func (d *decoder) pairs(n *yaml.Node, path string, p *pairs) {
	if d.lax && n.ShortTag() == "!!null" {
		return
	}
	if n.Kind != yaml.MappingNode {
		d.fail(n, path, "found a %s, expected a mapping of names to %s", kindOf(n), p.want)
		return
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		name, text := n.Content[i], n.Content[i+1]
		if text = d.resolve(text, join(path, name.Value)); text == nil {
			continue
		}
		switch at := join(path, name.Value); {
		case name.Kind != yaml.ScalarNode || text.Kind != yaml.ScalarNode:
			d.fail(name, at, "expected a mapping of names to %s", p.want)
		case slices.ContainsFunc(*p.p, func(have Pair) bool { return have.Name == name.Value }):
			d.fail(name, at, "duplicate name; remove one of the entries")
		default:
			*p.p = append(*p.p, Pair{name.Value, text.Value})
		}
	}
}

// extensionKey matches the top-level keys that are ignored: those that hold YAML anchors, as in a Compose file,
// and the one that tells an editor which schema a JSON file has.
var extensionKey = regexp.MustCompile(`^(x-|\$schema$)`)

// group decodes a mapping.
func (d *decoder) group(n *yaml.Node, path string, ks Keys) {
	if n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" {
		return // all its keys are commented out
	}
	if n.Kind != yaml.MappingNode {
		d.fail(n, path, "unexpected %s; %s", kindOf(n), mappingFor(n, path, ks))
		return
	}
	seen := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		name := n.Content[i]
		k := ks.named(name.Value)
		switch first, twice := seen[name.Value]; {
		case name.Kind != yaml.ScalarNode:
			d.fail(name, path, "found a %s instead of a setting name; use %s", kindOf(name), Either(ks.Names()))
		case path == "" && !d.lax && extensionKey.MatchString(name.Value):
		case path == "" && name.Value == membersSection && (d.source == recordedFile || configuresNoMember(n.Content[i+1])):
		case path == "" && name.Value == membersSection && d.source == currentFile:
			d.fail(name, membersSection, "%s", MembersRemoved)
		case k == nil:
			d.fail(name, join(path, name.Value), "%s", d.unknownKey(path, name.Value, ks.Names()))
		case twice:
			d.fail(name, join(path, name.Value), "already set on line %d; remove one of the entries", first)
		default:
			seen[name.Value] = name.Line
			d.value(n.Content[i+1], join(path, name.Value), k.Value)
		}
	}
}

// listFor says what to write in place of a node that is not a list of mappings.
func listFor(n *yaml.Node, path string, b *mappingList) string {
	switch {
	case n.Kind == yaml.MappingNode && len(n.Content) > 0 && strings.HasPrefix(n.Content[0].Value, "-"):
		return "add a space after the dash: - " + n.Content[0].Value[1:]
	case path == "listeners":
		return listenerHint
	}
	return "use " + allowed(b) + ", and start each entry with a dash"
}

// mappingFor says what to write in place of a node that is not a mapping.
func mappingFor(n *yaml.Node, path string, ks Keys) string {
	name, value, found := strings.Cut(n.Value, ":")
	switch {
	case strings.Contains(n.Value, "\u00a0"):
		return "this line " + textfile.NoBreakSpaceHint
	case found && ks.named(name) != nil:
		return "add a space after the colon: " + name + ": " + value
	case parent(path) == "listeners":
		return listenerHint
	}
	return "use a mapping with the keys " + Either(ks.Names())
}

// maxSuggestions is the number of problems after which a file is probably not a configuration, and unknown keys get no
// suggestion. Each takes a search of all settings.
const maxSuggestions = 50

// unknownKey says what was probably meant by a key of a mapping.
func (d *decoder) unknownKey(path, name string, known []string) string {
	if strings.Contains(name, "\u00a0") {
		return "this line " + textfile.NoBreakSpaceHint
	}
	meant := ""
	switch {
	case len(d.problems) >= maxSuggestions:
		return "unknown setting"
	case name == "<<":
		return "YAML merge keys (<<) are not supported; repeat the settings"
	case !d.lax:
		meant = suggestKey(path, name, known)
	default: // of another broker's file
		if like := suggest.Nearest(name, known); like != "" {
			meant = "did you mean " + like + "?"
		}
	}
	if meant != "" {
		return "unknown setting; " + meant
	}
	known = slices.Clone(known)
	slices.Sort(known)
	return "unknown setting (valid here: " + strings.Join(known, ", ") + ")"
}

// kindOf names what a node is.
func kindOf(n *yaml.Node) string {
	switch {
	case n.Kind == yaml.MappingNode:
		return "mapping"
	case n.Kind == yaml.SequenceNode:
		return "list"
	case n.ShortTag() == "!!null":
		return "key without a value"
	}
	return "single value"
}
