package main

import (
	"regexp"
	"slices"
	"strings"
)

// function returns the test function that a test or subtest belongs to.
func (id testID) function() testID {
	name, _, _ := strings.Cut(id.Test, "/") //arch:ok the name of a subtest
	return testID{id.Dir, name}
}

// completed returns the test functions that passed with nothing left out: no subtest was skipped or partial.
func completed(results []result) map[testID]bool {
	done := map[testID]bool{}
	for _, r := range results {
		id := r.function()
		soFar, seen := done[id]
		done[id] = (soFar || !seen) && r.Outcome == passed && !r.Partial
	}
	return done
}

// shortResults returns what "make test" has left for a part in the same mode, which does not repeat it.
func (r *runner) shortResults(p part) []result {
	if !p.likeShort || r.resultsDir == "" {
		return nil
	}
	results, _ := loadResults(r.resultsDir, short.name) // without them, everything runs
	return results
}

// remaining returns the tests that are not completed.
func remaining(tests []declared, results []result) []declared {
	done := completed(results)
	return slices.DeleteFunc(slices.Clone(tests), func(d declared) bool { return done[d.testID] })
}

// runPattern returns the value of -run for the tests. Of one that lacks only its skipped subtests, it selects those.
func runPattern(tests []testID, results []result) string {
	skippedIn := map[testID][]string{}
	var others []result
	for _, r := range results {
		if id := r.function(); r.Outcome == skipped && id != r.testID {
			skippedIn[id] = append(skippedIn[id], r.Test)
		} else {
			others = append(others, r)
		}
	}
	otherwiseDone := completed(others)
	var patterns []string
	for _, id := range tests {
		names := []string{id.Test}
		if otherwiseDone[id] {
			names = skippedIn[id]
		}
		for _, name := range names {
			patterns = append(patterns, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
		}
	}
	return strings.Join(patterns, "|")
}

// needsOneRun reports whether "make test-all" would run a test only in the same mode as "make test".
func needsOneRun(d declared) bool {
	d.sized = false // that adds a run without the race detector, and does not replace the one with it
	return slices.ContainsFunc(full, func(p part) bool { return p.likeShort && p.includes(d) })
}
