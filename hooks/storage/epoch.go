package storage

import (
	"cmp"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// MarkRestored records that a store may lack its last writes, so that [mqtt.Server.PurgeQueue] counts all of its queued
// messages as sent. [Restore] and [Salvage] call it. Call it after replacing a store with an older copy in any other way,
// before a server uses it.
func MarkRestored(store kv.KV) error {
	var b kv.Batch
	from, to := noteRange(mqtt.EpochNotebook, "", "")
	err := store.Range(from, to, false, func(key, _ []byte) bool {
		b.Delete(key)
		return true
	})
	if err != nil || b.Len() == 0 {
		return err
	}
	return store.Apply(&b, true)
}

// SetMarker implements mqtt.MarkerStore with the current engine.
func (s *Store) SetMarker(set bool) error {
	var result error
	err := s.committer.With(func(engine kv.KV) { result = kv.SetMarker(engine, set) })
	return cmp.Or(err, result)
}

// HasMarker implements mqtt.MarkerStore.
func (s *Store) HasMarker() bool {
	var isSet bool
	err := s.committer.With(func(engine kv.KV) { isSet = kv.HasMarker(engine) })
	return isSet || err != nil
}

var _ mqtt.MarkerStore = (*Store)(nil)
