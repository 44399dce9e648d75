package config

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/golden"
)

var recordedSetting = regexp.MustCompile(`(?m)^config (\S+) (?:may be "(.+)")?`)

func TestReleasedSettings(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../../../test/released/testdata/*/config.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no recorded release: %v", err)
	}
	file := files[len(files)-1]
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	features := map[string]bool{}
	for _, m := range recordedSetting.FindAllStringSubmatch(string(text), -1) {
		name := listPosition.ReplaceAllString(m[1], "")
		if !(committed | changeable).of(name) {
			continue
		}
		if m[2] != "" {
			name += ": " + m[2]
		}
		features[name] = true
	}
	var want strings.Builder
	for _, name := range slices.Sorted(maps.Keys(features)) {
		want.WriteString(filepath.Base(filepath.Dir(file)) + " " + name + "\n")
	}
	golden.Check(t, "releases.txt", want.String())
}

func TestFeaturesAddedBy(t *testing.T) {
	t.Parallel()
	const current = `
consumers: [{name: a, filter: a, upgrade_qos: true}, {name: b, filter: b}]
rules: [{name: r, filters: [r], to: [{alarm: x, alarm_duration: 1m}]}]`
	for name, tt := range map[string]struct {
		old, next string
		want      []Feature
	}{
		"a known setting changes": {"filter: b", "filter: c", nil},
		"an entry is removed":     {", {name: b, filter: b}", "", nil},
		"another entry uses it":   {"filter: b", "filter: b, upgrade_qos: false", []Feature{{"consumers.upgrade_qos", "0.9.0"}}},
		"a new choice":            {"1m", "condition", []Feature{{"rules.to.alarm_duration: condition", "0.9.0"}}},
	} {
		t.Run(name, func(t *testing.T) {
			before, err := Parse("f", []byte(current))
			if err != nil {
				t.Fatal(err)
			}
			after, err := Parse("f", []byte(strings.Replace(current, tt.old, tt.next, 1)))
			if err != nil {
				t.Fatal(err)
			}
			if got := before.FeaturesAddedBy(after); !slices.Equal(got, tt.want) {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}
