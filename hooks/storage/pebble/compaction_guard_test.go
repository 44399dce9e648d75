package pebble

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/syserr"
)

// limitedDisk has room for so many bytes.
type limitedDisk struct {
	vfs.FS
	size uint64
}

func (d limitedDisk) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	names, err := d.List(dir)
	used := uint64(0)
	for _, name := range names {
		if info, err := d.Stat(d.PathJoin(dir, name)); err == nil { // else it has gone
			used += uint64(info.Size())
		}
	}
	return vfs.DiskUsage{AvailBytes: d.size - min(d.size, used)}, err
}

func (d limitedDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, c)
	return &limitedFile{File: f, disk: d, dir: d.PathDir(name)}, err
}

type limitedFile struct {
	vfs.File
	disk limitedDisk
	dir  string
	left int // bytes to write before the disk is looked at
}

func (f *limitedFile) Write(p []byte) (int, error) {
	const step = 256 << 10
	if f.left -= len(p); f.left < 0 {
		f.left = step
		if usage, err := f.disk.GetDiskUsage(f.dir); err != nil || usage.AvailBytes < step {
			return 0, cmp.Or(err, error(syserr.ENOSPC))
		}
	}
	return f.File.Write(p)
}

// A compaction ends before it takes the last space; the log and flushes may have that.
func TestCompactionLeavesSpace(t *testing.T) {
	t.Parallel()
	f := newFence(Options{Dir: "store", FS: limitedDisk{vfs.NewMem(), 5 << 20}, Reserve: 16 << 20})
	if err := f.MkdirAll("store", 0o750); err != nil {
		t.Fatal(err)
	}
	written := func(name string, c vfs.DiskWriteCategory) (n int, err error) {
		file, err := f.Create("store/"+name, c)
		for err == nil && n < 3<<20 {
			var more int
			more, err = file.Write(make([]byte, 64<<10))
			n += more
		}
		return n, err
	}
	if n, err := written("1.sst", compaction); !errors.Is(err, errNoRoom) || n < checkBytes || n > 2*checkBytes+64<<10 {
		t.Errorf("a compaction has written %d bytes, %v", n, err)
	}
	if n, err := written("2.sst", "pebble-memtable-flush"); err != nil || f.err() != nil {
		t.Errorf("a flush has written %d bytes, %v, and the store is %v", n, err, f.err())
	}
}

// Compactions without room are tried again after pauses that grow, until one has room.
func TestPausesOfCompactions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := compactionGuard{closing: make(chan struct{}), pauses: retry.Backoff{First: minBackoff, Longest: maxBackoff}}
		rests := func(want time.Duration) {
			t.Helper()
			began := time.Now()
			s.wait()
			if got := time.Since(began); got != want {
				t.Errorf("the pause is %v, want %v", got, want)
			}
		}
		rests(0)
		for pause := minBackoff; pause < maxBackoff; pause *= 2 {
			s.ended(false)
			rests(pause)
		}
		s.ended(false)
		rests(maxBackoff)
		s.ended(false)
		s.ended(true)
		rests(0)
		s.ended(false)
		close(s.closing)
		rests(0)
	})
}

// A full store whose tables overlap, so that they cannot all be written anew: it does not fail,
// and what is removed gives space back. It writes some hundred MB, with LINNET_LONG=1 only.
func TestFullOfOverlappingTables(t *testing.T) {
	t.Parallel()
	if os.Getenv("LINNET_LONG") != "1" {
		return
	}
	o := Options{Dir: "store", FS: limitedDisk{vfs.NewMem(), 160 << 20}, Reserve: 24 << 20, MemTableSize: 2 << 20}
	s, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	random := rand.NewChaCha8([32]byte{})
	value := make([]byte, 16<<10)
	put := func(key uint64) error {
		_, _ = random.Read(value) // never fails
		var b kv.Batch
		b.Put(binary.BigEndian.AppendUint64([]byte("q"), key), value)
		return s.Apply(&b, false)
	}
	var keys []uint64
	for err == nil {
		keys = append(keys, random.Uint64())
		err = put(keys[len(keys)-1])
	}
	if !errors.Is(err, kv.ErrNoSpace) || len(keys) < 2000 {
		t.Fatalf("after %d records: %v", len(keys), err)
	}
	until := func(what string, do func() error) {
		t.Helper()
		for began := time.Now(); ; <-time.After(time.Millisecond) {
			err := do()
			if err == nil {
				return
			}
			if !errors.Is(err, kv.ErrNoSpace) || time.Since(began) > time.Minute {
				t.Fatalf("%s: %v", what, err)
			}
		}
	}
	for i, key := range keys {
		if i%3 == 0 {
			until("a removal", func() error {
				var b kv.Batch
				b.Delete(binary.BigEndian.AppendUint64([]byte("q"), key))
				return s.Apply(&b, false)
			})
		}
	}
	until("a record, when there is space again", func() error { return put(0) })
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if s, err = Open(o); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
