package config

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// DefaultFile is the file that spells out the defaults, with every key
// explained.
func DefaultFile() string {
	w := &writer{comments: true}
	w.line(0, "# Linnet configuration file. All values shown are defaults, which also apply to omitted settings.")
	w.line(0, "# Validate a file with linnet config check FILE. Look up a setting with linnet config doc KEY.")
	w.group(0, "", Default().keys())
	return w.b.String()
}

// File is the configuration as a file, with its secrets: what differs from the defaults.
// If it was imported from another broker's file, comments say what has no equivalent or
// another meaning.
func (c *Config) File() string {
	w := &writer{defaults: map[string]string{}, reveal: true}
	Default().keys().walk("", func(path string, k *Key) { w.defaults[path] = text(k.Value) })
	if c.Imported != nil {
		w.notes = c.Imported.Notes
		w.imported(c.Imported)
	}
	w.group(0, "", c.keys())
	return w.b.String()
}

// writer writes YAML.
type writer struct {
	b        strings.Builder
	comments bool                // explain every key; else write only what differs from its default
	example  bool                // within the commented keys of an element
	defaults map[string]string   // the default of every key, if comments is false
	notes    map[string][]string // comments of an import, by path
	reveal   bool                // write secrets, for a file that took them from another file
	narrow   int                 // columns by which the lines are to be shorter
}

const lineWidth = 110

func (w *writer) line(indent int, text string) {
	if text != "" {
		w.b.WriteString(strings.Repeat("  ", indent) + text)
	}
	w.b.WriteByte('\n')
}

// comment writes a string as a comment, wrapped to a readable width.
func (w *writer) comment(indent int, text string) {
	for _, line := range wrap(printable(text), lineWidth-w.narrow-2*indent-2) {
		w.line(indent, "# "+line)
	}
}

// printable replaces what YAML does not allow in comments.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r != ' ' && !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}

// wrap breaks a string into lines.
func wrap(text string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && len(line)+1+len(word) > width {
			lines = append(lines, line)
			line = ""
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}

// group writes the keys of a mapping.
func (w *writer) group(indent int, path string, ks Keys) {
	for i := range ks {
		k := &ks[i]
		at := join(path, k.Name)
		if !w.comments && !w.wanted(at, k.Value) {
			continue
		}
		if indent == 0 && (w.comments || w.b.Len() > 0) {
			w.line(0, "")
		}
		w.explain(indent, at, k)
		w.value(indent, at, k)
	}
}

// explain writes the comment that precedes a key.
func (w *writer) explain(indent int, path string, k *Key) {
	if w.comments {
		w.comment(indent, k.doc+allowedHint(k.Value))
	}
	for _, note := range w.notes[path] {
		w.comment(indent, note)
	}
}

// allowedHint describes the allowed values, unless they are obvious.
func allowedHint(v Value) string {
	switch v := v.(type) {
	case *Scalar:
		if v.typeName == "boolean" || v.typeName == "path" || v.want == "a string" {
			return ""
		}
		return " Allowed: " + v.want + "."
	case *stringList:
		return " Allowed: " + v.want + "."
	}
	return ""
}

func (w *writer) value(indent int, path string, k *Key) {
	switch v := k.Value.(type) {
	case *Scalar:
		text := v.write()
		if v.secret && w.reveal {
			text = v.reveal()
		}
		if w.comments && text == "" {
			w.line(indent, "#"+k.Name+": \"\"")
			return
		}
		w.line(indent, k.Name+": "+quoted(v, text))
	case *stringList:
		if w.comments && len(*v.p) == 0 {
			w.line(indent, "#"+k.Name+": []")
			return
		}
		w.line(indent, k.Name+": "+flowList(*v.p))
	case *group:
		w.line(indent, k.Name+":")
		w.group(indent+1, path, v.keys)
	case *mappingList:
		w.mappingList(indent, path, k.Name, v)
	}
}

// mappingList writes a list of mappings: only what differs from the defaults, and for
// readers every key of an element once, commented out.
func (w *writer) mappingList(indent int, path, name string, b *mappingList) {
	if w.example && b.length() == 0 {
		w.line(indent, "#"+name+": []")
		return
	}
	if !w.comments && b.length() == 0 {
		w.line(indent, name+": []")
		return
	}
	off := ""
	if b.length() == 0 {
		off = "#"
	}
	w.line(indent, off+name+":")
	for i := range b.length() {
		w.element(indent+1, Element(path, i), b.at(i), b.fresh())
	}
	if !w.comments {
		return
	}
	w.comment(indent+1, "All settings of one "+b.elemName+":")
	all := &writer{comments: true, example: true, narrow: 4}
	all.group(1, "", b.fresh())
	lead := "# - "
	for line := range strings.Lines(all.b.String()) {
		line = strings.TrimPrefix(strings.TrimSuffix(line, "\n"), "  ")
		if strings.HasPrefix(strings.TrimLeft(line, " "), "# ") {
			w.line(indent+1, "#   "+line)
			continue
		}
		w.line(indent+1, lead+strings.Replace(line, "#", "", 1))
		lead = "#   "
	}
}

// element writes one mapping of a list.
func (w *writer) element(indent int, path string, ks, fresh Keys) {
	inner := &writer{defaults: map[string]string{}, notes: w.notes, reveal: w.reveal}
	fresh.walk(path, func(at string, k *Key) { inner.defaults[at] = text(k.Value) })
	inner.group(0, path, ks)
	first := true
	for line := range strings.Lines(inner.b.String()) {
		if line = strings.TrimSuffix(line, "\n"); line == "" {
			continue
		}
		if first && !strings.HasPrefix(line, "#") {
			w.line(indent, "- "+line)
			first = false
			continue
		}
		if first {
			w.line(indent, line)
			continue
		}
		w.line(indent+1, line)
	}
	if first {
		w.line(indent, "- {}")
	}
}

// wanted reports whether a key is to be written although it is not explained:
// it differs from its default, or there is something to say about it.
func (w *writer) wanted(path string, v Value) bool {
	if len(w.notes[path]) > 0 {
		return true
	}
	switch v := v.(type) {
	case *group:
		for i := range v.keys {
			if w.wanted(join(path, v.keys[i].Name), v.keys[i].Value) {
				return true
			}
		}
		return false
	case *mappingList:
		return v.length() > 0 || v.hasDefault()
	}
	return text(v) != w.defaults[path]
}

// plainText matches strings that need no quotes in YAML.
var plainText = regexp.MustCompile(`^[A-Za-z0-9_./][A-Za-z0-9_./:-]*$`)

// confusing matches strings that YAML would read as another type.
var confusing = regexp.MustCompile(`^(?i:true|false|yes|no|on|off|y|n|null|[-+.0-9_xob]*|[0-9.]+e[0-9]+|\.(inf|nan)|[0-9:-]+)$`)

// quoted writes the text of a scalar, in quotes where it needs them.
func quoted(s *Scalar, text string) string {
	if isText := s.typeName == "text" || s.typeName == "path" || s.typeName == "word" || s.secret; !isText && text != "off" {
		return text // a number, a size, a duration or a word beside them
	}
	return Quote(text)
}

// Quote returns a string as a YAML value, in quotes if it needs them.
func Quote(text string) string {
	if plainText.MatchString(text) && !confusing.MatchString(text) && !strings.HasSuffix(text, ":") {
		return text
	}
	return strconv.Quote(text) // YAML knows all its escapes
}

func flowList(items []string) string {
	var all []string
	for _, t := range items {
		all = append(all, Quote(t))
	}
	return "[" + strings.Join(all, ", ") + "]"
}
