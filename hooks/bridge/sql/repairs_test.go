//go:build acceptance

//acceptance:part repairs

package sql_test

import (
	dbsql "database/sql"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/hooks/bridge/sql"
	"github.com/linnetmq/linnet/test/testdb"
)

// repairCells returns a function that creates cells. Their setup, fault and repair are statements, separated by "; ", in
// which NAME is the cell's table and user.
func repairCells(s *testdb.Server, url, setup string) func(cause, fault, repair string) func(*testing.T) repairtest.Cell {
	var changing sync.Mutex // PostgreSQL refuses some concurrent changes of its catalog
	return func(cause, fault, repair string) func(*testing.T) repairtest.Cell {
		return func(t *testing.T) repairtest.Cell {
			named := strings.NewReplacer("NAME", "of_"+repairtest.Name(t)).Replace
			run := func(text string) func() {
				return func() {
					changing.Lock()
					defer changing.Unlock()
					must(t, s.Run(strings.Split(named(text), "; ")...))
				}
			}
			run(setup)()
			target, err := sql.New(sql.Options{URL: named(url), Statement: named("INSERT INTO NAME (n) VALUES (${payload})")})
			must(t, err)
			return repairtest.Cell{
				Target: target, Cause: cause, Break: run(fault), Repair: run(repair),
				Received: func() []string { return rowsOf(t, s, named("SELECT n FROM NAME")) },
			}
		}
	}
}

const createRepairs = "CREATE TABLE NAME (n int); GRANT INSERT ON NAME TO NAME"

func TestRepairsOfPostgreSQL(t *testing.T) {
	s := testdb.All()[0]
	t.Cleanup(s.End)
	s.Use(t)
	must(t, os.WriteFile(rowsOf(t, s, "SHOW hba_file")[0], []byte("local all mqtt trust\nhost all all 127.0.0.1/32 scram-sha-256\n"), 0o600))
	must(t, s.Run("SELECT pg_reload_conf()", "CREATE FUNCTION no_space() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END'"))
	cell := repairCells(s, "postgres://NAME:secret@"+s.Address()+"/postgres", "CREATE ROLE NAME LOGIN PASSWORD 'secret'; "+createRepairs)
	const disconnect = "; SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'NAME'"
	repairtest.Row{
		repairtest.Deleted:   cell("does not exist", "DROP TABLE NAME", createRepairs),
		repairtest.Forbidden: cell("permission denied", "REVOKE INSERT ON NAME FROM NAME", "GRANT INSERT ON NAME TO NAME"),
		repairtest.Password:  cell("password authentication failed", "ALTER ROLE NAME PASSWORD 'other'"+disconnect, "ALTER ROLE NAME PASSWORD 'secret'"),
		// A trigger raises the error of a full disk.
		repairtest.Full: cell("disk_full", "CREATE TRIGGER no_space BEFORE INSERT ON NAME EXECUTE FUNCTION no_space()", "DROP TRIGGER no_space ON NAME"),
		// The server is read-only, like a replica whose primary is down.
		repairtest.PartDown: cell("read", "ALTER ROLE NAME SET default_transaction_read_only = on"+disconnect, "ALTER ROLE NAME RESET ALL"),
		repairtest.Refusing: cell("row-level security", "ALTER TABLE NAME ENABLE ROW LEVEL SECURITY", "CREATE POLICY any_row ON NAME FOR INSERT WITH CHECK (true)"),
		repairtest.NoPlace: cell("no partition", "ALTER TABLE NAME rename TO NAME_all; CREATE TABLE NAME (n int) PARTITION BY RANGE (n); GRANT INSERT ON NAME TO NAME",
			"ALTER TABLE NAME ATTACH PARTITION NAME_all DEFAULT"),
	}.Run(t)
}

// enableUsers adds the system tables to a MariaDB of the tests, which runs without them. Debian's core package has the
// statements, but not all that mariadb-install-db needs.
func enableUsers(t *testing.T, s *testdb.Server) {
	tables, err := os.ReadFile("/usr/share/mysql/mysql_system_tables.sql")
	must(t, err)
	db, err := dbsql.Open("mysql", "mqtt@tcp("+s.Address()+")/?multiStatements=true")
	must(t, err)
	defer db.Close()
	_, err = db.ExecContext(t.Context(), "CREATE DATABASE IF NOT EXISTS mysql; USE mysql;\n"+string(tables)+
		"\nINSERT INTO global_priv VALUES ('localhost', 'mqtt', json_object('access', ~0)); FLUSH PRIVILEGES")
	must(t, err)
}

func TestRepairsOfMariaDB(t *testing.T) {
	s := testdb.All()[1]
	t.Cleanup(s.End)
	s.Use(t)
	enableUsers(t, s)
	must(t, s.Run("SET GLOBAL max_heap_table_size = 16384"))
	cell := repairCells(s, "mysql://NAME:secret@"+s.Address()+"/mqtt", "CREATE USER NAME IDENTIFIED BY 'secret'; "+createRepairs+"; GRANT SELECT ON NAME TO NAME")
	const fill = "ALTER TABLE NAME ADD filler char(255) DEFAULT '', ENGINE = MEMORY; " +
		"BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR 1114 DO 0;\nINSERT INTO NAME (n) SELECT -1 FROM seq_1_to_10000;\nEND"
	repairtest.Row{
		repairtest.Deleted:   cell("doesn't exist", "DROP TABLE NAME", createRepairs),
		repairtest.Forbidden: cell("INSERT command denied", "REVOKE INSERT ON NAME FROM NAME", "GRANT INSERT ON NAME TO NAME"),
		repairtest.Password:  cell("Access denied", "ALTER USER NAME IDENTIFIED BY 'other'; KILL USER NAME", "ALTER USER NAME IDENTIFIED BY 'secret'"),
		repairtest.Full:      cell("is full", fill, "ALTER TABLE NAME ENGINE = InnoDB"),
		// The server is read-only, like a replica whose primary is down.
		repairtest.PartDown: cell("read", "SET GLOBAL read_only = ON", "SET GLOBAL read_only = OFF"),
		// MariaDB has no row security, so a constraint refuses the rows.
		repairtest.Refusing: cell("CONSTRAINT", "SET STATEMENT check_constraint_checks = 0 FOR ALTER TABLE NAME ADD CONSTRAINT negative CHECK (n < 0)",
			"ALTER TABLE NAME DROP CONSTRAINT negative"),
		repairtest.NoPlace: cell("no partition", "ALTER TABLE NAME PARTITION BY RANGE (n) (PARTITION early VALUES LESS THAN (5))",
			"ALTER TABLE NAME ADD PARTITION (PARTITION rest VALUES LESS THAN MAXVALUE)"),
	}.Run(t, repairtest.PartDown)
}
