package released

import (
	"fmt"
	"slices"
	"strings"
)

// asks marks facts that are requirements on users, such as implementing a method or sending a field. Such a
// fact must not be added to a released subject. All other facts must not be removed.
const asks = " asks "

// Compare returns the breaking changes: "removed: ..." for each released fact that is gone, and "added: ..."
// for each new requirement.
func Compare(released, now []string) (broken []string) {
	for _, fact := range released {
		if !strings.Contains(fact, asks) && !slices.Contains(now, fact) {
			broken = append(broken, "removed: "+fact)
		}
	}
	for _, fact := range now {
		subject, _, demand := strings.Cut(fact, asks)
		if demand && !slices.Contains(released, fact) && has(released, subject) {
			broken = append(broken, "added: "+fact)
		}
	}
	return broken
}

// has reports whether a fact is about the subject.
func has(facts []string, subject string) bool {
	return slices.ContainsFunc(facts, func(fact string) bool {
		return strings.HasPrefix(fact, subject+" ")
	})
}

// reasonMark separates an allowed change from its reason.
const reasonMark = " // "

// Allow filters out of broken the changes that text lists, one per line with its reason. An entry that
// matches no change is an error.
func Allow(broken []string, text string) (left []string, err error) {
	left = slices.Clone(broken)
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		at := strings.LastIndex(line, reasonMark)
		if at < 0 {
			return nil, fmt.Errorf("%q has no reason: write it behind%q", line, reasonMark)
		}
		change := strings.TrimSpace(line[:at])
		i := slices.Index(left, change)
		if i < 0 {
			return nil, fmt.Errorf("%q matches no change: remove the line", change)
		}
		left = slices.Delete(left, i, i+1)
	}
	return left, nil
}
