// Package topictemplate puts a client's names into a topic or filter, for ACL rules, mount points, automatic
// subscriptions and topic rewriting. It has the one guard that keeps a name from reaching other clients' topics, and
// the one warning for rules that match only literally.
package topictemplate

import "strings"

// Syntax is a set of ways to write a placeholder.
type Syntax byte

// The syntaxes.
const (
	Percent       Syntax = 1 << iota // %u and %c
	PercentLevels                    // %u and %c, only as whole levels
	Braces                           // ${username}, ${clientid}, and the names that Values.Other knows
)

// Policy specifies which values may replace a placeholder. None accepts + or #.
type Policy byte

// The policies.
const (
	// OneLevel refuses a value that is empty, contains a slash, or would begin the topic with $.
	OneLevel Policy = iota
	// OneLevelNoDollar also refuses a value that begins with $ elsewhere in the topic, for EMQX's ACL.
	OneLevelNoDollar
	// AnyLevels is like OneLevel, but accepts slashes, as Mosquitto's acl_file does.
	AnyLevels
	// Verbatim accepts any other value. It is for deny rules, which must apply wherever such topics can exist.
	Verbatim
)

func (p Policy) accepts(value string, first bool) bool {
	switch {
	case strings.ContainsAny(value, "+#"):
		return false
	case p == Verbatim:
		return true
	case value == "", value[0] == '$' && (first || p == OneLevelNoDollar):
		return false
	}
	return p == AnyLevels || !strings.Contains(value, "/")
}

// Values are what the placeholders stand for.
type Values struct {
	Username, ClientID string
	// Other, if set, returns the value of another placeholder, such as ${host}. An unknown one stays as it is.
	Other func(placeholder string) (value string, known bool)
	// Text, if set, transforms the text between the placeholders.
	Text func(string) string
}

// Template is a topic or filter with placeholders. With a zero Syntax, it is plain text.
type Template struct {
	Text   string
	Syntax Syntax
}

// New returns a template, whose Syntax is zero if the text has no placeholders.
func New(text string, syntax Syntax) Template {
	t := Template{text, syntax}
	if t.Count() == 0 {
		t.Syntax = 0
	}
	return t
}

// Count returns the number of placeholders.
func (t Template) Count() (n int) {
	for _, end := t.next(0); end > 0; _, end = t.next(end) {
		n++
	}
	return n
}

// Expand replaces the placeholders in one pass, so that a name such as %u is not expanded again. ok is false if the
// policy refuses a value.
func (t Template) Expand(p Policy, v *Values) (topic string, ok bool) {
	if t.Syntax == 0 && v.Text == nil {
		return t.Text, true
	}
	var b strings.Builder
	b.Grow(len(t.Text) + len(v.Username) + len(v.ClientID))
	done := 0
	for start, end := t.next(0); end > 0; start, end = t.next(end) {
		value, known := v.lookup(t.Text[start:end])
		if !known {
			continue
		}
		if b.WriteString(v.text(t.Text[done:start])); !p.accepts(value, b.Len() == 0) {
			return "", false
		}
		b.WriteString(value)
		done = end
	}
	b.WriteString(v.text(t.Text[done:]))
	return b.String(), true
}

// next returns the first placeholder at or after an offset; end is 0 if there is none.
func (t Template) next(from int) (start, end int) {
	s := t.Text
	for i := from; i+1 < len(s); i++ {
		switch {
		case s[i] == '%' && (s[i+1] == 'u' || s[i+1] == 'c'):
			if t.Syntax&Percent != 0 || t.Syntax&PercentLevels != 0 && (i == 0 || s[i-1] == '/') && (i+2 == len(s) || s[i+2] == '/') {
				return i, i + 2
			}
		case s[i] == '$' && s[i+1] == '{' && t.Syntax&Braces != 0:
			if n := strings.IndexByte(s[i:], '}'); n > 0 {
				return i, i + n + 1
			}
		}
	}
	return 0, 0
}

func (v *Values) lookup(placeholder string) (value string, known bool) {
	switch placeholder {
	case "%u", "${username}":
		return v.Username, true
	case "%c", "${clientid}":
		return v.ClientID, true
	}
	if v.Other == nil {
		return "", false
	}
	return v.Other(placeholder)
}

func (v *Values) text(s string) string {
	if v.Text == nil {
		return s
	}
	return v.Text(s)
}

var toPercent = strings.NewReplacer("${username}", "%u", "${clientid}", "%c")

// ToPercent rewrites ${username} and ${clientid} as %u and %c.
func ToPercent(text string) string { return toPercent.Replace(text) }
