package sql_test

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/sql"
	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testdb"
)

var servers = testdb.All()[:2] // Redis has no tables

func TestMain(m *testing.M) { os.Exit(servers.Main(m)) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB, s *testdb.Server, o sql.Options) (*sql.Target, *bridgetest.Link) {
	t.Helper()
	o.URL = cmp.Or(o.URL, s.URL())
	target, err := sql.New(o)
	must(t, err)
	return target, bridgetest.Open(t, target)
}

func rowsOf(t testing.TB, s *testdb.Server, query string) []string {
	t.Helper()
	rows, err := s.Rows(t.Context(), query)
	must(t, err)
	return rows
}

// send sends messages and returns those that were refused, with the reasons.
func send(t testing.TB, target bridge.Target, messages ...*bridge.Message) map[int]error {
	t.Helper()
	refused := map[int]error{}
	for i, err := range bridgetest.Send(t, target, messages...) {
		if err != nil {
			refused[i] = err
		}
	}
	return refused
}

var at = time.Date(2026, 1, 31, 12, 0, 0, 5_006_000, time.UTC)

func published(payload string) *bridge.Message {
	return &bridge.Message{Event: bridge.Published, At: at, ClientID: "pump", Topic: "site/1", Payload: []byte(payload), QoS: 1, Retain: true}
}

// TestValues has what becomes of the values of a message in columns of their types.
func TestValues(t *testing.T) {
	t.Parallel()
	servers.Each(t, func(t *testing.T, s *testdb.Server) {
		types := map[string][]string{
			"postgresql": {"timestamptz", "bytea", "encode(raw, 'hex')", "to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US')"},
			"mysql":      {"datetime(6)", "blob", "lower(hex(raw))", "at"},
		}[s.Name]
		must(t, s.Run(fmt.Sprintf("CREATE TABLE vals (at %s, topic text, who text, qos int, retain boolean, raw %s, temp double precision, mode text, state text, gone text)", types[0], types[1])))
		target, _ := open(t, s, sql.Options{Statement: "INSERT INTO vals VALUES (${at}, ${topic[1]}, ${username}, ${qos}, ${retain}, ${payload}, ${payload.temp}, ${payload.mode}, ${payload.state}, ${payload.gone})"})
		texts := []string{`{"temp":21.5,"mode":"a'b\\","state":{"on":true},"gone":null}`, "\xff\\x00\x00", "'); DROP TABLE vals; --", ""}
		raw, _ := open(t, s, sql.Options{Statement: "INSERT INTO vals (at, topic, qos, retain, raw) VALUES (${at}, ${topic[1]}, ${qos}, ${retain}, ${payload})"})
		for i, text := range texts {
			if i > 0 { // which are no JSON
				target = raw
			}
			if refused := send(t, target, published(text)); len(refused) > 0 {
				t.Errorf("%q: %v", text, refused)
			}
		}
		have := rowsOf(t, s, fmt.Sprintf("SELECT %s, topic, who, qos, retain, %s, temp, mode, state, gone FROM vals", types[3], types[2]))
		begin := "2026-01-31 12:00:00.005006 1 NULL 1 " + map[string]string{"postgresql": "t", "mysql": "1"}[s.Name]
		want := []string{
			fmt.Sprintf(`%s %x 21.5 a'b\ {"on":true} NULL`, begin, texts[0]),
			fmt.Sprintf("%s %x NULL NULL NULL NULL", begin, texts[1]),
			fmt.Sprintf("%s %x NULL NULL NULL NULL", begin, texts[2]),
			begin + "  NULL NULL NULL NULL",
		}
		if !slices.Equal(have, want) {
			t.Errorf("have\n%s\nwant\n%s", strings.Join(have, "\n"), strings.Join(want, "\n"))
		}
	})
}

// TestRefusedRows sends rows of which the database refuses some: the others are there, once.
func TestRefusedRows(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"values", "select"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers.Each(t, func(t *testing.T, s *testdb.Server) {
				table := "refused_" + name
				must(t, s.Run("CREATE TABLE "+table+" (n int NOT NULL, CHECK (n <> 13))"))
				statement := "INSERT INTO " + table + " (n) VALUES (${payload})"
				if name == "select" { // which MariaDB gets for each row
					statement = "INSERT INTO " + table + " (n) SELECT " + map[string]string{"postgresql": "${payload}::int", "mysql": "${payload}"}[s.Name]
				}
				target, _ := open(t, s, sql.Options{Statement: statement, BatchSize: 64})
				var messages []*bridge.Message
				for i := range 300 {
					messages = append(messages, published(fmt.Sprint(i)))
				}
				for _, i := range []int{0, 100, 101, 299} {
					messages[i].Payload = []byte("much")
				}
				refused := send(t, target, messages...)
				for _, i := range []int{0, 13, 100, 101, 299} {
					if refused[i] == nil {
						t.Errorf("row %d is not refused", i)
					} else if text := quote.Omit(refused[i].Error()); strings.Contains(text, "much") {
						t.Errorf("a value is outside the quotation: %s", text)
					}
				}
				if len(refused) != 5 {
					t.Errorf("refused: %v", refused)
				}
				if have := rowsOf(t, s, "SELECT count(*), count(DISTINCT n) FROM "+table)[0]; have != "295 295" {
					t.Errorf("the table has %s rows, want 295", have)
				}
			})
		})
	}
}

// TestBadStatement begins with a table that is missing: the bridge says so, and goes on when
// there is one.
func TestBadStatement(t *testing.T) {
	t.Parallel()
	servers.Each(t, func(t *testing.T, s *testdb.Server) {
		target, link := open(t, s, sql.Options{Statement: "INSERT INTO later (n) VALUES (${payload})"})
		link.Await(t, func(state error, _ []*packets.Publish) bool {
			return state != nil && strings.Contains(state.Error(), "later") && strings.Contains(state.Error(), "statement: ")
		})
		done := make(chan map[int]error)
		go func() { done <- send(t, target, published("1"), published("2")) }()
		must(t, s.Run("CREATE TABLE later (n int)"))
		if refused := <-done; len(refused) > 0 {
			t.Error(refused)
		}
		link.AwaitUp(t)
		must(t, s.Run("ALTER TABLE later RENAME TO gone"))
		go func() { done <- send(t, target, published("3"), published("4")) }()
		link.Await(t, func(state error, _ []*packets.Publish) bool { return state != nil })
		must(t, s.Run("ALTER TABLE gone RENAME TO later"))
		if refused := <-done; len(refused) > 0 {
			t.Error(refused)
		}
		if have := rowsOf(t, s, "SELECT n FROM later ORDER BY n"); !slices.Equal(have, []string{"1", "2", "3", "4"}) {
			t.Errorf("the table has %v", have)
		}
	})
}

// TestFaultsFoundLate has what stops every row and is found only when one is written: messages
// wait for its end.
func TestFaultsFoundLate(t *testing.T) {
	t.Parallel()
	type fault struct {
		table, user string
		begin       []string // statements, as mend
		want, mend  string
	}
	faults := map[string][]fault{
		"mysql": {
			{"copied", "", []string{"CREATE TABLE copied (n int)", "CREATE TRIGGER copy AFTER INSERT ON copied FOR EACH ROW INSERT INTO other VALUES (NEW.n)"}, "other", "CREATE TABLE other (n int)"},
			{"wider", "", []string{"CREATE TABLE wider (n int, more int NOT NULL)"}, "more", "ALTER TABLE wider DROP more"},
		},
		"postgresql": {
			{"copied", "", []string{
				"CREATE TABLE copied (n int)",
				"CREATE FUNCTION copy() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO other VALUES (NEW.n); RETURN NEW; END'",
				"CREATE TRIGGER copy AFTER INSERT ON copied FOR EACH ROW EXECUTE FUNCTION copy()",
			}, "other", "CREATE TABLE other (n int)"},
			{"counted", "writer", []string{"CREATE ROLE writer LOGIN", "CREATE TABLE counted (id serial, n int)", "GRANT INSERT ON counted TO writer"}, "counted_id_seq", "GRANT USAGE ON counted_id_seq TO writer"},
			{"exhausted", "", []string{"CREATE TABLE exhausted (id serial, n int)", "SELECT setval('exhausted_id_seq', 2147483647)"}, "2200H", "ALTER SEQUENCE exhausted_id_seq RESTART"},
		},
	}
	servers.Each(t, func(t *testing.T, s *testdb.Server) {
		for _, f := range faults[s.Name] {
			t.Run(f.table, func(t *testing.T) {
				t.Parallel()
				must(t, s.Run(f.begin...))
				o := sql.Options{Statement: "INSERT INTO " + f.table + " (n) VALUES (${payload})"}
				if f.user != "" {
					o.URL = strings.Replace(s.URL(), "mqtt@", f.user+"@", 1)
				}
				target, link := open(t, s, o)
				done := make(chan map[int]error)
				go func() { done <- send(t, target, published("1"), published("2")) }()
				link.AwaitDown(t, f.want)
				must(t, s.Run(f.mend))
				if refused := <-done; len(refused) > 0 {
					t.Error(refused)
				}
			})
		}
	})
}

// TestFaultsOfTheTable has errors that usually concern every row, so they must not dead-letter one at once.
func TestFaultsOfTheTable(t *testing.T) {
	t.Parallel()
	s := servers[0]
	s.Use(t)
	must(t, s.Run("CREATE TABLE required (n int, site text NOT NULL)", "CREATE TABLE parted (n int) PARTITION BY RANGE (n)", "CREATE TABLE supplied (n int NOT NULL)"))
	must(t, s.Run("CREATE PROCEDURE part(n int) LANGUAGE plpgsql AS 'BEGIN INSERT INTO parted VALUES (n); END'",
		"CREATE PROCEDURE wraps(n int) LANGUAGE plpgsql AS 'BEGIN RAISE program_limit_exceeded; END'"))
	for statement, isSuspect := range map[string]bool{
		"INSERT INTO required (n) VALUES (${payload})":                 true,
		"INSERT INTO parted (n) VALUES (${payload})":                   false,
		"CALL part(${payload})":                                        false,
		"CALL wraps(${payload})":                                       true,
		"INSERT INTO supplied (N) VALUES (nullif(${payload}::int, 1))": false,
	} {
		if err := sendTogether(t, s.URL(), statement, "1")[0]; err == nil || bridge.IsSuspect(err) != isSuspect || bridge.IsDeferred(err) == isSuspect {
			t.Errorf("%s: %v", statement, err)
		}
	}
}

// TestLenientMySQL has a server whose defaults neither check nor commit a row. It is not parallel, because it changes them.
func TestLenientMySQL(t *testing.T) {
	s := servers[1]
	s.Use(t)
	must(t, s.Run("CREATE TABLE lenient (value double)", "SET GLOBAL sql_mode = '', GLOBAL autocommit = 0"))
	defer func() { must(t, s.Run("SET GLOBAL sql_mode = DEFAULT, GLOBAL autocommit = 1")) }()
	for _, tt := range []struct {
		verb, payload string
		refusals      int
	}{
		{"INSERT", "21.5", 0},
		{"INSERT", "unavailable", 1},
		{"INSERT", "21,5", 1},
		{"INSERT IGNORE", "unavailable", 0},
	} {
		target, _ := open(t, s, sql.Options{Statement: tt.verb + " INTO lenient (value) VALUES (${payload})"})
		if refused := send(t, target, published(tt.payload)); len(refused) != tt.refusals {
			t.Errorf("%+v: %v", tt, refused)
		}
	}
	if have := rowsOf(t, s, "SELECT value FROM lenient ORDER BY value"); !slices.Equal(have, []string{"0", "21.5"}) {
		t.Errorf("the table has %v", have)
	}
}

// TestRowsRefusedLate has a row that a policy of the table refuses, and one of which a trigger makes
// a statement: they do not pass for faults of the table.
func TestRowsRefusedLate(t *testing.T) {
	t.Parallel()
	s := servers[0]
	s.Use(t)
	must(t, s.Run("CREATE ROLE guest LOGIN", "CREATE TABLE small (n int)", "GRANT INSERT ON small TO guest",
		"ALTER TABLE small ENABLE ROW LEVEL SECURITY", "CREATE POLICY small ON small WITH CHECK (n < 9)",
		"CREATE FUNCTION run() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN EXECUTE ''SELECT '' || NEW.n; RETURN NEW; END'",
		"CREATE TABLE texts (n text)", "CREATE TRIGGER run BEFORE INSERT ON texts FOR EACH ROW EXECUTE FUNCTION run()"))
	guest := strings.Replace(s.URL(), "mqtt@", "guest@", 1)
	for bad, o := range map[string]sql.Options{
		"10":   {Statement: "INSERT INTO small (n) VALUES (${payload})", URL: guest},
		"none": {Statement: "INSERT INTO texts (n) VALUES (${payload})"},
	} {
		target, _ := open(t, s, o)
		if refused := send(t, target, published("3"), published(bad)); len(refused) != 1 || refused[1] == nil {
			t.Errorf("%s: refused: %v", bad, refused)
		}
	}
}

// TestServerDown kills the server under load. A unique key leaves each row once.
func TestServerDown(t *testing.T) {
	t.Parallel()
	for _, s := range testdb.All()[:2] { // of its own
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			t.Cleanup(s.End)
			s.Use(t)
			must(t, s.Run("CREATE TABLE away (n int PRIMARY KEY)"))
			passOver := map[string]string{"postgresql": "ON CONFLICT DO NOTHING", "mysql": "ON DUPLICATE KEY UPDATE n = n"}[s.Name]
			target, _ := open(t, s, sql.Options{Statement: "INSERT INTO away (n) VALUES (${payload}) " + passOver, BatchSize: 100})
			const rows = 5000
			var done sync.WaitGroup
			done.Add(rows)
			for i := range rows {
				if i == rows/2 {
					s.Kill()
					must(t, s.Start())
				}
				target.Send(published(fmt.Sprint(i)), func(err error) {
					if err != nil {
						t.Errorf("row %d: %v", i, err)
					}
					done.Done()
				})
			}
			done.Wait()
			have, err := s.Rows(t.Context(), "SELECT count(*), min(n), max(n) FROM away")
			if want := fmt.Sprint(rows, 0, rows-1); err != nil || !slices.Equal(have, []string{want}) {
				t.Errorf("the table has %v, want %s (%v)", have, want, err)
			}
		})
	}
}

// BenchmarkRows writes rows of 5 columns.
func BenchmarkRows(b *testing.B) {
	for _, s := range servers {
		b.Run(s.Name, func(b *testing.B) { benchmarkRows(b, s, "21.5") })
		b.Run(s.Name+", half refused", func(b *testing.B) { benchmarkRows(b, s, "21.5", "online") })
	}
}

func benchmarkRows(b *testing.B, s *testdb.Server, payloads ...string) {
	b.Helper()
	s.Use(b)
	must(b, s.Run("DROP TABLE IF EXISTS speed", "CREATE TABLE speed (at "+map[string]string{"postgresql": "timestamptz", "mysql": "datetime(6)"}[s.Name]+", who varchar(64), topic varchar(255), qos int, value double precision)"))
	target, link := open(b, s, sql.Options{Statement: "INSERT INTO speed VALUES (${at}, ${client_id}, ${topic}, ${qos}, ${payload})"})
	link.AwaitUp(b)
	b.ReportAllocs()
	b.ResetTimer()
	var all sync.WaitGroup
	for i := range b.N { // b.Loop would stop the clock while a batch waits
		all.Add(1)
		target.Send(published(payloads[i%len(payloads)]), func(err error) {
			if (err != nil) != (i%len(payloads) > 0) {
				b.Error(i, err)
			}
			all.Done()
		})
	}
	all.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "rows/s")
}
