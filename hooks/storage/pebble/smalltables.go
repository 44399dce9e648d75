package pebble

import (
	"bytes"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Pebble merges only tables that overlap. A run that grows slowly beside heavy traffic, such as a quiet history,
// would therefore gain a small table with every flush, and keep it. Writing the keys at both ends of such tables
// again, unchanged, makes the next flush overlap them all.

const (
	smallTableBytes                  = 128 << 10
	minMergedTables, maxMergedTables = 4, 64
	maxMergesPerFlush                = 64 // each delays a commit by two reads
)

// mergeSmallTables makes later compactions merge adjacent small tables. It changes no value, and returns an error
// only if the store has failed. The caller holds s.mu.
func (s *Store) mergeSmallTables() error {
	if s.opts.Sequential || !s.trimming.TryLock() { // Trim deletes keys without s.mu
		return nil
	}
	defer s.trimming.Unlock()
	var b kv.Batch
	for _, key := range s.endsOfSmallTables() {
		value, closer, err := s.db.Get(key)
		if err == nil {
			b.Put(key, value)
			if closer.Close() != nil {
				b.Reset() // the value may be incomplete
			}
		} else if errors.Is(err, pebble.ErrNotFound) {
			b.Delete(key)
		}
	}
	if b.Len() > 0 && b.Err() == nil && s.space.Refuse(&b) == nil {
		return s.applyLocked(&b, false)
	}
	return nil
}

// endsOfSmallTables returns a key of the first and of the last table in each group that should be merged.
func (s *Store) endsOfSmallTables() (keys [][]byte) {
	levels, err := s.db.SSTables()
	if err != nil {
		return nil // the next flush tries again
	}
	// The other levels are sorted already.
	slices.SortFunc(levels[0], func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Smallest.UserKey, b.Smallest.UserKey) })
	for _, tables := range levels {
		for len(tables) > 0 && len(keys) < 2*maxMergesPerFlush {
			n := countSmallTables(tables[:min(len(tables), maxMergedTables)])
			if n >= minMergedTables {
				keys = append(keys, tables[0].Smallest.UserKey, tables[n-1].Smallest.UserKey)
			}
			tables = tables[max(n, 1):]
		}
	}
	return keys
}

// countSmallTables returns how many of the first tables are small and belong to one run.
func countSmallTables(tables []pebble.SSTableInfo) int {
	run := storage.RunEnd(tables[0].Smallest.UserKey)
	for i := range tables {
		if tables[i].Size >= smallTableBytes || !bytes.Equal(storage.RunEnd(tables[i].Smallest.UserKey), run) {
			return i
		}
	}
	return len(tables)
}
