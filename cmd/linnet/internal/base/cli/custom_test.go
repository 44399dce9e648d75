package cli

import (
	"runtime/debug"
	"testing"
)

func TestCustomBuildHasLinnetsVersion(t *testing.T) {
	for want, replacement := range map[string]*debug.Module{"0.5.0": nil, nextRelease: {Path: "../linnet", Version: "(devel)"}} {
		linnet := &debug.Module{Path: "github.com/linnetmq/linnet", Version: "v0.5.0", Replace: replacement}
		if got := describe(&debug.BuildInfo{Main: debug.Module{Version: "v9.0.0"}, Deps: []*debug.Module{linnet}}); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
