package pebble

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

func TestMaximumBytes(t *testing.T) {
	t.Parallel()
	const maximum = 8 << 20
	s, err := Open(Options{Dir: filepath.Join(t.TempDir(), "store"), Reserve: -1, MaximumBytes: maximum})
	if err != nil {
		t.Fatal(err)
	}
	value := make([]byte, 64<<10)
	if _, err := rand.Read(value); err != nil {
		t.Fatal(err)
	}
	put := func(i int) error {
		var b kv.Batch
		b.Put(fmt.Appendf(nil, "k%d", i), value)
		return s.Apply(&b, true)
	}
	n := 0
	for ; n < 2*maximum/len(value) && err == nil; n++ {
		err = put(n)
	}
	if !errors.Is(err, kv.ErrNoSpace) || n < maximum/len(value)/2 {
		t.Errorf("after %d batches of %d bytes: %v", n, len(value), err)
	}
	var removal kv.Batch
	for i := range n {
		removal.Delete(fmt.Appendf(nil, "k%d", i))
	}
	if err := s.Apply(&removal, true); err != nil {
		t.Errorf("a removal is refused: %v", err)
	}
	for began := time.Now(); put(n) != nil; <-time.After(time.Millisecond) { // the space comes back
		if time.Since(began) > time.Minute {
			t.Fatal("nothing can be stored though all of it was removed")
		}
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// A follower only applies batches and never refuses one. It must reclaim space all the same.
func TestFullReplicaReclaimsSpace(t *testing.T) {
	t.Parallel()
	const size = 256 << 10
	disk := &fullDisk{FS: vfs.NewMem()}
	s, err := Open(Options{Dir: "store", FS: disk, Replica: true})
	if err != nil {
		t.Fatal(err)
	}
	value := make([]byte, size)
	_, _ = rand.Read(value) // never fails
	var put, removal kv.Batch
	put.Put([]byte("k"), value)
	removal.Delete([]byte("k"))
	if err := errors.Join(s.Apply(&put, true), s.Flush(), s.Apply(&removal, true)); err != nil {
		t.Fatal(err)
	}
	for began := time.Now(); s.Stats().DiskBytes >= size; <-time.After(time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatalf("the store still has %d bytes", s.Stats().DiskBytes)
		}
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// fullDisk reports less free space than the default reserve, but enough for removals and compactions.
type fullDisk struct{ vfs.FS }

func (*fullDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 40 << 20}, nil
}

// Every flush and compaction appends to the manifest, which must not fill a store that has almost no data.
func TestManifestDoesNotFillTheStore(t *testing.T) {
	t.Parallel()
	const maximum = 1 << 20
	s, err := Open(Options{Dir: "store", FS: vfs.NewMem(), Reserve: -1, MaximumBytes: maximum})
	if err != nil {
		t.Fatal(err)
	}
	var b kv.Batch
	b.Note([]byte(strings.Repeat("k", 4<<10)), nil) // the manifest has each table's first and last key
	for range 200 {
		if err := errors.Join(s.Apply(&b, true), s.Compact()); err != nil {
			t.Fatal(err)
		}
	}
	if used := s.Stats().DiskBytes; used > maximum {
		t.Errorf("a store with one key has %d bytes, the maximum is %d", used, maximum)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

func TestQueueBytesExcludeOtherRecords(t *testing.T) {
	t.Parallel()
	s, err := Open(Options{Dir: "store", FS: vfs.NewMem(), Reserve: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const size = 64 << 10
	var b kv.Batch
	for _, prefix := range []byte("mqw" + "Nnrsu") {
		value := make([]byte, size)
		rand.Read(value)
		b.Put([]byte{prefix, 0, 1}, value)
	}
	if err := errors.Join(s.Apply(&b, true), s.Flush()); err != nil {
		t.Fatal(err)
	}
	if got := s.Stats().QueueBytes; got/size != 3 {
		t.Errorf("three queue records of %d bytes take %d bytes", size, got)
	}
}
