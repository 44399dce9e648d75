package main

import (
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

func TestCellsOfAnOutput(t *testing.T) {
	t.Parallel()
	printed := output{Command: "bench", Run: 2, Lines: []string{"first 1.5ms +36", "second 2500 -"}}
	tests := []struct {
		name string
		row  outputRow
		want map[int]float64
		says string
	}{
		{name: "a duration and a number", row: outputRow{pattern: `^first (\S+) (\S+)`}, want: map[int]float64{0: 1500, 1: 36}},
		{name: "an empty cell and a divisor", row: outputRow{pattern: `^second() (\S+)`, divisor: thousand}, want: map[int]float64{1: 2.5}},
		{name: "no figure", row: outputRow{label: "Second", pattern: `^second \S+ (\S+)`}, says: `run 2 of bench, row "Second"`},
		{name: "no row", row: outputRow{pattern: `^third (\S+)`}, says: "run 2 of bench printed nothing"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got, err := tt.row.cells(&printed)
			if !maps.Equal(got, tt.want) || (err == nil) != (tt.says == "") || err != nil && !strings.Contains(err.Error(), tt.says) {
				t.Errorf("got %v and %v, want %v and %q", got, err, tt.want, tt.says)
			}
		})
	}
}

func TestFailedRunsAreShownAndNotRepeated(t *testing.T) {
	t.Parallel()
	need.Unix(t, "sh")
	o, r := &options{out: t.TempDir()}, &report{}
	file := filepath.Join(o.out, "figure")
	f := feature{head: []string{"Case", "Time"}, commands: []command{{". '" + file + "'", []outputRow{{label: "Row", pattern: `^took (\d+)`}}}}}
	for _, step := range []struct{ script, says string }{
		{"echo took 900; exit 1", "exit status"}, {"echo skipped", "printed nothing"}, {"echo took 9", ""}, {"echo took 11", ""},
	} {
		if err := os.WriteFile(file, []byte(step.script), 0o600); err != nil {
			t.Fatal(err)
		}
		o.runs++ // as with -resume
		err := r.measureCommands(t.Context(), f.commands, o, io.Discard)
		if (err == nil) != (step.says == "") || err != nil && !strings.Contains(err.Error(), step.says) {
			t.Fatalf("%s: got %v, want %q", step.script, err, step.says)
		}
	}
	q, err := r.featureQuote(&f)
	if want := "| Row (**2 of 4 runs failed**) | 10 ±10% |"; err != nil || !strings.Contains(string(q.text()), want) {
		t.Errorf("got %v and a table without %q:\n%s", err, want, q.text())
	}
}

func TestFeatureRowsFitTheirTables(t *testing.T) {
	t.Parallel()
	for _, f := range features {
		for _, c := range f.commands {
			for _, row := range c.rows {
				if n := regexp.MustCompile(row.pattern).NumSubexp(); n == 0 || n >= len(f.head) {
					t.Errorf("%q has %d cells, under the heading %q", row.label, n, f.head)
				}
			}
		}
	}
}
