package stores

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/need"
)

func TestDeletedStoreRaisesAlarm(t *testing.T) {
	t.Parallel()
	need.Unix(t, "deleting an open directory")
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	dir := filepath.Join(cfg.DataDir, datadir.StoreDir)
	err := os.Mkdir(dir, 0o700)
	alarms, stop := watchDirectory(cfg)
	before := len(alarms())
	err = errors.Join(err, os.Remove(dir))
	missing := len(alarms())
	err = errors.Join(err, os.Mkdir(dir, 0o700))
	replaced := len(alarms())
	if err = errors.Join(err, stop()); err != nil || before != 0 || missing != 1 || replaced != 1 {
		t.Errorf("alarms: %d before, %d while it is missing, %d once it is replaced; %v", before, missing, replaced, err)
	}
}
