package tables

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// sheet is a CSV file: RFC 4180, or what spreadsheets write with other separators, a title
// above the header, and empty rows and columns.
type sheet struct {
	text      []byte
	separator rune
	header    []string
	line      int // line number of the header
	titleLine int // the last line above the header that is not empty; 0 if there is none
}

var errEmpty = errors.New("the file is empty; put the column names in the first line")

// readCSV reads a file twice: how a number is written depends on the other cells of its column.
func readCSV(found *rows, text []byte, c *config.Table) error {
	s, err := openSheet(text, c.Key)
	if err != nil {
		return err
	}
	columns := make([]column, len(s.header))
	if err := s.eachRow(func(cells []string, _ int) error {
		for i := range cells {
			columns[i].survey(cells[i])
		}
		return nil
	}); err != nil {
		return err
	}
	if err := s.nameColumns(found, columns, c); err != nil {
		return fmt.Errorf("line %d: %w", s.line, err)
	}
	chooseMarks(columns, s.separator, c.DecimalMark)
	values := make([][]byte, len(columns))
	return s.eachRow(func(cells []string, line int) error {
		if cells[found.key] == "" {
			found.warn("no key", "line %d is skipped because its key column %s is empty", line, excerpt(found.keyName))
			return nil
		}
		for i, cell := range cells {
			if found.names[i] == nil { // rules cannot read it
				continue
			}
			value, warning, err := columns[i].convert(cell)
			if err != nil {
				return fmt.Errorf("column %s: %s %w", excerpt(s.header[i]), excerpt(cell), err)
			}
			if warning != "" { // one warning of each kind per column, so that a harmless one does not hide another
				found.warn(fmt.Sprint("column ", i, warning), "line %d, column %s: %s is read as %s", line, excerpt(s.header[i]), excerpt(cell), warning)
			}
			values[i] = value
		}
		return found.addCells(cells[found.key], func(i int) []byte { return values[i] })
	})
}

// nameColumns sets the names and the key, and applies the settings for columns.
func (s *sheet) nameColumns(found *rows, columns []column, c *config.Table) error {
	if err := found.setColumns(s.header, c.Key); err != nil {
		return err
	}
	for c.Key == "" && s.header[found.key] == "" && columns[found.key].values == 0 { // skip empty leading columns
		found.key++
		found.keyName = s.header[found.key]
	}
	for i, name := range s.header {
		columns[i].isKey = i == found.key
		columns[i].hasVersions = versionColumn.MatchString(name)
		columns[i].isString = slices.Contains(c.StringColumns, name)
		if name == "" && columns[i].values > 0 {
			found.warn("unnamed", "column %d has values but no name in line %d, so rules cannot read it; name the column, or set key to a column of the header row", i+1, s.line)
		}
	}
	for _, name := range c.StringColumns {
		if !slices.Contains(s.header, name) {
			return fmt.Errorf("string_columns: unknown column %s; the columns are %s", name, excerpt(strings.Join(found.columns, ", ")))
		}
	}
	return nil
}

// separatorLine is how Excel lets a file declare its separator.
var separatorLine = regexp.MustCompile(`^"?(?i:sep)=([,;\t|])"?[,;\t|]*\n`)

// openSheet finds the separator and the header. key is the name of a column, or "".
func openSheet(text []byte, key string) (*sheet, error) {
	separators := ",;\t|"
	if m := separatorLine.FindSubmatch(text); m != nil {
		separators, text = string(m[1]), text[len(m[0])-1:] // keep the line break, so that line numbers stay correct
	}
	var best *sheet
	var bestErr error
	var bestRank []int
	for _, separator := range separators {
		s := &sheet{text: text, separator: separator}
		err := s.findHeader(key)
		rank := s.rank(key)
		switch order := slices.Compare(rank, bestRank); {
		case order > 0:
			best, bestErr, bestRank = s, err, rank
		case order == 0 && countNonEmpty(s.header) > 1 && s.sampleFits() == 1:
			bestErr = fmt.Errorf("line %d: the separator could be %q or %q; set key to the name of the key column, or begin the file with a line such as sep=%c",
				s.line, best.separator, separator, separator)
		}
	}
	return best, bestErr
}

// rank orders the separators. The best one gives the key column, a header of several columns, rows that fit it,
// the shortest title, and the most columns.
func (s *sheet) rank(key string) []int {
	hasKey := 0
	if key != "" && slices.Contains(s.header, key) {
		hasKey = 1
	}
	return []int{hasKey, min(countNonEmpty(s.header), 2), s.sampleFits(), -s.titleLine, len(s.header)}
}

// The maximum number of non-empty title lines, and the number of rows examined to choose the separator.
const (
	maxTitleLines = 10
	sampleRows    = 100
)

var errStopIteration = errors.New("no more records are needed")

// sampleFits returns 1 if the first rows have the columns of the header, else 0.
func (s *sheet) sampleFits() int {
	n := 0
	err := s.eachRow(func([]string, int) error {
		if n++; n == sampleRows {
			return errStopIteration
		}
		return nil
	})
	if err != nil && !errors.Is(err, errStopIteration) {
		return 0
	}
	return 1
}

// eachRow calls f for the rows after the header, each with as many cells as the header.
func (s *sheet) eachRow(f func(cells []string, line int) error) error {
	return s.eachRecord(func(cells []string, line int) error {
		width := len(s.header)
		switch {
		case line <= s.line:
			return nil
		case len(cells) < width && countNonEmpty(s.header[len(cells):]) > 0, len(cells) > width && countNonEmpty(cells[width:]) > 0:
			return fmt.Errorf("record on line %d: %w; every line must have as many fields as line %d, and a field that contains %q must be in double quotes",
				line, csv.ErrFieldCount, s.line, s.separator)
		}
		for len(cells) < width {
			cells = append(cells, "")
		}
		if err := f(cells[:width], line); err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
		return nil
	})
}

// eachRecord calls f for the records that are not empty, without the white space around their cells.
func (s *sheet) eachRecord(f func(cells []string, line int) error) error {
	r := csv.NewReader(bytes.NewReader(s.text))
	r.Comma, r.FieldsPerRecord, r.ReuseRecord, r.TrimLeadingSpace = s.separator, -1, true, s.separator != '\t'
	for {
		cells, err := r.Read()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		if line, _ := r.FieldPos(0); countNonEmpty(cells) > 0 {
			if err := f(cells, line); err != nil {
				return err
			}
		}
	}
}

// countNonEmpty counts the cells that are not empty.
func countNonEmpty(cells []string) (n int) {
	for _, cell := range cells {
		if cell != "" {
			n++
		}
	}
	return n
}
