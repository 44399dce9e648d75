package auth_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/mysql"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/packets"
)

// The queries of EMQX and mosquitto-go-auth do not return the name that they have found.
func TestMySQLComparesNamesExactly(t *testing.T) {
	t.Parallel()
	d := databases[1]
	d.Use(t)
	must(t, d.Run("CREATE TABLE spelled (id int, name varchar(20) PRIMARY KEY, old char(20) CHARACTER SET latin1, secret text) COLLATE utf8mb4_general_ci",
		"INSERT INTO spelled VALUES (7, 'bob', 'ren\u00e9', 'x')"))
	const query = "SELECT secret FROM spelled WHERE "
	for _, tt := range []struct {
		query             string
		accepted, refused []string
	}{
		{query + "name = ${username} LIMIT 1", []string{"bob"}, []string{"BOB", "b\u00f6b", "bob "}},
		{"select secret from spelled s where (s.`name`=?) limit 1", []string{"bob"}, []string{"BOB"}},
		{"SELECT (" + query + "name = ${username}) AS password, 0 AS is_superuser", []string{"bob"}, []string{"BOB"}},
		{query + "old = ${username} OR id = ${username}", []string{"ren\u00e9", "7"}, []string{"rene", "07"}},
		{query + "name IN (${username})", []string{"bob"}, []string{"BOB"}},
		{query + "name LIKE ${username}", []string{"bob"}, []string{"BOB", "b%"}},
		{query + "${username} = name LIMIT 1", []string{"bob"}, []string{"BOB"}},
		{query + "${username} IN (secret, `name`) LIMIT 1", []string{"bob"}, []string{"BOB"}},
		{query + "${username} = BINARY name", []string{"bob"}, []string{"BOB"}},
		{query + "${username} = LOWER(name)", []string{"bob", "BOB"}, nil},
		{query + "name = ${username} COLLATE utf8mb4_general_ci", []string{"bob", "BOB"}, nil},
	} {
		source, err := mysql.New(mysql.Options{URL: d.URL(), Users: tt.query, Rights: "none", Format: passwd.Format{Hash: "plain"}})
		must(t, err)
		b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
		for want, names := range map[packets.Code][]string{packets.CodeSuccess: tt.accepted, packets.ErrBadUsernameOrPassword: tt.refused} {
			for _, name := range names {
				wantCode(t, name+" with "+tt.query, b.dialRefused(t, "", user("", name, "x")).Connack.Code, want)
			}
		}
	}
}
