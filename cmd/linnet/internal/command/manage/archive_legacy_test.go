package manage

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/backups"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/rest"
)

// startLegacyBroker serves the routes of release 0.4 that an archive needs, in a new working directory.
func startLegacyBroker(t *testing.T, reportedFile string) {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv("LINNET_API", "")
	check := func(errs ...error) {
		if err := errors.Join(errs...); err != nil {
			t.Error(err)
		}
	}
	cfg, mux := config.Default(), http.NewServeMux()
	lock, lockErr := datadir.Open(cfg.DataDir)
	_, _, secretErr := datadir.Secret(cfg.DataDir)
	store, err := stores.Open(cfg, slog.New(slog.DiscardHandler))
	check(lockErr, secretErr, err, os.Mkdir(backups.Dir(cfg), 0o700))
	mux.HandleFunc("GET /api/v1/config/rules", func(w http.ResponseWriter, _ *http.Request) {
		check(json.NewEncoder(w).Encode(rest.WrittenRules{File: reportedFile}))
	})
	mux.HandleFunc("POST /api/v1/backup", func(w http.ResponseWriter, r *http.Request) {
		var in struct{ Name string }
		check(json.NewDecoder(r.Body).Decode(&in))
		dir := filepath.Join(backups.Dir(cfg), in.Name)
		_, err := storage.Backup(store.(kv.Snapshotter), dir, config.Pebble, stores.Engines[config.Pebble].Inspect(r.Context()))
		check(err, json.NewEncoder(w).Encode(rest.Backup{Directory: dir}))
	})
	mux.HandleFunc("DELETE /api/v1/backups/{name}", func(_ http.ResponseWriter, r *http.Request) {
		check(os.RemoveAll(filepath.Join(backups.Dir(cfg), r.PathValue("name"))))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(func() { server.Close(); check(stores.Close(store), lock.Close()) })
	for name, text := range map[string]string{
		filepath.Join(cfg.DataDir, datadir.URLFile): server.URL,
		"linnet.yaml": "access: {password_file: users}", "users": "", "bolt.yaml": "store: {engine: bolt}", "other.yaml": "data_dir: other",
	} {
		check(os.WriteFile(name, []byte(text), 0o600))
	}
}

func TestArchiveOfLegacyBroker(t *testing.T) {
	for _, tt := range []struct{ name, reportedFile, flags, dir, wantErr string }{
		{name: "reported file", reportedFile: "linnet.yaml"},
		{name: "named file", flags: "--config linnet.yaml"},
		{name: "unknown file", wantErr: "--config FILE"},
		{name: "another broker's file", reportedFile: "other.yaml", wantErr: "--config FILE"},
		{name: "wrong engine", flags: "--config bolt.yaml", wantErr: "uses the pebble engine"},
		{name: "cluster", flags: "--no-config", dir: datadir.ClusterDir, wantErr: "linnet backup NAME"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			startLegacyBroker(t, tt.reportedFile)
			var archive, messages strings.Builder
			cmd := newBackup(cli.Streams{Out: &archive, Err: &messages})
			cmd.SilenceUsage, cmd.SilenceErrors = true, true
			cmd.SetArgs(strings.Fields("--output - " + tt.flags))
			err := errors.Join(os.MkdirAll(filepath.Join(config.DefaultData, tt.dir), 0o700), cmd.ExecuteContext(t.Context()))
			if left, _ := os.ReadDir(backups.Dir(config.Default())); len(left) > 0 {
				t.Errorf("a temporary backup is left: %v", left)
			}
			if tt.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), tt.wantErr) {
					t.Errorf("error %v", err)
				}
				return
			}
			restored := t.TempDir()
			_, restoreErr := backups.Restore(strings.NewReader(archive.String()), backups.RestoreOptions{DataDir: restored})
			for _, name := range []string{datadir.StoreDir, datadir.SecretFile, "config/users"} {
				if !datadir.Exists(restored, name) {
					t.Errorf("%s was not restored: %v, %v", name, err, restoreErr)
				}
			}
		})
	}
}
