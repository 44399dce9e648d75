package topics

import "strings"

// A position in a topic or filter is the index of a level's first byte. The
// position after the last level is len(s)+1: "a/" has the levels at 0 and 2,
// the second one empty, and ends at 3.

// levelEnd returns where the level that begins at pos ends: the index of the
// next separator or len(s).
func levelEnd(s string, pos int) int {
	if i := strings.IndexByte(s[pos:], '/'); i >= 0 {
		return pos + i
	}
	return len(s)
}

// Match reports whether filter, without $share prefix, matches topic. Levels
// are compared byte by byte, nothing is normalized [MQTT-4.7.3-4].
func Match(filter, topic string) bool {
	if filter == "" || topic == "" {
		return false
	}
	if startsWild(filter) && startsDollar(topic) {
		return false // [MQTT-4.7.2-1]
	}
	f, t := 0, 0
	for f <= len(filter) {
		filterEnd := levelEnd(filter, f)
		level := filter[f:filterEnd]
		if level == "#" {
			// Matches the parent level too: "a/#" matches "a".
			return filterEnd == len(filter)
		}
		if t > len(topic) {
			return false
		}
		topicEnd := levelEnd(topic, t)
		if level != "+" && level != topic[t:topicEnd] {
			return false
		}
		f, t = filterEnd+1, topicEnd+1
	}
	return t > len(topic)
}

// Levels returns how many levels a topic or filter has: the separators plus
// one. The empty string has none.
func Levels(topic string) int {
	if topic == "" {
		return 0
	}
	return strings.Count(topic, "/") + 1
}

// Level returns one level of a topic or filter, the first being 0. It returns
// false if there is no such level.
func Level(topic string, n int) (level string, ok bool) {
	if topic == "" || n < 0 {
		return "", false
	}
	for range n {
		end := levelEnd(topic, 0)
		if end == len(topic) {
			return "", false
		}
		topic = topic[end+1:]
	}
	return firstLevel(topic), true
}

// startsWild reports whether a filter begins with a wildcard level.
func startsWild(filter string) bool {
	return filter != "" && (filter[0] == '+' || filter[0] == '#')
}

// startsDollar reports whether a topic or filter begins with '$'.
func startsDollar(s string) bool { return s != "" && s[0] == '$' }
