package textfile

import (
	"strconv"
	"strings"
)

// EscapeFormula puts an apostrophe before a string that a spreadsheet would interpret as a formula, as
// owasp.org/www-community/attacks/CSV_Injection advises. Numbers are not changed.
func EscapeFormula(text string) string {
	if text == "" || !strings.Contains("=+-@\t\r\n", text[:1]) {
		return text
	}
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return text
	}
	return "'" + text
}
