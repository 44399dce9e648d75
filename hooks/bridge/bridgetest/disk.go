package bridgetest

import (
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
)

// Disk is in-memory storage that survives a broker restart.
type Disk struct{ kv.KV }

// NewDisk returns an empty Disk.
func NewDisk() Disk { return Disk{memory.New()} }

// Close does nothing, so that the data stays available.
func (Disk) Close() error { return nil }

// Options returns options for a broker whose store is on the Disk.
func (d Disk) Options(t *testing.T) *mqtt.Options {
	t.Helper()
	store, err := storage.New(func() (kv.KV, error) { return d, nil }, storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return &mqtt.Options{Store: store}
}

// BothStores runs a test in fake time, without a store and with one.
func BothStores(t *testing.T, f func(t *testing.T, options *mqtt.Options)) {
	t.Helper()
	t.Run("memory", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { f(t, nil) })
	})
	t.Run("store", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { f(t, NewDisk().Options(t)) })
	})
}
