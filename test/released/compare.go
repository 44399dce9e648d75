package released

import (
	"slices"
	"strings"
)

// asks marks facts that are requirements on users, such as sending a field. Such a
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
