package tables

import (
	"errors"
	"regexp"
	"strings"
)

// column converts the cells of one column of a CSV file to JSON.
type column struct {
	isKey, isString bool
	hasVersions     bool // according to its name

	// Set by survey.
	values, numbers int   // how many cells are not empty, and how many of them are numbers
	proven          marks // the decimal marks seen in unambiguous cells
	groupsByPoint   bool  // a cell may have a point as its thousands separator, like 1.800 or 1.234,5
	hasLists        bool  // a cell like 1,2,3 shows that commas separate values

	// Set by chooseMarks. A mark that is in neither fraction nor thousands leaves 1.800 ambiguous.
	accepted  marks // the decimal marks that make a cell like 30.5 a number
	fraction  marks // the mark that makes a cell like 1.800 mean 1.8
	thousands marks // the mark that makes it mean 1800
	declared  bool  // the marks come from decimal_mark
}

// marks is a set of decimal marks.
type marks uint8

const (
	point marks = 1 << iota
	comma
)

func markOf(b byte) marks {
	if b == ',' {
		return comma
	}
	return point
}

// other returns the comma for the point, and the point for the comma.
func (m marks) other() marks { return (point | comma) &^ m }

// numeral is a cell that is written like a number.
type numeral struct {
	mark      byte // its last '.' or ','; 0 for an integer
	grouped   bool // it has thousands separators, like 1,234.5 or 1,234,567
	whole     bool // it has only thousands separators, so mark is not its decimal mark
	ambiguous bool // like 1.800, whose mark may be either
}

var (
	// decimal is a number as people write it. 007 and 12e4 are more likely identifiers.
	decimal = regexp.MustCompile(`^-?(0|[1-9]\d{0,99})([.,]\d+)?$`)
	grouped = regexp.MustCompile(`^-?[1-9]\d{0,2}((,\d{3}){1,30}(\.\d+)?|(\.\d{3}){1,30}(,\d+)?)$`)
	// formatted matches a number with a sign, a currency symbol or spaces that a spreadsheet has added.
	formatted = regexp.MustCompile(`^[-+−(\p{Sc}\p{Zs}]*[.,]?\d[\d.,'’\p{Zs}]*([eE][-+]\d+)?[-%)\p{Sc}\p{Zs}]*$`)
	// scientific matches the scientific notation in which a spreadsheet rounds a long identifier.
	scientific = regexp.MustCompile(`^-?\d([.,]\d+)?E[-+]\d+$`)
	// versionColumn matches the name of a column in which 1.10 may differ from 1.1, and paddedFraction such a cell.
	versionColumn  = regexp.MustCompile(`(?i)version|firmware|revision|(^|[^a-z])(fw|sw|hw|ver|rev)($|[^a-z])|^release$`)
	paddedFraction = regexp.MustCompile(`^\d+\.\d+0$`)
	numberList     = regexp.MustCompile(`^\d+(,\d+){2,}$`)
)

func parseNumeral(cell string) (n numeral, ok bool) {
	if cell == "" || cell[0] != '-' && (cell[0] < '0' || cell[0] > '9') {
		return n, false
	}
	isDecimal, last := decimal.MatchString(cell), strings.LastIndexAny(cell, ".,")
	if last < 0 {
		return n, isDecimal
	}
	isGrouped := grouped.MatchString(cell)
	n = numeral{mark: cell[last], grouped: isGrouped && !isDecimal, ambiguous: isGrouped && isDecimal}
	n.whole = n.grouped && strings.IndexByte(cell, n.mark) < last
	return n, isDecimal || isGrouped
}

func isPlainNumber(cell string) bool { return decimal.MatchString(cell) }

// survey records what a cell shows about its column.
func (c *column) survey(cell string) {
	if cell != "" {
		c.values++
	}
	n, ok := parseNumeral(cell)
	if !ok && numberList.MatchString(cell) {
		c.hasLists = true
	}
	if !ok || n.whole {
		return
	}
	if c.numbers++; n.mark != 0 && !n.ambiguous {
		c.proven |= markOf(n.mark)
	}
	if n.ambiguous && n.mark == '.' || n.grouped && n.mark == ',' {
		c.groupsByPoint = true
	}
}

// chooseMarks sets how each column writes its numbers, as far as decimal_mark or the file shows that.
func chooseMarks(columns []column, separator rune, declared string) {
	var inFile marks
	for i := range columns {
		if c := &columns[i]; !c.isKey && !c.isString && (!c.hasLists || separator == ';') {
			inFile |= c.proven
		}
	}
	for i := range columns {
		c := &columns[i]
		// A cell like 1,2 may be a list. Spreadsheets write semicolons where numbers have a decimal comma.
		c.accepted = point
		if separator == ';' || c.proven == comma && c.groupsByPoint {
			c.accepted |= comma
		}
		switch {
		case declared != "":
			c.declared = true
			c.accepted = map[string]marks{"point": point, "comma": comma}[declared]
			c.fraction = c.accepted
			c.thousands = c.accepted.other()
		case c.proven == point, c.proven == comma && c.accepted&comma != 0:
			c.fraction = c.proven
			c.thousands = c.proven.other()
		case c.proven != 0: // the column has both marks, or its commas may separate lists
		case separator == ';':
			c.fraction = inFile & comma
		case inFile == point, inFile == 0 && separator == ',':
			c.fraction = point
		}
	}
}

const (
	hintSetMark   = "set decimal_mark to point or comma, or add the column to string_columns"
	hintSetString = "add the column to string_columns"
)

// The errors about an ambiguous cell. Each continues a sentence that begins with the cell.
var (
	errFractionOrThousands = errors.New("could have a decimal mark or a thousands separator; " + hintSetMark)
	errNumberOrString      = errors.New("could be a number or a string; " + hintSetMark)
)

// The kinds of warnings about a cell that is no number. Each continues the sentence "1 800 is read as".
const (
	otherMark    = "a string, because it does not have the mark that decimal_mark specifies; correct it, or " + hintSetString
	mayBeRounded = "a string, and the spreadsheet might have rounded it; save the column with all of its digits"
	amongNumbers = "a string, but other cells are numbers; save it as a plain number, or " + hintSetString
)

// convert returns a cell as JSON, or an error if it is ambiguous. A warning is about a string that was
// probably meant to be a number.
func (c *column) convert(cell string) (value []byte, warning string, err error) {
	switch {
	case cell == "":
		return []byte("null"), "", nil
	case c.isString:
		return quoted(cell), "", nil
	case strings.EqualFold(cell, "true") || strings.EqualFold(cell, "false"):
		return []byte(strings.ToLower(cell)), "", nil
	}
	n, ok := parseNumeral(cell)
	mark := markOf(n.mark)
	switch {
	case !ok:
		return quoted(cell), c.warningAboutString(cell), nil
	case n.mark == 0:
		return []byte(cell), "", nil
	case !c.declared && c.mayBeNoNumber(cell, mark):
		return nil, "", errNumberOrString
	case n.whole:
		return c.convertWhole(cell, mark)
	case n.ambiguous && mark == c.thousands:
		return withoutGrouping(cell, 0), "", nil
	case n.ambiguous && mark == c.fraction, !n.ambiguous && c.accepted&mark != 0:
		return withoutGrouping(cell, n.mark), "", nil
	case c.declared:
		return quoted(cell), otherMark, nil
	case c.hasLists && c.accepted&mark == 0:
		return quoted(cell), "", nil
	case n.ambiguous:
		return nil, "", errFractionOrThousands
	}
	return nil, "", errNumberOrString
}

// mayBeNoNumber reports whether a cell that its column would accept as a number could also be a version or a list.
func (c *column) mayBeNoNumber(cell string, mark marks) bool {
	if mark == point {
		return c.hasVersions && paddedFraction.MatchString(cell)
	}
	return c.hasLists && c.accepted&comma != 0 && isPlainNumber(cell)
}

// convertWhole converts a cell like 1.234.567, which may also be an IP address or a list.
func (c *column) convertWhole(cell string, mark marks) (value []byte, warning string, err error) {
	switch {
	case c.declared && mark == c.thousands:
		return withoutGrouping(cell, 0), "", nil
	case !c.declared && c.numbers > 0 && !c.isKey && !c.hasLists:
		return nil, "", errNumberOrString
	}
	return quoted(cell), c.warningAboutString(cell), nil
}

// withoutGrouping returns a number as JSON, given its decimal mark, which is 0 for an integer.
func withoutGrouping(cell string, mark byte) []byte {
	number := make([]byte, 0, len(cell))
	for _, b := range []byte(cell) {
		if b == mark {
			number = append(number, '.')
		} else if b != '.' && b != ',' {
			number = append(number, b)
		}
	}
	return number
}

// warningAboutString warns about a number that a spreadsheet has formatted, and a cell like #DIV/0! among
// numbers.
func (c *column) warningAboutString(cell string) string {
	switch {
	case strings.Contains(cell, "E") && scientific.MatchString(cell):
		return mayBeRounded
	case c.numbers == 0 || c.isKey || c.hasLists || strings.Trim(cell, "0123456789") == "":
	case 2*c.numbers > c.values || formatted.MatchString(cell):
		return amongNumbers
	}
	return ""
}
