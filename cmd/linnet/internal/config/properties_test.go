package config

import (
	"bytes"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestListenerSettingsAreClassified(t *testing.T) {
	t.Parallel()
	new(Listener).keys().walk("", func(key string, k *Key) {
		if _, isGroup := k.Value.(*group); !isGroup && neutral.ofListener(key) == (transport|grants).ofListener(key) {
			t.Errorf("declare the listener setting %s as neutral, transport or grants; see properties.go", key)
		}
	})
}

// The table has each setting whose properties differ from those of its section, so that a change shows up in review.
func TestPropertiesTable(t *testing.T) {
	t.Parallel()
	const file = "testdata/properties.txt"
	names := strings.Fields("restart gatewayRestart changeable editable committed perNode valuePerNode sameContent neutral transport grants reconnect reopen withAccess")
	var table []byte
	for _, path := range slices.Sorted(maps.Keys(properties())) {
		if properties()[path] == properties()[parent(path)] {
			continue
		}
		table = append(table, path+":"...)
		for i, name := range names {
			if property(1 << i).of(path) {
				table = append(table, " "+name...)
			}
		}
		table = append(table, '\n')
	}
	if os.Getenv("LINNET_UPDATE") == "1" {
		if err := os.WriteFile(file, table, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(file); !bytes.Equal(table, want) {
		t.Errorf("the properties differ from %s (%v); run this test with LINNET_UPDATE=1, and review the difference", file, err)
	}
}
