package golden

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recorder collects the failures of a test.
type recorder struct {
	testing.TB
	failures string
}

func (r *recorder) Errorf(format string, args ...any) { r.failures += fmt.Sprintf(format, args...) }

func TestCheck(t *testing.T) {
	var long string
	for i := range 1000 {
		long += fmt.Sprintln("line", i)
	}
	const missing = "(no file)"
	for _, tt := range []struct {
		name, update, before, got, after string
		failure                          string // a part of the message; "" if the check passes
	}{
		{"equal", "", "a\n", "a\n", "a\n", ""},
		{"one line differs", "", long, strings.Replace(long, "line 500\n", "new\n", 1), long, "\n line 499\n-line 500\n+new\n line 501\n"},
		{"all lines differ", "", long, "", long, " more lines\n"},
		{"long line", "", "a\n", strings.Repeat("é", 5000), "a\n", "é...\n"},
		{"final newline", "", "a\n", "a", "a\n", "No newline"},
		{"missing file", "", missing, "", missing, "To create the file"},
		{"update", "1", "a\n", "b\n", "b\n", ""},
		{"update creates the file", "1", missing, "b\n", "b\n", ""},
		{"only 1 updates", "0", "a\n", "b\n", "a\n", "-a\n+b\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv(updateVariable, tt.update)
			file := filepath.Join(t.TempDir(), "file")
			if tt.before != missing {
				if err := os.WriteFile(file, []byte(tt.before), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			r := &recorder{TB: t}
			Check(r, file, tt.got)

			after, err := os.ReadFile(file)
			if err != nil {
				after = []byte(missing)
			}
			if string(after) != tt.after {
				t.Errorf("the file contains %.50q, want %.50q", after, tt.after)
			}
			if tt.failure == "" {
				if r.failures != "" {
					t.Errorf("unexpected failure: %s", r.failures)
				}
				return
			}
			for _, want := range []string{tt.failure, "LINNET_UPDATE=1 go test", "-run '^TestCheck$'"} {
				if !strings.Contains(r.failures, want) {
					t.Errorf("the message lacks %q:\n%s", want, r.failures)
				}
			}
			if len(r.failures) > 4000 {
				t.Errorf("the message has %d bytes", len(r.failures))
			}
		})
	}
}

func TestFailedUpdateFailsTheTest(t *testing.T) {
	t.Setenv(updateVariable, "1")
	r := &recorder{TB: t}
	Check(r, filepath.Join(t.TempDir(), "missing", "file"), "a")
	if !strings.Contains(r.failures, "update golden file") {
		t.Errorf("failures: %q", r.failures)
	}
}
