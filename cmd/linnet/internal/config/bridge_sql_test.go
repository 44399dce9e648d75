package config

import (
	"strings"
	"testing"
)

// What a bridge to a database or to files may be told.
func TestBridgesToSQLAndFiles(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, target, want string }{
		{"all of SQL", `sql: {url_file: u, statement: 'DELETE FROM t WHERE a = ${topic}', batch_size: 5, timeout: 5s}`, ""},
		{"no URL", `sql: {statement: x}`, "sql.url: url or url_file is required"},
		{"no statement", `sql: {url: x}`, "sql.statement: a statement is required"},
		{"all of files", `file: {directory: d, name: '${topic[1]}', payload: '{"t": ${payload}}', maximum_size: 1GiB, maximum_age: 1h, maximum_files: 5, maximum_names: 5}`, ""},
		{"no directory", `file: {name: x}`, "file.directory: a directory is required"},
	} {
		c, err := Parse("f", []byte("bridges: [{name: a, filters: [s/#], "+tt.target+"}]"))
		if err == nil {
			err = c.Validate()
		}
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}
