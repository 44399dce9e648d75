// Package usage totals stored bytes by the first level of their topic, which is the name of their tenant. It counts
// all first levels, so that a tenant that is created over existing topics starts with the right totals.
package usage

import (
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// Totals maps first levels to bytes. A nil Totals counts nothing. It does no locking.
type Totals map[string]*int64

// New returns an empty Totals, or nil if enabled is false.
func New(enabled bool) Totals {
	if !enabled {
		return nil
	}
	return Totals{}
}

// Level returns the level under which a topic is counted, or "" if no tenant can have the topic.
func Level(topic string) string {
	if level := topics.FirstLevel(topic); len(level)+1 < len(topic) {
		return level
	}
	return ""
}

// Add adds bytes, which may be negative, for a topic.
func (t Totals) Add(topic string, bytes int64) {
	if t != nil {
		t.addToLevel(Level(topic), bytes)
	}
}

func (t Totals) addToLevel(level string, bytes int64) {
	if t == nil || level == "" {
		return
	}
	total := t[level]
	if total == nil {
		total = new(int64)
		t[strings.Clone(level)] = total
	}
	if *total += bytes; *total <= 0 {
		delete(t, level)
	}
}

// Merge adds other, multiplied by sign.
func (t Totals) Merge(other Totals, sign int64) {
	for level, total := range other {
		t.addToLevel(level, sign**total)
	}
}

// Of returns the total of a level.
func (t Totals) Of(level string) int64 {
	if total := t[level]; total != nil {
		return *total
	}
	return 0
}

// ExceedsShare reports whether a tenant must get no more of a server-wide limit, of which it uses own and all together
// use total. In the last tenth of the limit, that is so if it uses more than is left. The largest tenant is thus refused
// first, and no single one can use up the limit. A limit of 0 means none.
func ExceedsShare(own, total, limit int64) bool {
	return IsShort(total, limit) && own > limit-total
}

// IsShort reports whether total is in the last tenth of a limit, or beyond it. A limit of 0 means none.
func IsShort(total, limit int64) bool { return limit > 0 && limit-total <= limit/10 }
