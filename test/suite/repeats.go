package main

import (
	"slices"
	"strings"
)

// completed returns the test functions that passed with nothing left out: no subtest was skipped or called need.Partial.
func completed(results []result) map[testID]bool {
	done := map[testID]bool{}
	for _, r := range results {
		name, _, _ := strings.Cut(r.Test, "/") //arch:ok the name of a subtest
		id := testID{r.Dir, name}
		soFar, seen := done[id]
		done[id] = (soFar || !seen) && r.Outcome == passed && !r.Partial
	}
	return done
}

// remaining returns the tests that a part has to run. If "make test" has left its results, a part in the same mode
// does not repeat what was completed there.
func (r *runner) remaining(p part) []declared {
	if !p.likeShort || r.resultsDir == "" {
		return r.tests
	}
	results, err := loadResults(r.resultsDir, short.name)
	if err != nil {
		return r.tests
	}
	done := completed(results)
	return slices.DeleteFunc(slices.Clone(r.tests), func(d declared) bool { return done[d.testID] })
}

// needsOneRun reports whether "make test-all" would run a test in the same mode as "make test".
func needsOneRun(d declared) bool {
	return slices.ContainsFunc(full, func(p part) bool { return p.likeShort && p.includes(d) })
}
