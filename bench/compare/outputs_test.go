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

func TestFailedCommandsAreRepeatedOnResume(t *testing.T) {
	t.Parallel()
	need.Unix(t, "sh")
	o, r := &options{runs: 2, out: t.TempDir()}, &report{}
	file := filepath.Join(o.out, "figure")
	rows := []outputRow{{pattern: `^took (\d+)`}}
	commands := []command{{"cat '" + file + "'", rows}, {"echo took 1", rows}}
	for _, step := range []struct {
		content, says string
		recorded      int
	}{{"", "exit status", 2}, {"skipped", "printed nothing", 2}, {"took 2", "", 4}} {
		if step.content != "" {
			if err := os.WriteFile(file, []byte(step.content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		err := r.measureCommands(t.Context(), commands, o, io.Discard)
		if len(r.Outputs) != step.recorded || (err == nil) != (step.says == "") || err != nil && !strings.Contains(err.Error(), step.says) {
			t.Fatalf("with %q: %d runs and %v, want %d and %q", step.content, len(r.Outputs), err, step.recorded, step.says)
		}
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
