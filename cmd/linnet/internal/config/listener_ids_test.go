package config

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func listenersOnPorts(t *testing.T, ports string, earlier map[string]string) *Config {
	t.Helper()
	lines := []string{"listeners:", "- {id: other, address: ':9'}"}
	for _, port := range ports {
		lines = append(lines, fmt.Sprintf("- address: ':%c'", port))
	}
	c, err := Parse("f", []byte(strings.Join(lines, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	c.KeepListenerIDs(earlier)
	if err := c.Validate(); err != nil {
		t.Fatalf("ports %s after %v: %v", ports, earlier, err)
	}
	return c
}

// Through any sequence of insertions, removals and reorderings, a listener that stays in the file keeps its ID.
func TestListenerKeepsItsDefaultID(t *testing.T) {
	t.Parallel()
	files := strings.Split("1,2,3,12,21,13,31,23,32,123,132,213,231,312,321", ",")
	var edit func(before map[string]string, depth int)
	edit = func(before map[string]string, depth int) {
		for _, ports := range files {
			after := listenersOnPorts(t, ports, before).DefaultListenerIDs()
			for socket, id := range after {
				if old, stays := before[socket]; stays && old != id {
					t.Fatalf("ports %s: %v became %v", ports, before, after)
				}
			}
			if depth > 1 {
				edit(after, depth-1)
			}
		}
	}
	first := listenersOnPorts(t, "21", nil).DefaultListenerIDs()
	if !maps.Equal(first, map[string]string{"tcp :2": "mqtt", "tcp :1": "mqtt-2"}) {
		t.Fatalf("without a record, the IDs do not follow the positions: %v", first)
	}
	edit(first, 2)
	if got := listenersOnPorts(t, "51", first).Listeners[1].ID; got != "mqtt" {
		t.Errorf("a listener with a new address has the ID %s", got)
	}
}

func TestExplicitListenerIDWins(t *testing.T) {
	t.Parallel()
	c, err := Parse("f", []byte("listeners: [{address: ':1'}, {id: mqtt, address: ':2'}]"))
	if err != nil {
		t.Fatal(err)
	}
	c.KeepListenerIDs(map[string]string{"tcp :1": "mqtt", "tcp :2": "mqtt-2"})
	if got := c.Listeners[0].ID + " " + c.Listeners[1].ID; got != "mqtt-2 mqtt" {
		t.Errorf("the IDs are %s", got)
	}
}
