package config

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/internal/textfile"
)

// RulesText is the text of a configuration file, for changing its rules. It edits lines and
// never regenerates the YAML, so that comments, order and layout stay as their author wrote
// them.
type RulesText struct {
	name    string
	lines   []string // without line endings
	mark    string   // the byte order mark, if the file has one
	lineEnd string
	config  *Config

	top      *yaml.Node // the mapping of the file; nil if it has no key
	key      *yaml.Node // rules; nil if it is not there
	indent   int        // of the dashes
	entries  []RuleText
	appendAt int // the line before which a new entry goes
}

// RuleText is one entry of rules.
type RuleText struct {
	Name    string
	Enabled bool
	Text    string // its lines with their comments, without dash and indentation

	node     *yaml.Node
	from, to int // its lines, from 0
}

const byteOrderMark = "\ufeff"

// ReadRules takes the content of a file. An error says why its rules cannot be changed.
func ReadRules(name string, raw []byte) (*RulesText, error) {
	c, err := Parse(name, raw)
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(raw, 0) >= 0 {
		return nil, fmt.Errorf("%s is encoded in UTF-16; save it as UTF-8", name)
	}
	t := &RulesText{name: name, config: c, lineEnd: "\n"}
	if bytes.HasPrefix(raw, []byte(byteOrderMark)) {
		t.mark = byteOrderMark
	}
	if bytes.Contains(raw, []byte("\r\n")) {
		t.lineEnd = "\r\n"
	}
	text := textfile.Lines(raw)
	t.lines = linesOf(string(text))
	var root yaml.Node
	if yaml.Load(text, &root) == nil && len(root.Content) == 1 && root.Content[0].Kind == yaml.MappingNode { // otherwise it has comments alone
		t.top = root.Content[0]
	}
	if bytes.ContainsAny(text, oddLineEnds) || !t.findEntries() {
		return nil, fmt.Errorf(`the layout of %s cannot be edited automatically; put "rules:" on its own line and start each rule below it with a dash`, name)
	}
	return t, nil
}

// oddLineEnds end a line for the parser, but not for editors.
const oddLineEnds = "\u0085\u2028\u2029"

// findEntries locates the rules, and reports whether they are a block-style list.
func (t *RulesText) findEntries() bool {
	t.appendAt = len(t.lines)
	if t.top == nil {
		t.indent = 2
		return true
	}
	t.indent = t.top.Column + 1
	at := keyAt(t.top, "rules")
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
	for i, node := range list.Content {
		e := RuleText{Name: t.config.Rules[i].Name, Enabled: t.config.Rules[i].Enabled, node: node, from: dashes[i], to: dashes[i+1]}
		for e.to > e.from+1 && (strings.TrimSpace(t.lines[e.to-1]) == "" || indentOf(t.lines[e.to-1]) <= t.indent) {
			e.to-- // a comment on what follows
		}
		e.Text = strings.Join(undashed(t.lines[e.from:e.to], 0, node), "\n") + "\n"
		t.entries, t.appendAt = append(t.entries, e), e.to
	}
	return true
}

// Rules are the entries, in the order of the file.
func (t *RulesText) Rules() []RuleText { return t.entries }

// Bytes is the content of the file.
func (t *RulesText) Bytes() []byte {
	return []byte(t.mark + strings.Join(t.lines, t.lineEnd) + t.lineEnd)
}

// Add returns the text with one more rule at the end. Validation errors are Problems.
func (t *RulesText) Add(text string) (*RulesText, error) {
	entry, err := t.entryOf(text)
	if err != nil {
		return nil, err
	}
	lines := slices.Clone(t.lines)
	switch {
	case t.key == nil:
		entry = slices.Insert(entry, 0, strings.Repeat(" ", t.indent-2)+"rules:")
		if len(lines) > 0 && lines[len(lines)-1] != "" {
			entry = slices.Insert(entry, 0, "")
		}
	case len(t.entries) == 0:
		before, after, _ := strings.Cut(lines[t.key.Line-1], "[]")
		lines[t.key.Line-1] = strings.TrimRight(before, " ") + after
	}
	return t.next(slices.Insert(lines, t.appendAt, entry...), len(t.entries), 0, 1)
}

// Replace returns the text with rule i replaced. Validation errors are Problems.
func (t *RulesText) Replace(i int, text string) (*RulesText, error) {
	entry, err := t.entryOf(text)
	if err != nil {
		return nil, err
	}
	return t.next(slices.Replace(slices.Clone(t.lines), t.entries[i].from, t.entries[i].to, entry...), i, 1, 1)
}

// Remove returns the text without rule i. Comments above it stay.
func (t *RulesText) Remove(i int) (*RulesText, error) {
	lines := slices.Delete(slices.Clone(t.lines), t.entries[i].from, t.entries[i].to)
	if len(t.entries) == 1 {
		lines[t.key.Line-1] = strings.Replace(lines[t.key.Line-1], ":", ": []", 1)
	}
	return t.next(lines, i, 1, 0)
}

// Switch returns the text with rule i enabled or not. Switching it off and on again restores
// the text.
func (t *RulesText) Switch(i int, on bool) (*RulesText, error) {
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

// next parses changed lines, in which some rules from i on were removed and some added. It
// makes sure that nothing else changed meaning, as it could through an anchor.
func (t *RulesText) next(lines []string, i, removed, added int) (*RulesText, error) {
	changed := RulesText{mark: t.mark, lineEnd: t.lineEnd, lines: lines}
	next, err := ReadRules(t.name, changed.Bytes())
	if err != nil {
		return nil, err
	}
	was, is := t.config.Rules, next.config.Rules
	if len(is) != len(was)-removed+added || !sameRules(slices.Concat(was[:i], was[i+removed:]), slices.Concat(is[:i], is[i+added:])) ||
		slices.ContainsFunc(Changes(t.config, next.config), func(c Change) bool { return c.Key != "rules" }) {
		return nil, errors.New("this would change more than one rule; edit the file directly")
	}
	return next, nil
}

func sameRules(a, b []Rule) bool {
	return slices.EqualFunc(a, b, func(a, b Rule) bool { return reflect.DeepEqual(a, b) })
}

// entryOf creates the lines of an entry from the text of a rule, which may have its dash.
func (t *RulesText) entryOf(text string) ([]string, error) {
	plain := textfile.Lines([]byte(text))
	var root yaml.Node
	d := &decoder{file: "the rule"}
	if err := yaml.Load(plain, &root); err != nil {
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
		return nil, Problems{{Text: "expected a single rule; write its settings, such as name, filters and to, one per line"}}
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
	return lines, nil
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

// With returns c with the rules of the text in place of its own. c was loaded from the file
// whose text was from, and is not used anymore.
func (t *RulesText) With(c *Config, from *RulesText) (*Config, error) {
	if !sameRules(c.Rules, from.config.Rules) {
		return nil, errors.New("the rules are defined by environment variables, not by the file; change the variables instead")
	}
	c.Rules = t.config.Rules
	for path, place := range t.config.positions {
		if strings.HasPrefix(path, "rules") {
			c.positions[path] = place
		}
	}
	return c, nil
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
