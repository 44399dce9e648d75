// Package suggest provides "did you mean" suggestions for commands, flags and configuration keys.
package suggest

import (
	"slices"
	"strings"
)

// Nearest returns the known word most like the given one, "" if none is. One letter in
// three may be wrong. Case and separators are ignored, and parts may be shortened or left
// out: max_clients is maximum_clients, and cert is cert_file.
func Nearest(word string, known []string) string {
	best, bestDistance := "", len(word)+len(strings.Join(known, ""))
	given := parts(word)
	for _, k := range known {
		have := parts(k)
		joined := strings.Join(given, "")
		d := distance(joined, strings.Join(have, ""))
		if d < bestDistance && (d <= len(joined)/3 || isSubsequence(given, have) || isSubsequence(have, given)) {
			best, bestDistance = k, d
		}
	}
	return best
}

// parts splits a name into lowercase words.
func parts(name string) []string {
	return strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return strings.ContainsRune("-_. ", r) })
}

// minPrefixLen is the minimum length at which a prefix matches a word.
const minPrefixLen = 2

// isSubsequence reports whether all parts in one list appear in the other in order, either equal
// or with one a prefix of the other.
func isSubsequence(some, others []string) bool {
	for _, s := range some {
		i := slices.IndexFunc(others, func(o string) bool {
			return min(len(s), len(o)) >= minPrefixLen && (strings.HasPrefix(o, s) || strings.HasPrefix(s, o))
		})
		if i < 0 {
			return false
		}
		others = others[i+1:]
	}
	return len(some) > 0
}

// distance returns the edit distance between a and b, counting insertions, deletions, substitutions and swaps
// of adjacent letters.
func distance(a, b string) int {
	var before []int
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		next := make([]int, len(b)+1)
		next[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			next[j+1] = min(row[j+1]+1, next[j]+1, row[j]+cost)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				next[j+1] = min(next[j+1], before[j-1]+1)
			}
		}
		before, row = row, next
	}
	return row[len(b)]
}
