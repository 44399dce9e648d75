package storage

import (
	"cmp"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/hookext"
)

// MarkRestored records that a store may lack its last writes, so that [mqtt.Server.PurgeQueue] counts all of its queued
// messages as sent. [Restore] and [Salvage] call it. Call it after replacing a store with an older copy in any other way,
// before a server uses it.
func MarkRestored(store kv.KV) error {
	var b kv.Batch
	from, to := noteRange(hookext.EpochNotebook, "", "")
	err := store.Range(from, to, false, func(key, _ []byte) bool {
		b.Delete(key)
		return true
	})
	if err != nil || b.Len() == 0 {
		return err
	}
	return store.Apply(&b, true)
}

type markerHolder = hookext.MarkerHolder

// marker is the hookext.Marker of a store's current engine. Only engines with a directory have one.
type marker struct{ store *Store }

func (m marker) Set(set bool) error {
	var result error
	err := m.store.committer.With(func(engine kv.KV) { result = hookext.SetMarker(engine, set) })
	return cmp.Or(err, result)
}

func (m marker) IsSet() bool {
	var isSet bool
	err := m.store.committer.With(func(engine kv.KV) { isSet = hookext.HasMarker(engine) })
	return isSet || err != nil
}

var _ hookext.MarkerStore = (*Store)(nil)
