package backups

import (
	"path/filepath"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/test/storeepoch"
)

func TestRestoringAnArchiveEndsTheEpoch(t *testing.T) {
	t.Parallel()
	engine, dir := stores.Engines[config.Pebble], t.TempDir()
	from, to := engine.At(filepath.Join(dir, "unpacked")), engine.At(filepath.Join(dir, "restored"))
	storeepoch.Create(t, from.Open, from.Dir, false)
	var inventory *storage.Inventory
	err := from.Use(func(store kv.KV) (err error) {
		inventory, err = storage.Check(store, from.Dir, func(*storage.Problem) {})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := moveStore(from.Dir, to, inventory); err != nil {
		t.Fatal(err)
	}
	if storeepoch.Exists(t, to.Open, to.Dir) {
		t.Error("the restored store continues the epoch of the backup")
	}
}
