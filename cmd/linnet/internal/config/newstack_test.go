package config

import (
	"runtime"
	"runtime/debug"
	"testing"
)

// It is not parallel, because the heap profile belongs to the whole process.
func TestNewCallersOfTablesAddFewStacksToTheHeapProfile(t *testing.T) {
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 1
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // during a collection, the same allocations have other stacks
	c, bridge := Default(), NewBridge()
	var buildAt func(depth int)
	buildAt = func(depth int) {
		if depth > 0 {
			buildAt(depth - 1)
			return
		}
		c.keys()
		c.Listeners[0].keys()
		c.Access.databases()
		bridge.keys()
		bridge.given()
		new(Rule).keys()
	}
	const callers = 10
	for range callers { // the first caller adds the tables' own stacks
		buildAt(0)
	}
	before, _ := runtime.MemProfile(nil, true)
	for depth := range callers {
		buildAt(depth + 1)
	}
	after, _ := runtime.MemProfile(nil, true)
	if added := (after - before) / callers; added > 200 {
		t.Errorf("each caller adds %d stacks, want at most 200", added)
	}
}
