package arch

import (
	"go/build/constraint"
	"slices"
	"strings"
)

// unreached returns the reason why no test run covers a file, or "" if one does. "make test-all" runs on Linux
// with the race detector, and runs the files tagged !race without it. "make acceptance" runs those tagged
// acceptance.
func unreached(src string) string {
	for line := range strings.Lines(src) {
		if strings.HasPrefix(line, "package ") {
			break
		}
		if !constraint.IsGoBuild(line) {
			continue
		}
		expr, err := constraint.Parse(strings.TrimSpace(line))
		if err != nil {
			return err.Error()
		}
		on := []string{"linux", "unix", "amd64", "gc", "acceptance"}
		with := func(more ...string) bool {
			return expr.Eval(func(tag string) bool { return slices.Contains(on, tag) || slices.Contains(more, tag) })
		}
		if !with() && !with("race") {
			return "no run has the tags " + expr.String()
		}
	}
	return ""
}
