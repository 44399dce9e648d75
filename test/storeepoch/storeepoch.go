// Package storeepoch lets tests check whether a copy of a store has been passed to storage.MarkRestored.
package storeepoch

import (
	"errors"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// Create creates a store that has an epoch, and sets its marker if marked is true.
func Create(t *testing.T, open storage.OpenDir, dir string, marked bool) {
	t.Helper()
	use(t, open, dir, func(store *storage.Store) error {
		tx, _ := store.Begin().(mqtt.NoteTx) // true of every transaction of a storage.Store
		tx.PutNote(mqtt.EpochNotebook, mqtt.Note{Key: "id", Value: []byte{1}})
		result := make(chan error, 1)
		tx.Commit(mqtt.StoreSynced, func(err error) { result <- err })
		return errors.Join(<-result, store.SetMarker(marked))
	})
}

// Exists reports whether a store has an epoch, without which a purge counts its queued messages as sent.
func Exists(t *testing.T, open storage.OpenDir, dir string) (found bool) {
	t.Helper()
	use(t, open, dir, func(store *storage.Store) error {
		return store.Notes(mqtt.EpochNotebook, "", "", func(string, []byte) bool {
			found = true
			return false
		})
	})
	return found
}

func use(t *testing.T, open storage.OpenDir, dir string, do func(*storage.Store) error) {
	t.Helper()
	store, err := storage.New(func() (kv.KV, error) { return open(dir) }, storage.Options{})
	if err == nil {
		err = errors.Join(do(store), store.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}
