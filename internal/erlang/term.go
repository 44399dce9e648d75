// Package erlang reads Erlang terms, in which EMQX stores its ACL and backups: as text, and in Mnesia backup
// files. It does not interpret them.
//
// A term is an Atom, a Tuple, a List, a string (also for binaries), an int64, or nil for a type that no
// caller needs, such as a map.
package erlang

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// The terms that Go has no type for.
type (
	// Atom is a name such as allow.
	Atom string
	// Tuple is {a, b}.
	Tuple []any
	// List is [a, b].
	List []any
)

// maximumDepth bounds how deeply terms are nested.
const maximumDepth = 100

// Text converts a string or a list of characters to a Go string.
func Text(term any) (text string, ok bool) {
	list, isList := term.(List)
	if !isList {
		text, ok = term.(string)
		return text, ok
	}
	runes := make([]rune, len(list))
	for i, element := range list {
		n, ok := element.(int64)
		if !ok || n < 0 || n > unicode.MaxRune {
			return "", false
		}
		runes[i] = rune(n)
	}
	return string(runes), true
}

// Tagged returns the name and the other elements of a tuple that begins with an atom; an
// atom alone has no others. For any other term the name is empty.
func Tagged(term any) (name Atom, rest []any) {
	if t, ok := term.(Tuple); ok && len(t) > 0 {
		term, rest = t[0], t[1:]
	}
	name, _ = term.(Atom)
	return name, rest
}

var plainAtom = regexp.MustCompile(`^[a-z][a-z_]+$`)

// Format writes a term on one line, as Consult reads it.
func Format(term any) string {
	switch t := term.(type) {
	case Atom:
		if plainAtom.MatchString(string(t)) && t != "and" && t != "or" {
			return string(t)
		}
		return quote(string(t), '\'')
	case string:
		return quote(t, '"')
	case int64:
		return strconv.FormatInt(t, 10)
	case Tuple:
		return "{" + formatAll(t) + "}"
	case List:
		return "[" + formatAll(t) + "]"
	}
	return "undefined"
}

func formatAll(terms []any) string {
	all := make([]string, len(terms))
	for i, term := range terms {
		all[i] = Format(term)
	}
	return strings.Join(all, ", ")
}

func quote(text string, delimiter rune) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case r == delimiter || r == '\\':
			b.WriteString(`\` + string(r))
		case !unicode.IsPrint(r):
			fmt.Fprintf(&b, `\x{%X}`, r)
		default:
			b.WriteRune(r)
		}
	}
	return string(delimiter) + b.String() + string(delimiter)
}
