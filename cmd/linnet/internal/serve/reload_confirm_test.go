package serve

import (
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

func TestResetToFilesWarnsOfAnOmittedRule(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]bool{"": true, config.Everybody: true, config.Nobody: false} {
		if got := admitsAnonymousClients(config.Difference{ID: "listeners/a", Field: "anonymous", RunTime: config.Loopback, File: file}); got != want {
			t.Errorf("%q: got %t", file, got)
		}
	}
}
