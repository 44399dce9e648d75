package auth_test

import (
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/mysql"
	"github.com/linnetmq/linnet/hooks/auth/postgresql"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testdb"
)

// The queries for changes in the manual work, and notice a user who is kept out.
func TestDocumentedChangesQueries(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/guides/databases.md")
	must(t, err)
	query := func(row string) string {
		return regexp.MustCompile(`\| ` + row + " \\| `([^`]+)` \\|\n").FindStringSubmatch(string(page))[1]
	}
	databases.Each(t, func(t *testing.T, d *testdb.Server) {
		o := directory.Options{Refresh: 100 * time.Millisecond, Timeout: time.Minute}
		var source *directory.Source
		var err error
		switch d.Name {
		case "postgresql":
			source, err = postgresql.New(postgresql.Options{URL: d.URL(), Changes: query("PostgreSQL"), Options: o})
		case "mysql":
			source, err = mysql.New(mysql.Options{URL: d.URL(), Changes: query("MySQL"), Options: o})
		default:
			return
		}
		must(t, err)
		account := testdb.Account{Name: "changing", Password: mustBcrypt(t, "secret")}
		must(t, d.Put(account))
		b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
		c := b.dial(t, "", user("c", account.Name, "secret"))
		for asked := source.Stats().Questions; source.Stats().Questions < asked+8; { // some refreshes
			<-time.After(10 * time.Millisecond)
		}
		account.Refused = true
		must(t, d.Put(account))
		wantCode(t, "kept out", mqtttest.ExpectWithin[*packets.Disconnect](c, time.Minute).Code, packets.ErrNotAuthorized)
		if s := source.Stats(); s.Failures > 0 {
			t.Errorf("%+v", s)
		}
	})
}
