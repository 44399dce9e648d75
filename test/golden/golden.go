// Package golden compares a test's output with a golden file: a committed file that holds the expected output.
//
// A test that fails prints a short diff. If the change is intended, run the test with LINNET_UPDATE=1, which
// rewrites the file, and review the result with git diff. The recordings in test/released are not golden files,
// because what a release did never changes.
package golden

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/diff"
)

const (
	updateVariable = "LINNET_UPDATE"
	maxDiffLines   = 60
	maxLineLength  = 300 // in characters
)

// Check fails the test if got differs from the contents of file. With LINNET_UPDATE=1, Check writes got to the
// file instead.
func Check(t testing.TB, file, got string) {
	t.Helper()
	want, err := os.ReadFile(file)
	switch {
	case err == nil && string(want) == got:
	case os.Getenv(updateVariable) == "1":
		if err := os.WriteFile(file, []byte(got), 0o600); err != nil {
			t.Errorf("update golden file: %v", err)
		}
	case err != nil:
		t.Errorf("read golden file: %v\nTo create the file, run:\n\t%s", err, updateCommand(t))
	default:
		t.Errorf("the output differs from %s:\n%sIf the change is intended, update the file and review it with git diff:\n\t%s",
			file, shorten(string(diff.Diff(file, want, "output", []byte(got)))), updateCommand(t))
	}
}

// updateCommand returns a shell command that updates the test's golden files, from any directory.
func updateCommand(t testing.TB) string {
	dir, err := os.Getwd()
	if err != nil {
		dir = "PACKAGE"
	}
	test, _, _ := strings.Cut(t.Name(), "/") //arch:ok the name of a subtest
	return fmt.Sprintf("%s=1 go test -C '%s' -run '^%s$'", updateVariable, dir, test)
}

// shorten limits the number and the length of a diff's lines.
func shorten(text string) string {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	var b strings.Builder
	for _, line := range lines[:min(len(lines), maxDiffLines)] {
		if characters := []rune(line); len(characters) > maxLineLength {
			line = string(characters[:maxLineLength]) + "..."
		}
		fmt.Fprintln(&b, line)
	}
	if len(lines) > maxDiffLines {
		fmt.Fprintf(&b, "... and %d more lines\n", len(lines)-maxDiffLines)
	}
	return b.String()
}
