package serve

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

func TestFailingLogFileDoesNotStopStandardError(t *testing.T) {
	t.Parallel()
	var cfg config.Config
	cfg.Log.Level, cfg.Log.Output, cfg.Log.File = "info", "both", filepath.Join(t.TempDir(), "linnet.log")
	var stderr strings.Builder
	log, err := openLogs(&cfg, &stderr)
	if err != nil {
		t.Fatal(err)
	}
	if err := log.file.Close(); err != nil {
		t.Fatal(err)
	}
	log.Info("still running")
	mustSucceed(t, log.toStderr.Flush(patience), log.toFile.Flush(patience))
	if !strings.Contains(stderr.String(), "still running") {
		t.Errorf("standard error has %q, want the log line", &stderr)
	}
}
