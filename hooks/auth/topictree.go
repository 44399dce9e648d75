package auth

import (
	"slices"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// manyTopics is the number of rules for one client, or of filters in one rule, at which
// they are indexed by topic. Fewer are faster to scan, and a tree would take more memory
// than they do.
const manyTopics = 100

// topicTree is a trie that finds the patterns for a requested topic or filter. It may return false positives,
// but never misses a pattern that overlaps the request.
type topicTree struct {
	ends     []int // indexes of the patterns that end here
	children map[string]*topicTree
}

// put adds a pattern with the given index, starting at its level n.
func (t *topicTree) put(p *pattern, n, index int) {
	level, more := topics.Level(p.text, n)
	if !more {
		t.ends = append(t.ends, index)
		return
	}
	whole := p.syntax != 0 && strings.Contains(level, "%") // an identity may have several levels
	if whole {
		level = "#"
	}
	next := t.children[level]
	if next == nil {
		next = new(topicTree)
		if t.children == nil {
			t.children = make(map[string]*topicTree)
		}
		t.children[level] = next
	}
	if whole {
		next.ends = append(next.ends, index)
		return
	}
	next.put(p, n+1, index)
}

// find returns the indexes of the patterns that may overlap a topic or filter, in order.
func (t *topicTree) find(topic string) []int {
	found := t.collect(topic, 0, nil)
	slices.Sort(found)
	return slices.Compact(found)
}

// collect appends the patterns that may match the topic's levels from n on.
func (t *topicTree) collect(topic string, n int, found []int) []int {
	if rest := t.children["#"]; rest != nil {
		found = append(found, rest.ends...)
	}
	level, more := topics.Level(topic, n)
	if !more || level == "#" {
		found = append(found, t.ends...)
	}
	switch {
	case !more:
	case level == "+" || level == "#":
		if level == "+" {
			n++
		}
		for word, next := range t.children {
			if word != "#" {
				found = next.collect(topic, n, found)
			}
		}
	default:
		for _, word := range [...]string{"+", level} {
			if next := t.children[word]; next != nil {
				found = next.collect(topic, n+1, found)
			}
		}
	}
	return found
}
