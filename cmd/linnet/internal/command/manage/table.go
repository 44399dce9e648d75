package manage

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
)

// printableText is like printable, for text that is not a name.
func printableText(s string) string {
	if p := printable(s); p != "-" {
		return p
	}
	return s
}

// table prints rows in columns, or as JSON, one row on each line.
type table struct {
	out   io.Writer
	json  bool
	width int // columns at the right that do not fit are left out; 0 is no limit
	rows  [][]string
	empty func() // called by flush if there are no rows; may be nil
}

func newTable(out io.Writer, asJSON bool, header ...string) *table {
	return &table{out: out, json: asJSON, rows: [][]string{header}}
}

// ifEmpty sets a notice for a table without rows. It goes to stderr, so that scripts can count the lines.
func (t *table) ifEmpty(stderr io.Writer, notice string) *table {
	if !t.json {
		t.empty = func() { cli.Eprintf(stderr, "%s\n", notice) }
	}
	return t
}

// row prints one row: v in JSON, or the cells.
func (t *table) row(v any, cells ...string) error {
	if t.json {
		return printJSON(t.out, v)
	}
	for i := range cells {
		cells[i] = printable(cells[i])
	}
	t.rows = append(t.rows, cells)
	return nil
}

// flush prints what was gathered.
func (t *table) flush() error {
	if len(t.rows) == 1 {
		if t.empty != nil {
			t.empty()
		}
		return nil
	}
	tabs, n := tabwriter.NewWriter(t.out, 0, 0, gap, ' ', 0), t.fitting()
	for _, cells := range t.rows {
		if _, err := fmt.Fprintln(tabs, strings.Join(cells[:n], "\t")); err != nil {
			return err
		}
	}
	return tabs.Flush()
}

// gap is the space between two columns.
const gap = 2

// fitting is how many columns fit into the width, at least one.
func (t *table) fitting() int {
	total := -gap
	for column := range t.rows[0] {
		widest := 0
		for _, cells := range t.rows {
			widest = max(widest, utf8.RuneCountInString(cells[column]))
		}
		if total += gap + widest; t.width > 0 && column > 0 && total > t.width {
			return column
		}
	}
	return len(t.rows[0])
}

func printJSON(out io.Writer, v any) error {
	enc := json.NewEncoder(cli.PlainJSON(out))
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// printedOrDecoded returns the destination for a response: v, or with asJSON the output, which gets all its fields.
func printedOrDecoded(out io.Writer, asJSON bool, v any) any {
	if asJSON {
		return jsonOutput{out}
	}
	return v
}

// jsonOutput makes apiClient.call print the response.
type jsonOutput struct{ to io.Writer }

// printable keeps client-chosen text from controlling the terminal.
func printable(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(s)
	}
	if s == "" {
		return "-"
	}
	return s
}

// ago is the time since t in words that fit a column.
func ago(t *time.Time) string {
	if t == nil || t.IsZero() {
		return "-"
	}
	switch d := time.Since(*t); {
	case d < 2*time.Minute:
		return strconv.Itoa(int(d.Seconds())) + "s"
	case d < 2*time.Hour:
		return strconv.Itoa(int(d.Minutes())) + "m"
	case d < 48*time.Hour:
		return strconv.Itoa(int(d.Hours())) + "h"
	default:
		return strconv.Itoa(int(d.Hours()/24)) + "d"
	}
}

func digits[N int | int64 | byte](n N) string { return strconv.FormatInt(int64(n), 10) }

// plural formats a count with its noun.
func plural[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return digits(n) + " " + noun
}
