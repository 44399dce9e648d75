package pebble

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Trim removes every key k with from <= k < to, as a batch with DeleteRange does, and returns when
// that is on the disk. It is for the oldest keys of an Options.Sequential store: their tables are
// dropped without being read, and no record of the removal makes Pebble rewrite the others. No Apply may
// change the keys next to the range meanwhile.
func (s *Store) Trim(from, to []byte) error {
	s.trimming.Lock()
	defer s.trimming.Unlock()
	var b kv.Batch
	b.DeleteRange(from, to)
	if b.Err() != nil || string(from) >= string(to) || !s.mayExcise(to) {
		return s.Apply(&b, true)
	}
	before, err := s.neighbors(from, to)
	if err != nil || before[1] == "" { // a damaged range can still be deleted; without a later key, a new one may be added meanwhile
		return s.Apply(&b, true)
	}
	if err := s.excise(from, to); err != nil {
		return err
	}
	if after, err := s.neighbors(from, to); err != nil || after != before {
		s.fence.fail(errors.Join(fmt.Errorf("trim store %s: a table could not be read, and keys next to the range may be lost", s.opts.Dir), err))
	}
	return s.fence.err()
}

// neighbors returns the keys of the run on either side of a range. Pebble 2.1 looks for them to cut their
// tables, and drops a whole table if that read fails (determineRightTableBounds in its excise.go).
func (s *Store) neighbors(from, to []byte) (keys [2]string, err error) {
	err = errors.Join(
		s.Range(from[:1], from, true, func(k, _ []byte) bool { keys[0] = string(k); return false }),
		s.Range(to, storage.RunEnd(to), false, func(k, _ []byte) bool { keys[1] = string(k); return false }),
	)
	return keys, err
}

func (s *Store) excise(from, to []byte) error {
	return s.runFenced("trim", func() error {
		if err := s.db.Excise(context.Background(), pebble.KeyRange{Start: from, End: to}); err != nil {
			s.fence.fail(err) // the state of the store is unknown
		}
		return nil
	})
}

// mayExcise reports whether the keys before to have left the write buffer, since later ones have, and the
// disk has room. Otherwise Pebble would stall all writes for a flush that may have no space.
func (s *Store) mayExcise(to []byte) bool {
	var grows kv.Batch
	grows.Put(to, nil)
	if s.Room(&grows) != nil {
		return false
	}
	var later uint64
	err := s.runFenced("inspect", func() (err error) {
		later, err = s.db.EstimateDiskUsage(to, storage.RunEnd(to))
		return err
	})
	return err == nil && later > 0
}
