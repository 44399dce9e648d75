package upgradecheck

import (
	"context"
	"regexp"
)

var mysqlItems = []item{
	{
		release: "0.9", name: "usernames in MySQL", find: looseUsersQuery,
		text: "a name must now match its column exactly, including case and accents; correct the clients that spell theirs differently, " +
			"or write the condition as username = ${username} COLLATE utf8mb4_general_ci",
	},
}

// selectsUsername matches a query whose result has always been compared with the client's username.
var selectsUsername = regexp.MustCompile(`(?i)^\s*SELECT\s+(\w+\s*,\s*)*username(\s*,|\s+FROM\b)`)

func looseUsersQuery(_ context.Context, in *Installation) ([]string, error) {
	if users := &in.Config.Access.MySQL; !users.URL.Given() || selectsUsername.MatchString(users.Users) {
		return nil, nil
	}
	return []string{"access.mysql.users_query"}, nil
}
