package memory

import (
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// NewStore returns an empty in-memory store for use as mqtt.Options.Store. Its contents are lost when the
// broker exits.
func NewStore(so storage.Options) (*storage.Store, error) {
	if so.Name == "" {
		so.Name = "memory"
	}
	return storage.New(func() (kv.KV, error) { return New(), nil }, so)
}
