package tables

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// record is a line of a CSV file that is not empty.
type record struct {
	cells []string
	line  int
}

// width counts the cells that are not empty.
func (r record) width() int { return countNonEmpty(r.cells) }

func (r record) hasNumber() bool { return slices.ContainsFunc(r.cells, isPlainNumber) }

// mayBeHeaderBelow reports whether r could have the column names, with above as a title.
func (r record) mayBeHeaderBelow(above record) bool {
	return r.width() > above.width() && !r.hasNumber()
}

// start returns the index of the first cell that is not empty.
func (r record) start() int {
	return slices.IndexFunc(r.cells, func(cell string) bool { return cell != "" })
}

// describe names the line and its values.
func (r record) describe() string {
	values := slices.DeleteFunc(slices.Clone(r.cells), func(cell string) bool { return cell == "" })
	return fmt.Sprintf("line %d (%s)", r.line, excerpt(strings.Join(values, ", ")))
}

// findHeader finds the line with the column names. If two lines could have them, key must tell which.
func (s *sheet) findHeader(key string) error {
	var top []record
	err := s.eachRecord(func(cells []string, line int) error {
		top = append(top, record{slices.Clone(cells), line})
		if len(top) == maxTitleLines+2 {
			return errStopIteration
		}
		return nil
	})
	if len(top) == 0 { // otherwise eachRow reports the error
		return cmp.Or(err, errEmpty)
	}
	at := countTitleLines(top)
	if key != "" {
		at = headerWithKey(top, at, key)
	}
	s.header = top[at].cells
	s.line = top[at].line
	if at > 0 {
		s.titleLine = top[at-1].line
	}
	if key == "" && isHeaderUncertain(top) {
		return fmt.Errorf("the column names could be in %s or in %s; set key to the name of the key column, name every column, or delete the title",
			top[0].describe(), top[1].describe())
	}
	return nil
}

// countTitleLines counts the lines with a single value, if a line of several names and a row follow them.
func countTitleLines(top []record) int {
	at := slices.IndexFunc(top, func(r record) bool { return r.width() > 1 })
	if at < 0 || at+1 == len(top) || top[at].hasNumber() || len(top[at+1].cells) == 1 {
		return 0
	}
	return at
}

// headerWithKey returns likely, unless only another line that could be the header has the key column.
func headerWithKey(top []record, likely int, key string) int {
	if slices.Contains(top[likely].cells, key) {
		return likely
	}
	for i, r := range top {
		if slices.Contains(r.cells, key) && (i == 0 || r.width() > top[likely].width()) {
			return i
		}
	}
	return likely
}

// isHeaderUncertain reports whether a first line with several values could be either a title, or a header with an
// unnamed column.
func isHeaderUncertain(top []record) bool {
	first := top[0]
	secondFitsRows := len(top) > 2 && len(top[1].cells) == len(top[2].cells)
	return secondFitsRows && first.width() > 1 && top[1].mayBeHeaderBelow(first) && first.start() <= top[1].start()
}
