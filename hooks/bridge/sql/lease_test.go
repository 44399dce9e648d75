package sql_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/internal/leasetest"
	"github.com/linnetmq/linnet/hooks/bridge/sql"
	"github.com/linnetmq/linnet/test/testdb"
)

func TestNothingIsSentWithoutTheLease(t *testing.T) {
	t.Parallel()
	servers.Each(t, func(t *testing.T, s *testdb.Server) {
		must(t, s.Run("CREATE TABLE leased (topic text)"))
		target, err := sql.New(sql.Options{URL: s.URL(), Statement: "INSERT INTO leased VALUES (${topic})"})
		if err != nil {
			t.Fatal(err)
		}
		leasetest.Run(t, target, "a")
	})
}
