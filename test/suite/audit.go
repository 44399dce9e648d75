package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func saveResults(dir, part string, results []result) error {
	text, err := json.Marshal(results)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, part+".json"), text, 0o600)
}

func loadResults(dir, part string) (results []result, err error) {
	text, err := os.ReadFile(filepath.Join(dir, part+".json"))
	if err == nil {
		err = json.Unmarshal(text, &results)
	}
	return results, err
}

// audit checks that every part has left its results in dir, and that every test has passed.
func audit(dir string, out *printer) error {
	var all []result
	for _, p := range append([]part{short}, full...) {
		results, err := loadResults(dir, p.name)
		if err != nil {
			return fmt.Errorf("read the results of part %s: %w", p.name, err)
		}
		all = append(all, results...)
	}
	tests, err := declaredTests()
	if err != nil {
		return err
	}
	printSlowest(out, all)
	if found := gaps(tests, all); len(found) > 0 {
		return fmt.Errorf("not every test has passed:\n%s", strings.Join(found, "\n"))
	}
	out.printf("All %d test functions in the source code ran and passed.\n", len(tests))
	return nil
}

// gaps describes the tests that failed or did not run in full. Only the short part and need.NoRace may skip a test.
// Passing in the short part is enough only if nothing was left out, and no other mode applies.
func gaps(tests []declared, results []result) []string {
	var found []string
	var expected []testID
	reported, tooSlow := map[testID]bool{}, map[testID]bool{}
	for _, r := range results {
		switch {
		case r.Outcome == skipped && r.Part == short.name:
			expected = append(expected, r.testID)
			continue
		case r.Outcome == passed && r.Part == short.name:
			continue
		case r.Outcome == skipped && r.Partial:
			tooSlow[r.testID] = true
			continue
		case r.Outcome == skipped:
			found = append(found, fmt.Sprintf("%s was skipped in part %s: %s", r.testID, r.Part, r.Reason))
		case r.Outcome == failed:
			found = append(found, strings.TrimSpace(fmt.Sprintf("%s failed in part %s\n%s", r.testID, r.Part, r.Reason)))
		}
		reported[r.testID] = true
	}
	done := completed(slices.DeleteFunc(slices.Clone(results), func(r result) bool { return r.Part != short.name }))
	reduced := alwaysPartial(results)
	for _, d := range tests {
		if !done[d.testID] || !needsOneRun(d) && !tooSlow[d.testID] {
			expected = append(expected, d.testID)
		}
		if reduced[d.testID] && reported[d.testID] {
			found = append(found, fmt.Sprintf("%s left something out in every part: its own file must call need.Seeds, need.Quick or need.NoRace", d.testID))
		}
	}
	for _, id := range expected {
		if !reported[id] {
			found = append(found, fmt.Sprintf("%s ran in no part of make test-all: check its build tags and test/suite/parts.go", id))
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// alwaysPartial returns the test functions that have left something out in each part that started them.
func alwaysPartial(results []result) map[testID]bool {
	partial := map[testRun]bool{}
	for _, r := range results {
		run := testRun{r.function(), r.Part}
		partial[run] = partial[run] || r.Partial || r.Outcome == skipped && r.Part == short.name && r.testID == run.testID
	}
	always := map[testID]bool{}
	for run, isPartial := range partial {
		soFar, seen := always[run.testID]
		always[run.testID] = (soFar || !seen) && isPartial
	}
	return always
}
