package stores

import (
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/storeepoch"
)

// The admin secret and the users will be beside the copy.
func TestCopyForClusterIsForItsOwner(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	log := slog.New(slog.DiscardHandler)
	s, err := Open(cfg, log)
	if err != nil {
		t.Fatal(err)
	}
	if err := Close(s); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(cfg.DataDir, "cluster")
	if err := CopyForCluster(cfg, filepath.Join(dir, "state"), log); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(dir)
	if err != nil {
		t.Fatal(err)
	}
	if mode := info.Mode().Perm(); mode != 0o700 && runtime.GOOS != "windows" {
		t.Errorf("others may look into the cluster's directory: its mode is %v", mode)
	}
}

func TestCopyForClusterEndsTheEpochOfAMarkedStore(t *testing.T) {
	t.Parallel()
	for _, marked := range []bool{false, true} {
		cfg, open := &config.Config{DataDir: t.TempDir()}, Engines[config.Pebble].Open
		storeepoch.Create(t, open, filepath.Join(cfg.DataDir, datadir.StoreDir), marked)
		replica := filepath.Join(cfg.DataDir, "replica")
		if err := CopyForCluster(cfg, replica, slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		if got := storeepoch.Exists(t, open, replica); got == marked {
			t.Errorf("marked: %t; the copy has the epoch: %t", marked, got)
		}
	}
}
