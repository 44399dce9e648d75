package userapi

import (
	"bufio"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/timetext"
)

// Spreadsheets write booleans in the user's language.
var (
	trueWords  = strings.Fields("true yes 1 wahr vrai verdadero verdadeiro vero waar sant sand sann tosi prawda pravda igaz doğru истина")
	falseWords = strings.Fields("false no 0 falsch faux falso onwaar falskt falsk usann epätosi fałsz nepravda hamis yanliş yanlış ложь")
)

func parseBool(word string) (bool, error) {
	if word = strings.ToLower(word); slices.Contains(trueWords, word) {
		return true, nil
	} else if word != "" && !slices.Contains(falseWords, word) {
		return false, errors.New("must be true or false")
	}
	return false, nil
}

// parseTime accepts the dates of spreadsheets, with an optional time, in UTC. It does not guess the century, or the
// order of day and month.
func parseTime(text string) (t time.Time, _ error) {
	if exact, ok := timetext.Parse(text, time.UTC); ok || text == "" {
		return exact, nil
	}
	for _, date := range []string{"2006-1-2", "2006/1/2", "2.1.2006", "1/2/2006", "2/1/2006", "1-2-2006", "2-1-2006", "2-Jan-2006"} {
		for _, clock := range []string{"", " 15:04", " 15:04:05", "T15:04", "T15:04:05", " 15:04:05Z07:00", " 3:04 PM", " 3:04:05 PM"} {
			switch found, err := time.Parse(date+clock, text); {
			case err != nil:
			case !t.IsZero() && !found.Equal(t):
				return t, fmt.Errorf("%q could be %s or %s; write it in that form", text, t.Format(time.DateOnly), found.Format(time.DateOnly))
			default:
				t = found
			}
		}
	}
	if t.IsZero() {
		return t, errors.New("must be a time such as 2030-01-31T00:00:00Z, or a date with a four-digit year, such as 2030-01-31")
	}
	return t, nil
}

var (
	// converted matches what a spreadsheet reads as a number, a date or a boolean, and safeNumber what survives that.
	converted  = regexp.MustCompile(`(?i)^(\s*[+-]?[.,]?\d[\d.,:/ -]*(e[+-]?\d+|%)?|true|false)$`)
	safeNumber = regexp.MustCompile(`^(0|[1-9]\d{0,10})$`)
	// A spreadsheet that expects another separator begins a new cell inside a value.
	innerFormula        = regexp.MustCompile(`([;\t\n])('*"*[=+@-])`)
	escapedInnerFormula = regexp.MustCompile(`([;\t\n])'('*"*[=+@-])`)
)

// needsEscape reports whether a spreadsheet would run or convert a cell. It ignores leading apostrophes, so
// that an import can always remove the one that an export adds.
func needsEscape(cell string) bool {
	bare := strings.TrimLeft(cell, "'")
	return textfile.EscapeFormula(bare) != bare || converted.MatchString(bare) && !safeNumber.MatchString(bare)
}

func escapeCell(cell string) string {
	if strings.ContainsAny(cell, ";\t\n") {
		cell = innerFormula.ReplaceAllString(cell, "$1'$2")
	}
	if needsEscape(cell) {
		return "'" + cell
	}
	return cell
}

// unescapeCell is the inverse of escapeCell.
func unescapeCell(cell string) string {
	if !strings.Contains(cell, "'") {
		return cell
	}
	if needsEscape(cell) {
		cell = strings.TrimPrefix(cell, "'")
	}
	return escapedInnerFormula.ReplaceAllString(cell, "$1$2")
}

// firstLineEndsWithCR matches a file whose lines end with a carriage return alone.
var firstLineEndsWithCR = regexp.MustCompile(`^[^\r\n]*\r+[^\r\n]`)

// lineEndings doubles the CR of a CRLF between quotes, because package csv removes one.
type lineEndings struct {
	from            *bufio.Reader
	onlyCR          bool // a CR outside quotes ends a line
	quoted, afterCR bool
}

// Read returns at most one line, so it does not wait for more input than a row needs.
func (q *lineEndings) Read(b []byte) (n int, _ error) {
	for n < len(b) && (n == 0 || b[n-1] != '\n') {
		c, err := q.from.ReadByte()
		if err != nil {
			return n, err
		}
		double := c == '\n' && q.quoted && q.afterCR
		q.quoted, q.afterCR = q.quoted != (c == '"'), c == '\r'
		if double {
			c, _ = '\r', q.from.UnreadByte() // it cannot fail after ReadByte
		} else if c == '\r' && q.onlyCR && !q.quoted {
			c = '\n'
		}
		b[n] = c
		n++
	}
	return n, nil
}
