package sql_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/sql"
	"github.com/linnetmq/linnet/test/testdb"
)

// sendTogether has messages written in one batch, which gathers before the target is open.
func sendTogether(t *testing.T, url, statement string, payloads ...string) []error {
	t.Helper()
	target, err := sql.New(sql.Options{URL: url, Statement: statement})
	must(t, err)
	errs, done := make([]error, len(payloads)), make(chan struct{}, len(payloads))
	for i, payload := range payloads {
		target.Send(published(payload), func(err error) {
			errs[i] = err
			done <- struct{}{}
		})
	}
	bridgetest.Open(t, target)
	for range payloads {
		<-done
	}
	return errs
}

// TestColumns has what a payload becomes in a column, in a row by itself and in a batch. "!" is a
// refusal.
func TestColumns(t *testing.T) {
	t.Parallel()
	type column struct{ kind, place, payload, want string }
	const isoTime = "convert_tz(left(${payload.t}, 19), replace(regexp_substr(${payload.t}, '(Z|[+-]..:..)$'), 'Z', '+00:00'), '+00:00')"
	columns := map[string][]column{
		"postgresql": {
			{"jsonb", "${payload.v}", `{"v":"on"}`, `"on"`},
			{"jsonb", "${payload.v}", `{"v":"21"}`, `"21"`},
			{"jsonb", "${payload.v}", `{}`, "NULL"},
			{"jsonb", "${payload}", `{"v":[1]}`, `{"v": [1]}`},
			{"json", "${payload}", `on`, `"on"`},
			{"json", "${payload}", "\xff", "!"},
			{"int", "${payload}", "21.0", "21"},
			{"int", "${payload}", "21.5", "!"},
			{"int", "${payload}::numeric", "21.5", "22"},
			{"int", "${payload.v}", `{"v":7`, "!"},
			{"real", "${payload.v}", `{"v":true}`, "1"},
			{"boolean", "${payload}", "on", "t"},
			{"text", "${payload}", `a"b\,{NULL}`, `a"b\,{NULL}`},
			{"text", "coalesce(${username}, 'who?')", "", "who?"},
			{"text", "${payload}", "a\x00", "!"},
			{"bytea", "${payload}", "\\x\x00", `\x5c7800`},
			{"char(3)", "${payload}", "abc", "abc"},
			{"varchar(3)", "${payload}", "abcd", "!"},
			{"brief", "${payload}", "abcd", "!"},
			{"mood", "${payload}", "good", "good"},
			{"int[]", "${payload}", "{1,2}", "{1,2}"},
			{"timestamp", "${at}", "", "2026-01-31 12:00:00.005006"},
			{"timestamp", "to_timestamp(${payload.t}) AT TIME ZONE 'UTC'", `{"t":1769860800}`, "2026-01-31 12:00:00"},
		},
		"mysql": {
			{"int", "${payload}", "21.5", "22"},
			{"json", "json_quote(${payload.v})", `{"v":"on"}`, `"on"`},
			{"datetime", isoTime, `{"t":"2026-01-31T12:00:00.123Z"}`, "2026-01-31 12:00:00"},
			{"datetime", isoTime, `{"t":"2026-01-31T13:00:00+01:00"}`, "2026-01-31 12:00:00"},
			{"datetime", "from_unixtime(${payload.t} + 0)", `{"t":1769860800}`, "2026-01-31 12:00:00"},
			{"varchar(9) CHARACTER SET latin1", "${payload}", "21 \u00b0C", "21 \u00b0C"},
			{"varchar(9) CHARACTER SET latin1", "${payload}", "\u592a", "!"},
			{"enum('good')", "${payload}", "bad", "!"},
		},
	}
	servers.Each(t, func(t *testing.T, s *testdb.Server) {
		if s.Name == "postgresql" {
			must(t, s.Run("CREATE DOMAIN brief AS varchar(3)", "CREATE TYPE mood AS ENUM ('good')"))
		}
		for i, c := range columns[s.Name] {
			must(t, s.Run(fmt.Sprintf("CREATE TABLE column%d (v %s)", i, c.kind)))
			target := fmt.Sprintf("INSERT INTO column%d (v) VALUES (%s)", i, c.place)
			var errs []error
			t.Run(c.kind, func(t *testing.T) { // which closes its connections
				errs = append(sendTogether(t, s.URL(), target, c.payload), sendTogether(t, s.URL(), target, c.payload, c.payload)...)
			})
			have := rowsOf(t, s, fmt.Sprint("SELECT v FROM column", i))
			for _, err := range errs {
				if err != nil && !bridge.IsSuspect(err) {
					have = append(have, "!")
				}
			}
			if !slices.Equal(have, []string{c.want, c.want, c.want}) {
				t.Errorf("%+v: %q, %v", c, have, errs)
			}
		}
	})
}

// TestStatementsOfABatch counts how many statements PostgreSQL runs for three rows, of which two
// have the same key.
func TestStatementsOfABatch(t *testing.T) {
	t.Parallel()
	s := servers[0]
	s.Use(t)
	must(t, s.Run("CREATE TABLE runs (name text)", "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO runs VALUES (TG_TABLE_NAME); RETURN NULL; END'"))
	for i, tt := range []struct{ statement, runs, rows string }{
		{"VALUES (${payload.k}, ${payload.v}) ON CONFLICT DO NOTHING;", "1", "b 1, a 2"},
		{"VALUES (${payload.k}, ${payload.v}) ON CONFLICT (k) DO UPDATE SET v = excluded.v", "3", "b 3, a 2"},
		{"VALUES (${payload.k}, DEFAULT) ON CONFLICT DO NOTHING", "3", "b 7, a 7"},
		{"VALUES (${payload.k}, (SELECT count(*) FROM batch3)) ON CONFLICT DO NOTHING", "3", "b 0, a 1"},
	} {
		table := fmt.Sprint("batch", i)
		must(t, s.Run("CREATE TABLE "+table+" (id serial, k text UNIQUE, v int DEFAULT 7)", "CREATE TRIGGER note AFTER INSERT ON "+table+" EXECUTE FUNCTION note()"))
		errs := sendTogether(t, s.URL(), "INSERT INTO "+table+" (k, v) "+tt.statement, `{"k":"b","v":1}`, `{"k":"a","v":2}`, `{"k":"b","v":3}`)
		runs, rows := rowsOf(t, s, "SELECT count(*) FROM runs WHERE name = '"+table+"'")[0], strings.Join(rowsOf(t, s, "SELECT k, v FROM "+table+" ORDER BY id"), ", ")
		if runs != tt.runs || rows != tt.rows {
			t.Errorf("%s: %s statements, rows %s, %v", tt.statement, runs, rows, errs)
		}
	}
}

// TestManyRowsRefused has every second row refused: the others are there in their order, and nothing
// of what a statement did before it failed.
func TestManyRowsRefused(t *testing.T) {
	t.Parallel()
	servers.Each(t, func(t *testing.T, s *testdb.Server) {
		must(t, s.Run("CREATE TABLE halves (id serial, n int)", "CREATE TABLE evens (n int CHECK (n % 2 = 0))", "CREATE TABLE direct (id serial, n int CHECK (n % 2 = 0))"))
		statements := map[string]string{"direct": "INSERT INTO direct (n) VALUES (${payload})"}
		if s.Name == "postgresql" { // the MariaDB of the tests has no table for procedures
			must(t, s.Run("CREATE PROCEDURE twice(x int) LANGUAGE plpgsql AS 'BEGIN INSERT INTO halves (n) VALUES (x); INSERT INTO evens VALUES (x); END'"))
			statements["halves"] = "CALL twice(${payload})"
		} else {
			statements["halves"] = "BEGIN NOT ATOMIC INSERT INTO halves (n) VALUES (${payload}); INSERT INTO evens VALUES (${payload}); END"
		}
		var payloads, want []string
		for i := range 300 {
			if payloads = append(payloads, fmt.Sprint(i)); i%2 == 0 {
				want = append(want, fmt.Sprint(i))
			}
		}
		for table, statement := range statements {
			for i, err := range sendTogether(t, s.URL(), statement, payloads...) {
				if (err != nil) != (i%2 == 1) || bridge.IsSuspect(err) {
					t.Errorf("%s, row %d: %v", table, i, err)
				}
			}
			if have := rowsOf(t, s, "SELECT n FROM "+table+" ORDER BY id"); !slices.Equal(have, want) {
				t.Errorf("%s has %v", table, have)
			}
		}
	})
}

// TestRowRefusedAtCommit has a constraint that is checked at the end of the transaction.
func TestRowRefusedAtCommit(t *testing.T) {
	t.Parallel()
	s := servers[0]
	s.Use(t)
	must(t, s.Run("CREATE TABLE deferred (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)"))
	errs := sendTogether(t, s.URL(), "INSERT INTO deferred VALUES (${payload})", "1", "2", "1", "3", "4")
	if have := rowsOf(t, s, "SELECT n FROM deferred ORDER BY n"); errs[2] == nil || !slices.Equal(have, []string{"1", "2", "3", "4"}) {
		t.Errorf("the table has %v: %v", have, errs)
	}
}

// TestSuspects has a row with an error that says nothing. The bridge is to decide, and gets back
// what is behind it.
func TestSuspects(t *testing.T) {
	t.Parallel()
	servers.Each(t, func(t *testing.T, s *testdb.Server) {
		must(t, s.Run("CREATE TABLE odd (n int)"))
		if s.Name == "mysql" {
			must(t, s.Run("CREATE TRIGGER odd BEFORE INSERT ON odd FOR EACH ROW IF NEW.n = 2 THEN SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1105; END IF"))
		} else {
			must(t, s.Run("CREATE FUNCTION odd() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN IF NEW.n = 2 THEN RAISE SQLSTATE ''XX000''; END IF; RETURN NEW; END'",
				"CREATE TRIGGER odd BEFORE INSERT ON odd FOR EACH ROW EXECUTE FUNCTION odd()"))
		}
		errs := sendTogether(t, s.URL(), "INSERT INTO odd VALUES (${payload})", "1", "2", "3")
		if have := rowsOf(t, s, "SELECT n FROM odd"); errs[0] != nil || !bridge.IsSuspect(errs[1]) || !errors.Is(errs[2], bridge.ErrRecalled) || len(have) != 1 {
			t.Errorf("the table has %v: %v", have, errs)
		}
	})
}

// TestReadOnlyServer has two hosts, of which the first takes no rows.
func TestReadOnlyServer(t *testing.T) {
	t.Parallel()
	servers.Each(t, func(t *testing.T, s *testdb.Server) {
		replica := testdb.All()[slices.Index(servers, s)]
		t.Cleanup(replica.End)
		replica.Use(t)
		must(t, errors.Join(s.Run("CREATE TABLE moved (n int)"), replica.Run("CREATE TABLE moved (n int)")))
		url := "mysql://mqtt@" + replica.Address() + "," + s.Address() + "/mqtt"
		if s.Name == "mysql" {
			must(t, replica.Run("SET GLOBAL read_only = ON"))
		} else {
			must(t, replica.Run("ALTER ROLE mqtt SET default_transaction_read_only = on"))
			url = "postgres://mqtt@" + replica.Address() + "," + s.Address() + "/postgres"
		}
		errs := sendTogether(t, url, "INSERT INTO moved VALUES (${payload})", "1")
		if have := rowsOf(t, s, "SELECT n FROM moved"); len(have) != 1 {
			t.Errorf("the writable server has %v: %v", have, errs)
		}
	})
}

// TestOtherEncoding has a database in LATIN1.
func TestOtherEncoding(t *testing.T) {
	t.Parallel()
	s := servers[0]
	s.Use(t)
	must(t, s.Run("CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0"))
	url := strings.Replace(s.URL(), "/postgres?", "/latin?", 1)
	errs := sendTogether(t, url, "SELECT 1 / (${payload} = '21 ' || chr(176) || 'C')::int", "21 \u00b0C", "\u592a")
	if errs[0] != nil || errs[1] == nil {
		t.Error(errs)
	}
}
