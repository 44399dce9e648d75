package pebble

import (
	"context"

	"github.com/cockroachdb/pebble/v2"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Trim removes every key k with from <= k < to, as a batch with DeleteRange does, and returns when
// that is on the disk. It is for the oldest keys of an Options.Sequential store: their tables are
// dropped without being read, and no record of the removal makes Pebble rewrite the others.
func (s *Store) Trim(from, to []byte) error {
	var b kv.Batch
	b.DeleteRange(from, to)
	if b.Err() != nil || string(from) >= string(to) || !s.mayExcise(to) {
		return s.Apply(&b, true)
	}
	err := s.aside("trim", func() error {
		if err := s.db.Excise(context.Background(), pebble.KeyRange{Start: from, End: to}); err != nil {
			s.fence.fail(err) // nobody knows what is left
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.fence.err()
}

// mayExcise reports whether the keys before to have left the write buffer, since later ones have, and
// the disk has room. Otherwise Pebble would hold all writes until a flush that may have none.
func (s *Store) mayExcise(to []byte) bool {
	var grows kv.Batch
	grows.Put(to, nil)
	if s.Room(&grows) != nil {
		return false
	}
	var later uint64
	err := s.aside("look into", func() (err error) {
		later, err = s.db.EstimateDiskUsage(to, storage.RunEnd(to))
		return err
	})
	return err == nil && later > 0
}
