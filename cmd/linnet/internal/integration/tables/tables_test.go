package tables

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/testdb"
)

var servers = testdb.All()[:2] // Redis has no tables

func TestMain(m *testing.M) { os.Exit(servers.Main(m)) }

// reading returns a Set that has one table, called t.
func reading(t *testing.T, table config.Table) (*Set, error) {
	t.Helper()
	cfg, s := config.Default(), New(slog.New(slog.DiscardHandler))
	table.Name = "t"
	cfg.Tables = []config.Table{table}
	apply, err := s.Prepare(cfg)
	if err == nil {
		apply()
		t.Cleanup(s.OnStopped)
	}
	return s, err
}

// found is a row, or why there is none.
func found(s *Set, key string) string {
	row, err := s.Lookup("t", key)
	if err != nil {
		return err.Error()
	}
	return string(row)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestFiles(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, text, key, want string }{
		{"kinds of cells", "id, a, b, c, d, e\n7, 007, -1.5, TRUE, , \"x, y\"\n", "", `{"id":7,"a":"007","b":-1.5,"c":true,"d":null,"e":"x, y"}`},
		{"a German spreadsheet", "\ufeffort;id;max\r\nKüche;7;21,5\r\n;;\r\n", "id", `{"ort":"Küche","id":7,"max":21.5}`},
		{"UTF-16 with tabs", "\xff\xfei\x00\t\x00a\x00\n\x007\x00\t\x00b\x00", "", `{"i":7,"a":"b"}`},
		{"an object", `{"6": 1, "7": "cellar"}`, "", `"cellar"`},
		{"a list", `[{"n": 18446744073709551615, "id": 7}]`, "id", `{"n": 18446744073709551615, "id": 7}`},
		{"no such row", "id\n8\n", "", ""},
		{"a key twice", "id\n7\n7\n", "", "line 3: duplicate key 7"},
		{"no such column", "id,a\n", "name", "unknown key column name; the columns are id, a"},
		{"a field too many", "id,a\n7,b,c\n", "", "record on line 2: wrong number of fields"},
		{"Windows-1252", "id,a\n7,K\xfcche\n", "", "UTF-8"},
		{"cut off", "[\n{\"id\": 7", "", "line 2: invalid JSON"},
		{"empty", "", "", "the file is empty"},
	} {
		path := filepath.Join(t.TempDir(), "table")
		write(t, path, tt.text)
		s, err := reading(t, config.Table{File: path, Key: tt.key})
		if err != nil && (tt.want == "" || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %s", tt.name, err, tt.want)
		} else if err == nil && found(s, "7") != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, found(s, "7"), tt.want)
		}
	}
}

func TestSpreadsheets(t *testing.T) {
	t.Parallel()
	const attic = `{"id":7,"room":"attic"}`
	limit := func(n string) string { return `{"id":7,"limit":` + n + `}` }
	for _, tt := range []struct {
		text          string
		table         config.Table
		want, warning string
		err           string
	}{
		{text: "id|room\n7|attic\n", want: attic},
		{text: "sep=;\nid;room\n7;attic\n", want: attic},
		{text: "\"sep=,\"\nid,room\n7,attic\n", want: attic},
		{text: "id,room,,\n \n,,,\n7,attic,,\n8,hall\n", want: attic},
		{text: ",,\n,id,room\n,7,attic\n", want: attic},
		{text: "id;room\n7;attic\n8;a, b, c\n", want: attic},
		{text: "id\n7\na|b\n", want: `{"id":7}`},
		{text: "Device list,\n,\nid,room\n7,attic\n", want: attic},
		{text: "Device list,\nid,room\n7,attic\n", want: attic},
		{text: "Devices, 2026\n\nid;room\n7;attic\n", want: attic},
		{text: "Devices,today,\nid,room,floor\n7,attic,top\n", err: "could be in line 1 (Devices, today) or in line 2 (id, room, floor); set key"},
		{text: "Devices,today,\nid,room,floor\n7,attic,top\n", table: config.Table{Key: "id"}, want: `{"id":7,"room":"attic","floor":"top"}`},
		{text: "id,room\npump,attic\n", table: config.Table{Key: "attic"}, err: "unknown key column attic"},
		{text: "id,room,\n7,attic,x\n", want: attic, warning: "column 3 has values but no name"},
		{text: "id,\n7,30\n", want: `{"id":7}`, warning: "column 2 has values but no name"},
		{text: "id,room,room\n7,cellar,attic\n", want: attic, warning: "columns 2 and 3 are both named room"},
		{text: "id,room\n7,attic\n,hall\n", want: attic, warning: "line 3 is skipped"},

		{text: "id,limit\n7,30.50\n8,1.5\n", want: limit("30.50")},
		{text: "id,limit\n7,1.800\n", want: limit("1.800")},
		{text: "id;limit\n7;1,800\n8;30,5\n", want: limit("1.800")},
		{text: "id;limit\n7;1.800\n8;30.5\n", want: limit("1.800")},
		{text: "id;limit\n7;0.800\n", want: limit("0.800")},
		{text: "id;limit\n7;1.234,5\n", want: limit("1234.5")},
		{text: "id,limit\n7,\"-1,234.5\"\n", want: limit("-1234.5")},
		{text: "id,limit\n7,192.168.100.200\n", want: limit(`"192.168.100.200"`)},
		{text: "id,limit\n7,1.800\n8,1.5\n", want: limit("1.800")},
		{text: "id;limit\n7;1.800\n8;30,5\n", want: limit("1800")},
		{text: "id;limit\n7;1,800\n8;30.5\n", want: limit("1800")},
		{text: "id,limit\n7,\"1,800\"\n8,30.5\n", want: limit("1800")},
		{text: "id\tlimit\ta\n7\t1.800\t2.5\n", want: `{"id":7,"limit":1.800,"a":2.5}`},
		{text: "id;limit;a;firmware\n7;1,800;2,5;1.2\n", want: `{"id":7,"limit":1.800,"a":2.5,"firmware":1.2}`},
		{text: "id,limit\n7,\"1,2\"\n8,\"1,2,3\"\n", want: limit(`"1,2"`)},
		{text: "id;limit;\n7;1;1.800\n", want: limit("1"), warning: "column 3 has values but no name"},
		{text: "id;limit\n7;1.800\n8;900\n", err: "line 2: column limit: 1.800 could have a decimal mark or a thousands separator; set decimal_mark"},
		{text: "id;limit;a\n7;1.800;2,5\n", err: "1.800 could have"},
		{text: "id;limit;a\n7;1.800;2.5\n", err: "1.800 could have"},
		{text: "id,limit\n7,\"1,800\"\n", err: "1,800 could have"},
		{text: "id,limit,a\n7,1.800,\"2,5\"\n", err: "1.800 could have"},
		{text: "id;limit\n6;30,5\n7;1.800\n8;2.5\n", err: "1.800 could have"},
		{text: "id;limit\n5;1\n6;n/a\n7;1.800\n", err: "1.800 could have"},
		{text: "id\tlimit\n7\t30,5\n", err: "30,5 could be a number or a string; set decimal_mark"},
		{text: "id,limit\n7,\"1,2\"\n8,3\n", err: "1,2 could be a number or a string"},
		{text: "id;limit\n7;1.234.567\n8;3\n", err: "1.234.567 could be a number or a string"},
		{text: "id,limit\n7,\"1,2\"\n", table: config.Table{StringColumns: []string{"limit"}}, want: limit(`"1,2"`)},
		{text: "id;limit\n7;30,5\n", table: config.Table{DecimalMark: "point"}, want: limit(`"30,5"`), warning: "30,5 is read as a string"},
		{text: "id;limit\n7;1 800\n8;900\n", want: limit(`"1 800"`), warning: "other cells are numbers"},
		{text: "id,limit\n7,#DIV/0!\n8,1\n9,2\n", want: limit(`"#DIV/0!"`), warning: "other cells are numbers"},
		{text: "id,limit\n7,007\n8,100\n9,200\n", want: limit(`"007"`)},
		{text: "id,limit\n7,1\n3.56938E+14,2\n", want: limit("1"), warning: "might have rounded it"},
		{text: "id,firmware\n7,1.10\n", err: "line 2: column firmware: 1.10 could be a number or a string"},
		{text: "id,firmware\n7,2.0\n8,1.12\n", want: `{"id":7,"firmware":2.0}`},
		{text: "id,firmware\n7,1.10\n", table: config.Table{DecimalMark: "point"}, want: `{"id":7,"firmware":1.10}`},
		{text: "id;limit\n7;1,2\n8;3,4,5\n", err: "1,2 could be a number or a string"},
		{text: "id;Temp, max\n7;3,5\n", err: "the separator could be ',' or ';'; set key"},
		{text: "id;Temp, max\n7;3,5\n", table: config.Table{Key: "id"}, want: `{"id":7,"Temp, max":3.5}`},
		{text: "Usage,,\nid,2023,2024\n7,1,2\n", table: config.Table{Key: "id"}, want: `{"id":7,"2023":1,"2024":2}`},
		{text: "id,limit\n7,1.10\n", table: config.Table{StringColumns: []string{"limit"}}, want: limit(`"1.10"`)},
		{text: "id;limit\n7;1.800\n8;1.234.567\n", table: config.Table{DecimalMark: "comma"}, want: limit("1800")},
		{text: "id;limit\n7;1.800\n", table: config.Table{DecimalMark: "point"}, want: limit("1.800")},
		{text: "id\tlimit\n7\t30,5\n", table: config.Table{DecimalMark: "comma"}, want: limit("30.5")},

		{text: `[{"id":7,"room":"attic"}]`, want: attic},
		{text: `[{"alarm":"x","id":7}]`, warning: "first field, alarm, not by id"},
		{text: `[{"id":7,"room":"attic"},{"room":"hall","id":8}]`, want: attic, warning: "row 2 is keyed by its first field, room"},
		{text: `{"devices":[{"id":7}]}`, warning: "the list devices is read as a single row"},
	} {
		tt.table.File = filepath.Join(t.TempDir(), "table")
		write(t, tt.table.File, tt.text)
		got, err := readFile(&tt.table)
		if tt.err != "" {
			if err == nil || !strings.Contains(err.Error(), tt.err) {
				t.Errorf("%q: %v, want %s", tt.text, err, tt.err)
			}
		} else if err != nil {
			t.Errorf("%q: %v", tt.text, err)
		} else if warnings := strings.Join(got.warnings, "\n"); string(got.byKey["7"]) != tt.want || !strings.Contains(warnings, tt.warning) || tt.warning == "" && warnings != "" {
			t.Errorf("%q\nhave %s %q\nwant %s %q", tt.text, got.byKey["7"], warnings, tt.want, tt.warning)
		}
	}
}

// A single value above a line that names every column is a title, unless it is the key.
func TestTitleAboveStrings(t *testing.T) {
	t.Parallel()
	const attic = `{"id":"pump","room":"attic"}`
	for _, tt := range []struct{ text, key, want string }{
		{"Devices\nid,room\npump,attic\n", "", attic},
		{"Devices,\n,\nid,room\npump,attic\n", "", attic},
		{"Devices,,\nid,room,floor\npump,attic,top\n", "", `{"id":"pump","room":"attic","floor":"top"}`},
		{",room,floor\npump,attic,top\nfan,hall,top\n", "", `{"room":"attic","floor":"top"}`},
		{"Devices,\nid,room\npump,attic\n", "", attic},
		{"Devices,\nid,room\npump,attic\n", "id", attic},
		{"id,\npump,new\nfan,old\n", "id", `{"id":"pump"}`},
	} {
		got := newRows()
		err := readCSV(got, []byte(tt.text), &config.Table{Key: tt.key})
		if string(got.byKey["pump"]) != tt.want && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%q: %s, %v; want %s", tt.text, got.byKey["pump"], err, tt.want)
		}
	}
}

// A column with thousands separators and fractions gives the same numbers with any separator, in any order.
func TestSeparatorsAgree(t *testing.T) {
	t.Parallel()
	for _, separator := range []string{",", ";", "\t", "|"} {
		for _, cells := range [][2]string{{"1.800", "30,5"}, {"1,800", "30.5"}} {
			large, small := `a`+separator+`"`+cells[0]+"\"\n", `b`+separator+`"`+cells[1]+"\"\n"
			for _, body := range []string{large + small, small + large} {
				got := newRows()
				err := readCSV(got, []byte("id"+separator+"limit\n"+body), &config.Table{})
				if err != nil || string(got.byKey["a"]) != `{"id":"a","limit":1800}` || string(got.byKey["b"]) != `{"id":"b","limit":30.5}` || got.warnings != nil {
					t.Errorf("%q: %v, %s, %q", body, err, got.byKey, got.warnings)
				}
			}
		}
	}
}

func TestTooManyWarnings(t *testing.T) {
	t.Parallel()
	got := newRows()
	for i := range 2 * maxWarnings {
		got.warn(strconv.Itoa(i), "warning")
	}
	if len(got.warnings) != maxWarnings+1 || !strings.Contains(got.warnings[maxWarnings], "more warnings") {
		t.Errorf("%q", got.warnings)
	}
}

func TestFilesThatAreNoTables(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, text, want string }{
		{"list.yaml", "- id: a\n  room: attic\n", "YAML"},
		{"comment.json", "// devices\n[{\"id\": 7}]", "line 1: invalid JSON"},
		{"number.json", "7", "expected a JSON object or list"},
		{"book.xlsx", "PK\x03\x04\x00", "save the file as CSV"},
		{"other.csv", "id,room\n", "string_columns: unknown column firmware; the columns are id, room"},
	} {
		c := config.Table{File: filepath.Join(t.TempDir(), tt.name), StringColumns: []string{"firmware"}}
		write(t, c.File, tt.text)
		if _, err := readFile(&c); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

func TestDescribe(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.Tables = []config.Table{{Name: "devices", Key: "id", File: filepath.Join(t.TempDir(), "d.csv")}, {Name: "remote", Query: "SELECT 1"}}
	write(t, cfg.Tables[0].File, "room;id;limit;\nattic;a;1.800;\nhall;b;30,5;x\n")
	summaries, warnings := Describe(cfg)
	if len(summaries) != 1 || summaries[0] != "table devices: 2 rows, key id, columns room, id, limit" ||
		len(warnings) != 1 || !strings.HasPrefix(warnings[0], "tables[0].file: ") {
		t.Errorf("%q, %q", summaries, warnings)
	}
}

// FuzzCSV checks that whatever is accepted gives rows that are JSON.
func FuzzCSV(f *testing.F) {
	f.Add("sep=;\nTitle\n;id;a;a\n;7;1.234,5;-1.800\n", "")
	f.Add("id,a\n7,\"1,234,567\"\n8,1.234.567\n", "point")
	f.Fuzz(func(t *testing.T, text, mark string) {
		if mark != "point" && mark != "comma" {
			mark = ""
		}
		got := newRows()
		if readCSV(got, []byte(text), &config.Table{DecimalMark: mark}) != nil {
			return
		}
		for _, row := range got.byKey {
			if !json.Valid(row) {
				t.Errorf("%q gives %s", text, row)
			}
		}
	})
}

func TestFileIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "table")
		write(t, path, `{"7": 1}`)
		s, err := reading(t, config.Table{File: path})
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range [][2]string{{`{"7": 22}`, "22"}, {`{"7": 3`, "22"}, {`{"7": 4444}`, "4444"}} {
			write(t, path, step[0])
			if <-time.After(3 * time.Second); found(s, "7") != step[1] {
				t.Errorf("after %s: %s", step[0], found(s, "7"))
			}
		}
	})
}

func TestQueries(t *testing.T) {
	t.Parallel()
	servers.Each(t, func(t *testing.T, db *testdb.Server) {
		s, err := reading(t, config.Table{URL: config.NewSecret(db.URL()), Query: "SELECT * FROM places", Refresh: 50 * time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		await := func(what string, holds func() bool) {
			t.Helper()
			for began := time.Now(); !holds(); <-time.After(10 * time.Millisecond) {
				if time.Since(began) > time.Minute {
					t.Fatalf("%s: %s", what, found(s, "7"))
				}
			}
		}
		await("without the table", func() bool { return strings.Contains(found(s, "7"), "places") })
		if err := db.Run("CREATE TABLE places (id bigint, room text, high decimal(4,1), note text, zip text)",
			"INSERT INTO places VALUES (7, 'cellar', 21.5, NULL, '12')"); err != nil {
			t.Fatal(err)
		}
		const want = `{"id":7,"room":"cellar","high":21.5,"note":null,"zip":"12"}`
		await("with it", func() bool { return found(s, "7") == want })
		db.Kill()
		if await("without the server", (*s.all.Load())["t"].failing.Load); found(s, "7") != want {
			t.Errorf("the rows are gone: %s", found(s, "7"))
		}
	})
}
