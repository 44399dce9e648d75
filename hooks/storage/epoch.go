package storage

import (
	"errors"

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

// SetMarker sets or clears one durable bit that needs no free space. It is for the server, which records there that a
// client was sent messages while nothing could be written. Only engines with a directory support it.
func (s *Store) SetMarker(set bool) error {
	result := errors.ErrUnsupported
	err := s.committer.With(func(store kv.KV) {
		if m, ok := store.(hookext.MarkerStore); ok {
			result = m.SetMarker(set)
		}
	})
	if err != nil {
		return err
	}
	return result
}

// HasMarker reports whether the bit of SetMarker is set, or cannot be read.
func (s *Store) HasMarker() bool {
	var isSet bool
	err := s.committer.With(func(store kv.KV) {
		m, ok := store.(hookext.MarkerStore)
		isSet = ok && m.HasMarker()
	})
	return isSet || err != nil
}

var _ hookext.MarkerStore = (*Store)(nil)
