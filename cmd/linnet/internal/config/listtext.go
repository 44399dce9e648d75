package config

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/internal/textfile"
)

// ListText is the YAML of a list whose entry the API changes; see List.Single. It edits lines and never regenerates the
// YAML, so that comments and layout stay as their author wrote them.
type ListText struct {
	list    List
	name    string
	lines   []string // without line endings
	lineEnd string
	config  *Config

	top      *yaml.Node // the mapping of the file; nil if it has no key
	key      *yaml.Node // of the list; nil if it is not there
	indent   int        // of the dashes
	entries  []EntryText
	appendAt int // the line before which a new entry goes
}

// EntryText is one entry of a list.
type EntryText struct {
	Name    string
	Enabled bool   // false only for a disabled rule
	Text    string // its lines with their comments, without dash and indentation

	node     *yaml.Node
	from, to int // its lines, from 0
}

// ReadList takes the content of a file. An error says why the list cannot be changed.
func ReadList(list List, name string, raw []byte) (*ListText, error) {
	c, err := Parse(name, raw)
	if err != nil {
		return nil, err
	}
	t := &ListText{list: list, name: name, config: c, lineEnd: lineEndOf(raw)}
	text := textfile.Lines(raw)
	t.lines = linesOf(string(text))
	var root yaml.Node
	if yaml.Load(text, &root) == nil && len(root.Content) == 1 && root.Content[0].Kind == yaml.MappingNode { // otherwise it has comments alone
		t.top = root.Content[0]
	}
	if bytes.ContainsAny(text, oddLineEnds) || !t.findEntries() {
		return nil, fmt.Errorf(`the layout of %s cannot be edited automatically; put "%s:" on its own line and start each %s below it with a dash`, name, list, list.Noun())
	}
	return t, nil
}

// lineEndOf returns the line ending that an edit of a file preserves.
func lineEndOf(raw []byte) string {
	if bytes.Contains(textfile.ToUTF8(raw), []byte("\r\n")) {
		return "\r\n"
	}
	return "\n"
}

// oddLineEnds end a line for the parser, but not for editors.
const oddLineEnds = "\u0085\u2028\u2029"

// findEntries locates the entries, and reports whether they are a block-style list.
func (t *ListText) findEntries() bool {
	t.appendAt = len(t.lines)
	if t.top == nil {
		t.indent = 2
		return true
	}
	t.indent = t.top.Column + 1
	at := keyAt(t.top, string(t.list))
	if at < 0 || t.top.Style&yaml.FlowStyle != 0 {
		return t.top.Style&yaml.FlowStyle == 0
	}
	t.key = t.top.Content[at]
	list, end := t.top.Content[at+1], len(t.lines)
	if at+2 < len(t.top.Content) {
		end = t.top.Content[at+2].Line - 1
	}
	if len(list.Content) == 0 {
		t.appendAt = t.key.Line
		return strings.Contains(t.lines[t.key.Line-1], "[]")
	}
	if list.Style&yaml.FlowStyle != 0 {
		return false
	}
	var dashes []int
	for i := t.key.Line; i < end; i++ {
		if isDash(t.lines[i]) && (len(dashes) == 0 || indentOf(t.lines[i]) == t.indent) {
			dashes, t.indent = append(dashes, i), indentOf(t.lines[i])
		}
	}
	if len(dashes) != len(list.Content) {
		return false
	}
	dashes = append(dashes, end)
	names := t.list.Names(t.config)
	for i, node := range list.Content {
		e := EntryText{Name: names[i], Enabled: t.list != RuleList || t.config.Rules[i].Enabled, node: node, from: dashes[i], to: dashes[i+1]}
		for e.to > e.from+1 && (strings.TrimSpace(t.lines[e.to-1]) == "" || indentOf(t.lines[e.to-1]) <= t.indent) {
			e.to-- // a comment on what follows
		}
		e.Text = strings.Join(undashed(t.lines[e.from:e.to], 0, node), "\n") + "\n"
		t.entries, t.appendAt = append(t.entries, e), e.to
	}
	return true
}

// Entries returns the entries, in the order of the file.
func (t *ListText) Entries() []EntryText { return t.entries }

// Bytes is the content of the file, in UTF-8.
func (t *ListText) Bytes() []byte {
	return []byte(strings.Join(t.lines, t.lineEnd) + t.lineEnd)
}

// Add returns the text with one more entry at the end. Validation errors are Problems.
func (t *ListText) Add(text string) (*ListText, error) {
	entry, err := t.entryOf(text)
	if err != nil {
		return nil, err
	}
	lines := slices.Clone(t.lines)
	switch {
	case t.key == nil:
		entry = slices.Insert(entry, 0, strings.Repeat(" ", t.indent-2)+string(t.list)+":")
		if len(lines) > 0 && lines[len(lines)-1] != "" {
			entry = slices.Insert(entry, 0, "")
		}
	case len(t.entries) == 0:
		before, after, _ := strings.Cut(lines[t.key.Line-1], "[]")
		lines[t.key.Line-1] = strings.TrimRight(before, " ") + after
	}
	return t.next(slices.Insert(lines, t.appendAt, entry...), len(t.entries), 0, 1)
}

// Replace returns the text with entry i replaced. Validation errors are Problems.
func (t *ListText) Replace(i int, text string) (*ListText, error) {
	entry, err := t.entryOf(text)
	if err != nil {
		return nil, err
	}
	return t.next(slices.Replace(slices.Clone(t.lines), t.entries[i].from, t.entries[i].to, entry...), i, 1, 1)
}

// Switch returns the text with rule i enabled or not. Switching it off and on again restores
// the text.
func (t *ListText) Switch(i int, on bool) (*ListText, error) {
	e, lines := &t.entries[i], slices.Clone(t.lines)
	if e.Enabled == on {
		return t, nil
	}
	if len(e.node.Content) == 0 {
		return nil, errors.New("the rule is empty; set name, filters and to")
	}
	const off = "enabled: false"
	switch at, first := keyAt(e.node, "enabled"), e.node.Content[0]; {
	case at >= 0:
		value := e.node.Content[at+1]
		line := &lines[value.Line-1]
		if strings.TrimSpace(*line) == off {
			lines = slices.Delete(lines, value.Line-1, value.Line)
		} else {
			before, rest := cutAt(*line, value.Column)
			*line = before + strings.Replace(rest, value.Value, strconv.FormatBool(on), 1)
		}
	case e.node.Style&yaml.FlowStyle != 0:
		before, rest := cutAt(lines[first.Line-1], first.Column)
		lines[first.Line-1] = before + off + ", " + rest
	default:
		behind := e.to
		if at = keyAt(e.node, "name"); at >= 0 && e.node.Content[at+1].Style&(yaml.LiteralStyle|yaml.FoldedStyle) == 0 {
			behind = e.node.Content[at+1].Line
		}
		lines = slices.Insert(lines, behind, strings.Repeat(" ", first.Column-1)+off)
	}
	next, err := t.next(lines, i, 1, 1)
	if err == nil && next.entries[i].Enabled != on {
		return nil, errors.New("the enabled setting of this rule is not a literal true or false; edit the file directly")
	}
	return next, err
}

// next parses changed lines, in which some entries from i on were removed and some added. It
// makes sure that nothing else changed meaning, as it could through an anchor.
func (t *ListText) next(lines []string, i, removed, added int) (*ListText, error) {
	changed := ListText{lineEnd: t.lineEnd, lines: lines}
	next, err := ReadList(t.list, t.name, changed.Bytes())
	if err != nil {
		return nil, err
	}
	was, is := t.list.values(t.config), t.list.values(next.config)
	if len(is) != len(was)-removed+added || !slices.Equal(slices.Concat(was[:i], was[i+removed:]), slices.Concat(is[:i], is[i+added:])) ||
		slices.ContainsFunc(Changes(t.config, next.config), func(c Change) bool { return c.Key != string(t.list) }) {
		return nil, fmt.Errorf("this would change more than one %s; edit the file directly", t.list.Noun())
	}
	return next, nil
}

// entryOf creates the lines of an entry from its text, which may have its dash.
func (t *ListText) entryOf(text string) ([]string, error) {
	plain := t.withoutHeader(textfile.Lines([]byte(text)))
	var root yaml.Node
	d := &decoder{file: "the " + t.list.Noun()}
	if err := yaml.Load(plain, &root); err != nil {
		if unquotedMask.Match(plain) {
			return nil, Problems{{Text: `invalid YAML: put *** in quotes, as in password: "***"`}}
		}
		if strings.Contains(err.Error(), "unknown anchor") {
			return nil, errAnchors
		}
		d.syntaxError(plain, "", err)
	}
	if err := d.problems.Err(); err != nil {
		return nil, err
	}
	lines, dash := linesOf(string(plain)), -1
	node := &root
	if len(root.Content) == 1 {
		node = root.Content[0]
	}
	if node.Kind == yaml.SequenceNode && len(node.Content) == 1 && node.Style&yaml.FlowStyle == 0 {
		node, dash = node.Content[0], slices.IndexFunc(lines, isDash)
	}
	if node.Kind != yaml.MappingNode || bytes.ContainsAny(plain, oddLineEnds) {
		return nil, Problems{{Text: "expected a single " + t.list.Noun() + "; write its settings, such as name and filters, one per line"}}
	}
	if err := t.checkAnchors(node); err != nil {
		return nil, err
	}
	lines = undashed(lines, dash, node)
	for i, line := range lines {
		lead := "  "
		if i == 0 {
			lead = "- "
		}
		if line != "" {
			lines[i] = strings.Repeat(" ", t.indent) + lead + line
		}
	}
	return lines, checkNoEnvTag(strings.Join(lines, "\n") + "\n")
}

// withoutHeader removes the document marker and the list's own key from an entry that was copied from a whole file.
func (t *ListText) withoutHeader(text []byte) []byte {
	for _, header := range []string{"---", string(t.list) + ":"} {
		text = regexp.MustCompile(`^((?:[ \t]*(?:#.*)?\n)*)`+header+`(?:[ \t]+(?:#.*)?)?\n`).ReplaceAll(text, []byte("$1"))
	}
	return text
}

// undashed returns the lines of a mapping as they would be at the top of a file: without the dash
// in one of them, if any, without indentation, and without empty lines around them.
func undashed(lines []string, dash int, node *yaml.Node) []string {
	lines = slices.Clone(lines)
	if dash >= 0 {
		lines[dash] = strings.Replace(lines[dash], "-", " ", 1)
	}
	for i, line := range lines {
		lines[i] = line[min(indentOf(line), node.Column-1):]
	}
	for len(lines) > 1 && strings.TrimSpace(lines[0]) == "" {
		lines = lines[1:]
	}
	for len(lines) > 1 && strings.TrimSpace(lines[len(lines)-1]) == "" {
		lines = lines[:len(lines)-1]
	}
	return lines
}

// keyAt returns where a key is in the content of a mapping, -1 if it is not.
func keyAt(mapping *yaml.Node, name string) int {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == name {
			return i
		}
	}
	return -1
}

func linesOf(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(text, "\n"), "\n")
}

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// isDash reports whether a line begins an element of a list.
func isDash(line string) bool { return strings.HasPrefix(strings.TrimLeft(line, " ")+" ", "- ") }

// cutAt divides a line before a column, which counts characters from 1.
func cutAt(line string, column int) (before, rest string) {
	all := []rune(line)
	column = min(column-1, len(all))
	return string(all[:column]), string(all[column:])
}

// Matches reports whether c has the same entries as the text.
func (t *ListText) Matches(c *Config) bool {
	return slices.Equal(t.list.values(c), t.list.values(t.config))
}

// With returns a copy of c that has the list of the text.
func (t *ListText) With(c *Config) *Config {
	c = c.Clone()
	t.list.in(c).copyFrom(t.list.in(t.config))
	for path, place := range t.config.positions {
		if t.list.contains(path) {
			c.positions[path] = place
		}
	}
	return c
}
