package config

import (
	_ "embed"
	"maps"
	"slices"
	"strings"
	"sync"
)

// releasedSettings has a line for each setting and each of its choices that the previous release has: that release, and the
// feature. TestReleasedSettings derives it from the recorded release. Whatever it lacks is new, so no setting can be forgotten.
//
//go:embed releases.txt
var releasedSettings string

var releaseOf = sync.OnceValue(func() map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(releasedSettings) {
		release, feature, _ := strings.Cut(strings.TrimSpace(line), " ")
		all[feature] = release
	}
	return all
})

// Feature is a setting, or a choice of one, that a release must know in order to read a configuration.
type Feature struct {
	// Name is a path without list positions, such as "rules.events", or "rules.to.alarm_duration: condition".
	Name string
	// Release is the previous release, such as "0.9.0", if that has the feature. It is empty for a new feature.
	Release string
}

// FeaturesAddedBy returns the features that next uses in more places than c, among the settings that a cluster shares.
func (c *Config) FeaturesAddedBy(next *Config) (added []Feature) {
	before, after := c.countFeatures(), next.countFeatures()
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if after[name] > before[name] {
			added = append(added, Feature{name, releaseOf()[name]})
		}
	}
	return added
}

// countFeatures includes a setting that is given with its default, since an earlier release refuses that too.
func (c *Config) countFeatures() map[string]int {
	counts := map[string]int{}
	c.keys().walk("", func(path string, k *Key) {
		if _, isGiven := c.positions[path]; !isGiven || !(committed | changeable).of(path) {
			return
		}
		name := listPosition.ReplaceAllString(path, "")
		counts[name]++
		if s, ok := k.Value.(*Scalar); ok && s.write() != "" && slices.Contains(s.schema().choices(), s.write()) {
			counts[name+": "+s.write()]++
		}
	})
	return counts
}

// choices returns the words that a scalar's schema lists.
func (s schema) choices() []string {
	words, _ := s["enum"].([]string)
	if word, ok := s["const"].(string); ok {
		words = append(slices.Clip(words), word)
	}
	alternatives, _ := s["anyOf"].([]schema)
	for _, alternative := range alternatives {
		words = append(slices.Clip(words), alternative.choices()...)
	}
	return words
}
