package matrix

import (
	"fmt"

	"github.com/linnetmq/linnet/test/testdb"
)

// startLDAP starts a server with the users of all cells, and returns the settings that map their group to a role.
func (b *broker) startLDAP() string {
	server := testdb.LDAP(b.t)
	var names, entries []string
	for _, c := range b.cells {
		names, entries = append(names, c.user), append(entries, testdb.LDAPUser(c.user, password))
	}
	if err := server.Run(append(entries, testdb.LDAPGroup("devices", names...))...); err != nil {
		b.t.Fatal(err)
	}
	return fmt.Sprintf(`user_database: true, ldap: {url: %q, base_dn: "ou=people,dc=example,dc=com", timeout: 1m, `+
		`groups: [{dn: "cn=devices,ou=groups,dc=example,dc=com", roles: [own]}]}`, server.URL())
}

func restrictRole(b *broker) {
	b.mustCall("PUT", "/user-database/roles/own", map[string]any{"name": "own", "rules": []any{map[string]any{"allow": true, "action": "subscribe", "topic": endTopic}}})
}
