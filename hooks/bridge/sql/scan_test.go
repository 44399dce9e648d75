package sql

import (
	"strings"
	"testing"
)

func TestSplitRow(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"INSERT INTO t VALUES (?, ?)":                                                    "INSERT INTO t VALUES |(?, ?)|",
		"insert into t (a, b) values(?, now()) ;":                                        "insert into t (a, b) values|(?, now())| ;",
		"REPLACE INTO `values (` (a) VALUES (f(?), '(why?')":                             "REPLACE INTO `values (` (a) VALUES |(f(?), '(why?')|",
		"INSERT INTO t (a)\nVALUES (?)\nON DUPLICATE KEY UPDATE a = VALUES(a),\nb = 1\n": "INSERT INTO t (a)\nVALUES |(?)|\nON DUPLICATE KEY UPDATE a = VALUES(a),\nb = 1\n",
		"INSERT INTO t VALUES (?), (?)":                                                  "",
		"INSERT INTO t VALUES (?) ON DUPLICATE KEY UPDATE a = ?":                         "",
		"INSERT INTO t SELECT ?":                                                         "",
		"INSERT INTO xvalues (a) SELECT ?":                                               "",
		"UPDATE t SET a = ?":                                                             "",
	} {
		before, row, after, ok := splitRow(text)
		if have := strings.Join([]string{before, row, after}, "|"); ok != (want != "") || ok && have != want {
			t.Errorf("%s\nhave %s, %t\nwant %s", text, have, ok, want)
		}
	}
}

func TestStatementsRefused(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"INSERT INTO t VALUES (${topic}, '${payload}')":            "placeholder 2 is inside quotes",
		"INSERT INTO t VALUES ('it''s', 'at ${topic}')":            "placeholder 1 is inside quotes",
		"INSERT INTO t VALUES (1) -- ${topic}":                     "placeholder 1 is inside quotes or a comment",
		"INSERT INTO t VALUES (${temp})":                           "column 23: unknown placeholder ${temp}",
		"INSERT INTO t VALUES (1)":                                 "no placeholders found",
		" ":                                                        "required, for example INSERT",
		"INSERT INTO t -- it's\n VALUES (${topic}, /* ' */ ${at})": "",
		`INSERT INTO "it's" VALUES (${topic}, 'it''s', ${at})`:     "",
	} {
		for _, url := range []string{"postgres://db/a", "mysql://db/a"} {
			_, err := New(Options{URL: url, Statement: text})
			if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("%s\nhave %v\nwant %s", text, err, want)
			}
		}
	}
	for url, want := range map[string]string{
		"": "use a URL such as", "redis://u:secret@h": "use a URL such as", "postgres://u:secret@h:port/db": "use the form",
		"postgres://u:secret@h/db?sslmode=verify-full&sslrootcert=/none.pem": "open /none.pem: ",
		"mysql://u:secret@h/db?x=1": `parameter "x"`, "mysql://u:secret@h:port": "use the form",
	} {
		_, err := New(Options{URL: url, Statement: "DELETE FROM t WHERE a = ${topic}"})
		if err == nil || !strings.HasPrefix(err.Error(), "sql: url: ") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", url, err)
		}
	}
}
