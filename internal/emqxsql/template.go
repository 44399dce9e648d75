package emqxsql

import (
	"regexp"
	"slices"
	"strings"
)

// Whole is the template that renders the whole selected row as JSON.
const Whole = "${.}"

// EMQX has two template engines. republish and HTTP use emqx_template, which writes a missing value as
// "undefined". The other actions use the older emqx_placeholder, and write nothing.
var (
	newPlaceholder = regexp.MustCompile(`\$\{(?:[a-zA-Z0-9._]*|\$)\}`)
	oldPlaceholder = regexp.MustCompile(`\$\{[^}]+\}`)
)

func placeholderOf(kind string) *regexp.Regexp {
	if kind == Republish || kind == HTTP {
		return newPlaceholder
	}
	return oldPlaceholder
}

// ReplacePlaceholders rewrites a template of a kind of action: the text between placeholders with literal,
// and each placeholder with replace.
func ReplacePlaceholders(kind, text string, literal, replace func(string) string) string {
	var b strings.Builder
	start := 0
	for _, found := range placeholderOf(kind).FindAllStringIndex(text, -1) {
		b.WriteString(literal(text[start:found[0]]) + replace(text[found[0]:found[1]]))
		start = found[1]
	}
	return b.String() + literal(text[start:])
}

// template is a parsed template: literals[i] precedes paths[i], and the last literal follows them all.
type template struct {
	literals []string
	paths    [][]string
	old      bool
}

func parseTemplate(kind, text string) *template {
	t, start := &template{literals: []string{""}, old: placeholderOf(kind) == oldPlaceholder}, 0
	for _, found := range placeholderOf(kind).FindAllStringIndex(text, -1) {
		t.literals[len(t.paths)] += text[start:found[0]]
		name := strings.TrimPrefix(text[found[0]+2:found[1]-1], ".")
		switch start = found[1]; {
		case name == "$" && !t.old:
			t.literals[len(t.paths)] += "$"
		case name == "":
			t.literals, t.paths = append(t.literals, ""), append(t.paths, nil)
		default:
			t.literals, t.paths = append(t.literals, ""), append(t.paths, strings.Split(name, "."))
		}
	}
	t.literals[len(t.paths)] += text[start:]
	return t
}

// isPlaceholder reports whether the template is one placeholder and nothing else.
func (t *template) isPlaceholder() bool { return slices.Equal(t.literals, []string{"", ""}) }

// lookUp returns the value of a placeholder. The newer engine reads at most one string on the way as JSON.
func (e *evaluation) lookUp(t *template, i int, row object) any {
	var v any = row
	decodes := true
	for _, name := range t.paths[i] {
		if text, ok := v.(string); ok && decodes {
			v, _ = e.decode(text)
			decodes = t.old
		}
		fields, _ := v.(object)
		if _, v = fields.find(name); v == undefined && !t.old { // an undefined alias does not shadow the message's field
			_, v = fields.find(atomKey + name)
		}
	}
	return v
}

func (e *evaluation) render(t *template, row object) string {
	var b strings.Builder
	for i := range t.paths {
		b.WriteString(t.literals[i])
		if v := e.lookUp(t, i, row); v != undefined || !t.old {
			b.WriteString(e.text(v))
		}
	}
	return b.String() + t.literals[len(t.paths)]
}
