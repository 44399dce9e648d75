package sqlusers

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/internal/placeholder"
)

// access is the placeholder for an action's number, as in mosquitto-go-auth.
const access = "access"

// query is an SQL query with parameters.
type query struct {
	text   string
	fields []string // the placeholder name of each parameter
}

var (
	quoted      = regexp.MustCompile(`['"]\$\{[^}]*\}['"]`)
	numberedArg = regexp.MustCompile(`\$([0-9]+)`)
)

// parse turns placeholders into parameters. In a query without placeholders, the database's native parameters
// are the username and the access.
func parse(text string, numbered bool) (*query, error) {
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("the query is empty")
	}
	if q := quoted.FindString(text); q != "" {
		return nil, fmt.Errorf("remove the quotes from %s; it is passed as a query parameter", q)
	}
	found := placeholder.Pattern.FindAllStringSubmatch(text, -1)
	if len(found) == 0 {
		return parseOwn(text, numbered)
	}
	q := new(query)
	var unknown error
	q.text = placeholder.Pattern.ReplaceAllStringFunc(text, func(p string) string {
		name := p[2 : len(p)-1]
		if name != access && !placeholder.Is(name) {
			unknown = placeholder.Unknown(name, "${access}, "+placeholder.Known)
		}
		q.fields = append(q.fields, name)
		if numbered {
			return "$" + strconv.Itoa(len(q.fields))
		}
		return "?"
	})
	return q, unknown
}

func parseOwn(text string, numbered bool) (*query, error) {
	n := strings.Count(text, "?")
	if numbered {
		n = 0
		for _, arg := range numberedArg.FindAllStringSubmatch(text, -1) {
			i, err := strconv.Atoi(arg[1])
			if err != nil {
				return nil, fmt.Errorf("parameter %s: %w", arg[0], err)
			}
			n = max(n, i)
		}
	}
	if n < 1 || n > 2 {
		return nil, fmt.Errorf("the query has %d parameters; use ${username} for the username", n)
	}
	return &query{text: text, fields: []string{placeholder.Username, access}[:n]}, nil
}

func (q *query) usesAccess() bool { return slices.Contains(q.fields, access) }

func (q *query) args(r *auth.Request, number string) [][]byte {
	args := make([][]byte, len(q.fields))
	for i, name := range q.fields {
		if name == access {
			args[i] = []byte(number)
		} else {
			args[i] = []byte(placeholder.Value(name, r))
		}
	}
	return args
}
