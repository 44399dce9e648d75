package pebble

import (
	"fmt"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/syserr"
)

// compaction is Pebble's write category for compactions.
const compaction vfs.DiskWriteCategory = "pebble-compaction"

// compactionGuard keeps compactions from filling the disk. They write the surviving data before they remove
// anything, and a store with no space at all fails and cannot be reopened. A compaction that fails is
// harmless: Pebble removes what it has written, and tries again.
type compactionGuard struct {
	bytes   uint64        // the space that compactions leave free, for the log and for flushes
	closing chan struct{} // closed at shutdown, to end any wait

	mu     sync.Mutex
	pauses retry.Backoff // after compactions that had no room
	until  time.Time     // when the next may be tried; zero when the last had room
}

const (
	checkBytes = 1 << 20 // bytes of a table written between checks of the free space
	minBackoff = time.Second
	maxBackoff = time.Minute
)

// wait blocks until a compaction may be tried. Without it, Pebble would retry in a tight loop.
func (s *compactionGuard) wait() {
	s.mu.Lock()
	until := s.until
	s.mu.Unlock()
	if !until.IsZero() {
		retry.Wait(s.closing, time.Until(until))
	}
}

// outOfSpace reports whether the last compaction ran out of space.
func (s *compactionGuard) outOfSpace() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.until.IsZero()
}

// ended records the result of a compaction.
func (s *compactionGuard) ended(hadRoom bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if hadRoom {
		s.until = time.Time{}
		s.pauses.Reset()
		return
	}
	s.until = time.Now().Add(s.pauses.Next())
}

// output is a table that a compaction writes.
type output struct {
	vfs.File
	fence *fence
	left  int // bytes to write before the free space is checked
}

func (o *output) Write(p []byte) (int, error) {
	if o.left -= len(p); o.left < 0 {
		o.left = checkBytes
		if disk, err := o.fence.GetDiskUsage(o.fence.dir); err == nil && disk.AvailBytes < o.fence.compactions.bytes {
			return 0, errNoRoom
		}
	}
	return o.File.Write(p)
}

// errNoRoom aborts a compaction. It is not a failure of the store.
var errNoRoom = fmt.Errorf("not enough space to compact tables: %w", syserr.ENOSPC)
