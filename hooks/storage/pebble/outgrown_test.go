package pebble

import (
	"runtime"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// It measures the heap, and so cannot run in parallel. With cgo, the buffers are not on the heap.
func TestOutgrownWriteBuffersAreFreed(t *testing.T) {
	liveMiB := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc >> 20)
	}
	before := liveMiB()
	s, err := Open(Options{Dir: t.TempDir(), Reserve: -1, Replica: true})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	put := func(size int) {
		var b kv.Batch
		b.Put([]byte("key"), make([]byte, size))
		if err := s.Apply(&b, false); err != nil {
			t.Fatal(err)
		}
	}
	for range 9 * 64 {
		put(16 << 10)
	}
	const limit = 20 // the current and the spare buffer have 16 MiB
	for deadline := time.Now().Add(time.Minute); ; put(0) {
		grown, flushes := liveMiB()-before, s.db.Metrics().Flush.Count
		if grown <= limit && flushes > flushesToRelease {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("after %d flushes, the heap has grown by %d MiB", flushes, grown)
		}
	}
}
