package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/program"
)

// TestFormatRisesAtFirstUse checks that a store keeps format 1, even with a history in the configuration, until a message is
// stored in that history or delayed.
func TestFormatRisesAtFirstUse(t *testing.T) {
	t.Parallel()
	self := program.Linnet(t)
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(config, []byte("history: [{name: kept, filters: [kept]}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ name, topic, format string }{
		{"neither", "other", "1"},
		{"history", "kept", "2"},
		{"delayed", "$delayed/3600/other", "2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			s := serve(t, "pebble", self, dir, "--config", config)
			s.connect(durable("device", true), false).Publish(test.topic, "state", 1, true)
			s.kill()
			out, err := exec.CommandContext(t.Context(), self, "store", "stats", "--data", dir).CombinedOutput()
			if err != nil || !strings.Contains(string(out), "format "+test.format) {
				t.Errorf("linnet store stats: %v, want format %s\n%s", err, test.format, out)
			}
			mustBeSound(t, self, dir)
		})
	}
}
