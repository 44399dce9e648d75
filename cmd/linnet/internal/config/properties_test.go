package config

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/golden"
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
	golden.Check(t, "testdata/properties.txt", string(table))
}
