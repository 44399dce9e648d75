package config

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"
)

// Clone does not walk the rules, so it must know each list in them.
func TestCloneCopiesEveryList(t *testing.T) {
	t.Parallel()
	c := Default()
	c.keys().walk("", func(_ string, k *Key) {
		if list, ok := k.Value.(*mappingList); ok {
			list.resize(1)
		}
	})
	arrays := map[any]bool{}
	for _, cfg := range []*Config{c, c.Clone()} {
		cfg.keys().walk("", func(path string, k *Key) {
			if list, ok := k.Value.(*mappingList); ok {
				array := reflect.ValueOf(list.list).Elem().UnsafePointer()
				if arrays[array] {
					t.Errorf("the clone shares %s", path)
				}
				arrays[array] = true
			}
		})
	}
}

func TestMatchesFile(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "linnet.yaml")
	write := func(text string) *Config {
		c, err := Parse(name, []byte(text))
		if err = errors.Join(err, os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
		return c
	}
	expect := func(when string, c *Config, want bool) {
		changed, err := c.Edit(time.Now(), StoredChange{Key: "limits.maximum_clients", Text: "5"})
		if err != nil {
			t.Fatal(err)
		}
		if changed.Keep(c); c.MatchesFile() != want || changed.MatchesFile() != want {
			t.Errorf("%s: %t, and %t after a stored change; want %t", when, c.MatchesFile(), changed.MatchesFile(), want)
		}
	}
	first := write("log: {level: info}")
	expect("at the start", first, true)
	second := write("log: {level: warn}")
	expect("after an edit", first, false)
	second.Keep(first)
	expect("after a reload", second, true)
	third := write("data_dir: other")
	third.Keep(second)
	expect("while a setting waits for a restart", third, false)
}
