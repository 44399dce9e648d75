//go:build acceptance

package sql_test

import (
	"os"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/hooks/bridge/sql"
	"github.com/linnetmq/linnet/test/testdb"
)

const createRepairs = "CREATE TABLE repairs (n int)"

// repairCell returns a cell whose fault and repair are statements, separated by "; ".
func repairCell(s *testdb.Server, url, cause, fault, repair string) func(*testing.T) repairtest.Cell {
	return func(t *testing.T) repairtest.Cell {
		must(t, s.Run("DROP TABLE IF EXISTS repairs", createRepairs))
		target, err := sql.New(sql.Options{URL: url, Statement: "INSERT INTO repairs (n) VALUES (${payload})"})
		must(t, err)
		run := func(text string) func() { return func() { must(t, s.Run(strings.Split(text, "; ")...)) } }
		return repairtest.Cell{
			Target: target, Cause: cause, Break: run(fault), Repair: run(repair),
			Received: func() []string { return rowsOf(t, s, "SELECT n FROM repairs") },
		}
	}
}

func TestRepairsOfPostgreSQL(t *testing.T) {
	s := testdb.All()[0]
	t.Cleanup(s.End)
	s.Use(t)
	must(t, os.WriteFile(rowsOf(t, s, "SHOW hba_file")[0], []byte("local all mqtt trust\nhost all writer 127.0.0.1/32 scram-sha-256\n"), 0o600))
	must(t, s.Run("SELECT pg_reload_conf()", "CREATE ROLE writer LOGIN PASSWORD 'secret'", "ALTER DEFAULT PRIVILEGES GRANT INSERT ON TABLES TO writer",
		"CREATE FUNCTION no_space() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END'"))
	url := "postgres://writer:secret@" + s.Address() + "/postgres"
	const disconnect = "; SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'writer'"
	repairtest.Row{
		repairtest.Deleted:   repairCell(s, url, "does not exist", "DROP TABLE repairs", createRepairs),
		repairtest.Forbidden: repairCell(s, url, "permission denied", "REVOKE INSERT ON repairs FROM writer", "GRANT INSERT ON repairs TO writer"),
		repairtest.Password:  repairCell(s, url, "password authentication failed", "ALTER ROLE writer PASSWORD 'other'"+disconnect, "ALTER ROLE writer PASSWORD 'secret'"),
		// A trigger raises the error of a full disk.
		repairtest.Full: repairCell(s, url, "disk_full",
			"CREATE TRIGGER no_space BEFORE INSERT ON repairs EXECUTE FUNCTION no_space()", "DROP TRIGGER no_space ON repairs"),
		// The server is read-only, like a replica whose primary is down.
		repairtest.PartDown: repairCell(s, url, "read", "ALTER ROLE writer SET default_transaction_read_only = on"+disconnect, "ALTER ROLE writer RESET ALL"),
	}.Run(t)
}

// The MariaDB of the tests has no users, so even read_only does not stop the bridge.
func TestRepairsOfMariaDB(t *testing.T) {
	s := testdb.All()[1]
	t.Cleanup(s.End)
	s.Use(t)
	must(t, s.Run("SET GLOBAL max_heap_table_size = 16384"))
	const fill = "ALTER TABLE repairs ADD filler char(255) DEFAULT '', ENGINE = MEMORY; " +
		"BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR 1114 DO 0;\nINSERT INTO repairs (n) SELECT -1 FROM seq_1_to_10000;\nEND"
	repairtest.Row{
		repairtest.Deleted: repairCell(s, s.URL(), "doesn't exist", "DROP TABLE repairs", createRepairs),
		repairtest.Full:    repairCell(s, s.URL(), "is full", fill, "ALTER TABLE repairs ENGINE = InnoDB"),
	}.Run(t)
}
