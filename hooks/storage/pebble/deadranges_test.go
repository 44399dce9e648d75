package pebble

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/test/need"
)

// Nothing is written after the deletion, so Pebble has no reason of its own to compact.
func TestDeletedRangeOfNotesFreesItsSpace(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	t.Run("with free space", func(t *testing.T) { testDeletedRange(t, true) })
	t.Run("after a compaction ran out of space", func(t *testing.T) { testDeletedRange(t, false) })
}

func testDeletedRange(t *testing.T, hadRoom bool) {
	t.Parallel()
	s, err := Open(Options{Dir: filepath.Join(t.TempDir(), "store"), Reserve: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	key := func(i int) []byte { return fmt.Appendf(nil, "N\x03log%04d", i) }
	if !storage.IsNote(key(0)) {
		t.Fatal("the keys are not those of notes")
	}
	const size, deleted = 64 << 10, 2 * deadBytes / (64 << 10)
	var b kv.Batch
	for i := range deleted + 1 {
		value := make([]byte, size)
		rand.Read(value)
		b.Put(key(i), value)
	}
	if err := s.Apply(&b, true); err != nil {
		t.Fatal(err)
	}
	if err := s.db.Compact(t.Context(), key(0), key(deleted), false); err != nil {
		t.Fatal(err)
	}
	s.fence.compactions.ended(hadRoom)
	b.Reset()
	b.DeleteRange(key(0), key(deleted))
	if err := s.Apply(&b, true); err != nil {
		t.Fatal(err)
	}
	for began := time.Now(); ; <-time.After(time.Millisecond) {
		used, err := s.db.EstimateDiskUsage(key(0), key(deleted+1))
		if err != nil || used < size || time.Since(began) > time.Minute {
			t.Fatalf("one note of %d bytes is left, and the range takes %d bytes: %v", size, used, err)
		}
		if used < 2*size {
			return
		}
	}
}

// Nothing is written after the deletion, so Pebble has no reason of its own to flush it.
func TestDeletedQueueFreesItsSpace(t *testing.T) {
	t.Parallel()
	s, err := Open(Options{Dir: filepath.Join(t.TempDir(), "store"), Reserve: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	key := func(i int) []byte { return fmt.Appendf(nil, "%c%04d", storage.QueuePrefixes()[0], i) }
	const size, count = 64 << 10, 2 * deadBytes / (64 << 10)
	var b kv.Batch
	for i := range count {
		value := make([]byte, size)
		rand.Read(value)
		b.Put(key(i), value)
	}
	if err := errors.Join(s.Apply(&b, true), s.Compact()); err != nil {
		t.Fatal(err)
	}
	b.Reset()
	b.DeleteRange(key(0), key(count))
	if err := s.Apply(&b, true); err != nil {
		t.Fatal(err)
	}
	for began := time.Now(); ; <-time.After(time.Millisecond) {
		used, err := s.db.EstimateDiskUsage(key(0), key(count))
		if err != nil || time.Since(began) > time.Minute {
			t.Fatalf("the deleted queue takes %d bytes: %v", used, err)
		}
		if used < size {
			return
		}
	}
}
