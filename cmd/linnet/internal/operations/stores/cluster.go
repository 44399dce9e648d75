package stores

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/mqtt"
)

// OpenReplicated opens the store of a cluster. An error that matches kv.ErrFenced means that another node now
// owns it. generation is how often the cluster has been forced.
func OpenReplicated(open func() (kv.KV, error), generation uint64, cfg *config.Config, log *slog.Logger) (mqtt.Store, error) {
	s, err := storage.New(open, storage.Options{Name: "cluster", Logger: log})
	if err != nil {
		return nil, err
	}
	if err := endEpochIfForced(s, generation); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return initialize(s, cfg, log)
}

// endEpochIfForced ends the store's epoch once in each new generation. A forced node may lack the last writes, like a
// restored backup, so its queued messages may have been sent.
func endEpochIfForced(s *storage.Store, generation uint64) error {
	const key = "generation"
	recorded, current := "0", strconv.FormatUint(generation, 10)
	err := s.Notes(mqtt.EpochNotebook, key, key+"\x00", func(_ string, value []byte) bool {
		recorded = string(value)
		return false
	})
	if err != nil || recorded == current {
		return err
	}
	if err := commitNotes(s, func(tx mqtt.NoteTx) { tx.DeleteNotes(mqtt.EpochNotebook, "", "") }); err != nil {
		return err
	}
	err = commitNotes(s, func(tx mqtt.NoteTx) { tx.PutNote(mqtt.EpochNotebook, mqtt.Note{Key: key, Value: []byte(current)}) })
	if errors.Is(err, mqtt.ErrStoreFull) { // it must open to drain, and the next leader ends the epoch again
		return nil
	}
	return err
}

func commitNotes(s *storage.Store, change func(mqtt.NoteTx)) error {
	tx, _ := s.Begin().(mqtt.NoteTx) // true of every transaction of a storage.Store
	change(tx)
	result := make(chan error, 1)
	tx.Commit(mqtt.StoreSynced, func(err error) { result <- err })
	return <-result
}

// CopyForCluster copies the broker's standalone store, if it has one, to the directory that seeds its
// cluster. An existing copy is replaced.
func CopyForCluster(cfg *config.Config, replica string, log *slog.Logger) error {
	dir := filepath.Join(cfg.DataDir, datadir.StoreDir)
	existing, err := findEngine(dir)
	if err != nil {
		return nil // there is none
	}
	if existing.Name != config.Pebble {
		return fmt.Errorf("the store in %s uses the %s engine, but a cluster requires pebble; move the directory away to start with an empty store", dir, existing.Name)
	}
	store, err := pebble.Open(pebble.Options{Dir: dir, Logger: log})
	if err != nil {
		return existing.WithRemedy(err)
	}
	if kv.HasMarker(store) { // the copy will not have it
		err = storage.MarkRestored(store)
	}
	part := replica + ".part" // the cluster removes leftovers with this suffix
	// Pebble would create the parent directory world-readable, and the cluster has secrets there.
	err = errors.Join(err, os.MkdirAll(filepath.Dir(replica), 0o700), os.RemoveAll(part), store.Snapshot(part), store.Close())
	if err == nil {
		err = os.RemoveAll(replica)
	}
	if err == nil {
		err = os.Rename(part, replica)
	}
	if err != nil {
		return fmt.Errorf("copy the store %s for the cluster: %w", dir, err)
	}
	log.Info("cluster initialized from a copy of the standalone store, which can be removed once the cluster is running", "store", dir)
	return nil
}
