package badger

import (
	"errors"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// A compaction that runs out of disk space kills the process, so there must be room for all live data.
// Deleted data needs none, or a full disk would never recover.
func TestCompactionNeedsRoomForLiveData(t *testing.T) {
	t.Parallel()
	const values, size, free = 32, 512 << 10, 24 << 20
	s, err := Open(Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	var puts, removal kv.Batch
	for i := range byte(values) {
		puts.Put([]byte{'k', i}, make([]byte, size))
	}
	if err := errors.Join(s.Apply(&puts, true), s.Compact()); err != nil {
		t.Fatal(err)
	}
	if s.canCompact(free) {
		t.Errorf("%d bytes may be rewritten with %d free", values*size, free)
	}
	removal.DeleteRange([]byte{'k'}, []byte{'k', values - 2})
	if err := s.Apply(&removal, true); err != nil {
		t.Fatal(err)
	}
	if !s.canCompact(free) {
		t.Errorf("two values may not be rewritten with %d bytes free", free)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
