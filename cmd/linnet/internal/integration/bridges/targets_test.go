package bridges

import (
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Whatever lists the kinds of bridges knows those of the configuration, and no others.
func TestKindsAreKnownEverywhere(t *testing.T) {
	t.Parallel()
	target, _ := reflect.TypeFor[apitypes.Bridge]().FieldByName("Target")
	page, err := os.ReadFile("../../../../../dashboard/static/pages/bridges.js")
	if err != nil {
		t.Fatal(err)
	}
	adapter, err := os.ReadFile("../../../../../rest/adapt/bridges.go")
	if err != nil {
		t.Fatal(err)
	}
	names, _, _ := strings.Cut(string(page[strings.Index(string(page), "const kinds = {"):]), "\n")
	table, _, _ := strings.Cut(readPage(t, "guides/bridges.md"), "```")
	first := func(all [][]string) (words []string) {
		for _, found := range all {
			words = append(words, found[1])
		}
		return words
	}
	want := slices.Sorted(slices.Values(config.BridgeKinds()))
	for place, kinds := range map[string][]string{
		"targets in targets.go":                      slices.Collect(maps.Keys(targets)),
		"the enum of Bridge.Target in rest":          strings.Split(strings.TrimSuffix(target.Tag.Get("enum"), ",custom"), ","),
		"kinds in dashboard/static/pages/bridges.js": first(regexp.MustCompile(`(\w+): '`).FindAllStringSubmatch(names, -1)),
		"targetKinds in rest/adapt/bridges.go":       first(regexp.MustCompile(`\.Target": "(\w+)"`).FindAllStringSubmatch(string(adapter), -1)),
		"the table in docs/guides/bridges.md":        first(regexp.MustCompile("(?m)^\\| `(\\w+)`").FindAllStringSubmatch(table, -1)),
	} {
		if slices.Sort(kinds); !slices.Equal(kinds, want) {
			t.Errorf("%s: have %q, want %q as in package config", place, kinds, want)
		}
	}
}
