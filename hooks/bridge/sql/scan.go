package sql

import (
	"regexp"
	"strings"
)

// scanner walks through the text of a statement and recognizes the parts that are not SQL: quoted strings and
// names, and comments. A doubled quote ends one and begins another. It does not know syntax specific to one
// database, such as a backslash before a quote; the database then reports the error.
type scanner struct {
	end string // what ends the current quote or comment; "" in plain SQL
}

// openings are the delimiters that begin and end a part that is not SQL.
var openings = []struct{ begin, end string }{
	{"'", "'"},
	{`"`, `"`},
	{"`", "`"},
	{"--", "\n"},
	{"/*", "*/"},
}

// next returns how many bytes of text are one step, and whether they are SQL.
func (s *scanner) next(text string) (n int, plain bool) {
	if s.end != "" {
		if strings.HasPrefix(text, s.end) {
			n = len(s.end)
			s.end = ""
			return n, false
		}
		return 1, false
	}
	for _, o := range openings {
		if strings.HasPrefix(text, o.begin) {
			s.end = o.end
			return len(o.begin), false
		}
	}
	return 1, true
}

// quoted reports whether a placeholder between the literals is inside quotes or a comment, and returns its
// index.
func quoted(literals []string) (inside bool, at int) {
	var s scanner
	for i, text := range literals[:len(literals)-1] {
		for text != "" {
			n, _ := s.next(text)
			text = text[n:]
		}
		if s.end != "" {
			return true, i
		}
	}
	return false, 0
}

var (
	insertWord = regexp.MustCompile(`(?i)^\s*(INSERT|REPLACE)\s`)
	valuesWord = regexp.MustCompile(`(?i)^VALUES?\s*\(`)
	afterRow   = regexp.MustCompile(`(?i)^\s*(;\s*|(AS\s+\w+\s+)?ON\s+DUPLICATE\s.*|ON\s+CONFLICT\b.*\bDO\s+NOTHING\s*;?\s*)?$`)
)

// splitRow finds the row of an INSERT ... VALUES (...), so that it can be written several times in one
// statement. text has ? for each parameter, and all of them must be in the row.
func splitRow(text string) (before, row, after string, ok bool) {
	if !insertWord.MatchString(text) {
		return "", "", "", false
	}
	var s scanner
	depth, start := 0, -1
	for i := 0; i < len(text); {
		n, plain := s.next(text[i:])
		switch {
		case !plain:
		case text[i] == '(':
			depth++
		case text[i] == ')':
			if depth--; depth == 0 && start >= 0 {
				before, row, after = text[:start], text[start:i+1], text[i+1:]
				return before, row, after, !strings.Contains(before+after, "?") && afterRow.MatchString(strings.ReplaceAll(after, "\n", " "))
			}
		case depth == 0 && start < 0 && i > 0 && (text[i-1] <= ' ' || text[i-1] == ')' || text[i-1] == '`'):
			if found := valuesWord.FindString(text[i:]); found != "" {
				start = i + len(found) - 1
			}
		}
		i += n
	}
	return "", "", "", false
}
