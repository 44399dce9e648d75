package serve

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// Who sits at a terminal is told that the broker is ready, wherever the log goes.
func TestReadyIsReported(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name           string
		file, terminal bool
		shown, logged  string
	}{
		{"a service", false, false, `"msg":"ready"`, ""},
		{"a terminal", false, true, "is ready", ""},
		{"a terminal and a log file", true, true, "  log  ", `"msg":"ready"`},
		{"a service with a log file", true, false, "", `"msg":"ready"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			cfg := config.Default()
			cfg.Listeners = []config.Listener{config.NewListener("mqtt", config.TCP, "127.0.0.1:0")}
			file := filepath.Join(t.TempDir(), "log")
			if tt.file {
				cfg.Log.File = file
			}
			var out bytes.Buffer
			log, err := openLogs(cfg, &out)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = log.Close() })
			announce(cfg, serving(t, cfg, log.Logger).Server, nil, log, log.toStderr, tt.terminal)
			mustSucceed(t, log.toStderr.Flush(patience), log.toFile.Flush(patience))
			logged, _ := os.ReadFile(file) // there may be none
			if !strings.Contains(out.String(), tt.shown) || tt.shown == "" && out.Len() > 0 {
				t.Errorf("shown: %s", &out)
			}
			if !strings.Contains(string(logged), tt.logged) {
				t.Errorf("logged: %s", logged)
			}
		})
	}
}
