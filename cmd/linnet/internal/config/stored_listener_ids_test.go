package config

import (
	"fmt"
	"strings"
	"testing"
)

// Whichever listeners are inserted, removed or reordered, a deletion stays with its listener, or the file is refused. Giving
// the listeners their former IDs always resolves that.
func TestStoredChangeStaysWithItsListener(t *testing.T) {
	t.Parallel()
	ids := map[rune]string{'1': "mqtt", '2': "mqtt-2", '3': "new"}
	file := func(ports string, withIDs bool) string {
		lines := []string{"listeners:", "- {id: other, address: ':9'}"}
		for _, port := range ports {
			if lines = append(lines, fmt.Sprintf("- address: ':%c'", port)); withIDs {
				lines = append(lines, "  id: "+ids[port])
			}
		}
		return strings.Join(lines, "\n")
	}
	for _, deleted := range "12" {
		changes := mustEdit(t, parseStored(t, file("12", false), nil), StoredChange{Key: string(ListenerList), Name: ids[deleted], Deleted: true}).Stored()
		for ports := range strings.SplitSeq(",1,2,3,12,21,13,31,23,32,123,132,213,231,312,321", ",") {
			c, err := parseStored(t, file(ports, false), nil).WithStored(changes, (*Config).Validate)
			if err != nil {
				if strings.HasPrefix(ports, "12") || !strings.Contains(err.Error(), "now has the default ID") {
					t.Errorf("%c deleted, file with %s: %v", deleted, ports, err)
				}
				c = parseStored(t, file(ports, true), changes)
			}
			var open []byte
			for i := range c.Listeners {
				open = append(open, c.Listeners[i].Address[1])
			}
			if want := "9" + strings.ReplaceAll(ports, string(deleted), ""); string(open) != want {
				t.Errorf("%c deleted, file with %s: ports %s are open, want %s", deleted, ports, open, want)
			}
		}
	}
}
