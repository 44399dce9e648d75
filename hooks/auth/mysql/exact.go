package mysql

import (
	"fmt"
	"regexp"
	"strings"
)

// nameCondition matches a condition such as "WHERE username = ${username}". Its groups are the text before the
// column, the column, the placeholder, and any COLLATE clause.
var nameCondition = regexp.MustCompile(`((?i:\b(?:WHERE|AND|OR|ON))[\s(]+)([\w.` + "`" + `]+)\s*=\s*` +
	`(\$\{(?:username|clientid|cert_common_name|cert_subject)\})(\s+(?i:COLLATE)\b)?`)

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
		before, column, name, collate := found[1], found[2], found[3], found[4]
		if collate != "" {
			return condition
		}
		return fmt.Sprintf("%s%s = %s AND CAST(CONVERT(%[2]s USING utf8mb4) AS BINARY) = CAST(%[3]s AS BINARY)", before, column, name)
	})
}
