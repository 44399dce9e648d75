package mysql

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	column        = `[\w.` + "`" + `]+`
	columnPattern = `(` + column + `)`
	columnList    = column + `(?:\s*,\s*` + column + `)*`
	namePattern   = `(\$\{(?:username|clientid|cert_common_name|cert_subject)\})`
)

// nameCondition matches a condition such as "WHERE username = ${username}". Its groups are the text before the
// comparison, the comparison, the columns and a placeholder for each of four forms, and the start of a COLLATE clause or of a
// function's arguments.
var nameCondition = regexp.MustCompile(`((?i:\b(?:WHERE|AND|OR|ON))[\s(]+)(` +
	columnPattern + `(?:\s*=|\s*<=>|\s+(?i:LIKE))\s*` + namePattern + `|` +
	columnPattern + `\s+(?i:IN)\s*\(\s*` + namePattern + `\s*\)|` +
	namePattern + `\s*(?:=|<=>)\s*` + columnPattern + `|` +
	namePattern + `\s+(?i:IN)\s*\(\s*(` + columnList + `)\s*\))(\s+(?i:COLLATE|ESCAPE)\b|\s*\()?`)

// withExactNames makes a users query compare names byte by byte, unless a condition chooses a collation. The default
// collations ignore case and accents (https://dev.mysql.com/doc/refman/8.4/en/case-sensitivity.html), so BOB would
// log in with the password of bob, and escape the bans and ACL rules for that name. The original condition stays,
// because only it can use an index.
func withExactNames(query string) string {
	if !strings.Contains(query, "${") && strings.Count(query, "?") == 1 { // as in mosquitto-go-auth
		query = strings.Replace(query, "?", "${username}", 1)
	}
	return nameCondition.ReplaceAllStringFunc(query, func(condition string) string {
		found := nameCondition.FindStringSubmatch(condition)
		columns, name := cmp.Or(found[3], found[5], found[8], found[10]), cmp.Or(found[4], found[6], found[7], found[9])
		if continues := found[11] != ""; continues || slices.Contains([]string{"BINARY", "CASE"}, strings.ToUpper(columns)) {
			return condition
		}
		var exact []string
		for c := range strings.SplitSeq(columns, ",") {
			exact = append(exact, "CAST(CONVERT("+c+" USING utf8mb4) AS BINARY)")
		}
		return fmt.Sprintf("%s AND CAST(%s AS BINARY) IN (%s)", condition, name, strings.Join(exact, ", "))
	})
}
