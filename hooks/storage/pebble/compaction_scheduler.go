package pebble

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/linnetmq/linnet/internal/wakeup"
)

// grantInterval is how often the limit on concurrent compactions is read while it is reached. Pebble does not
// announce every increase.
const grantInterval = 100 * time.Millisecond

// compactionScheduler runs as many compactions as Pebble allows. So does Pebble's default scheduler, but that one
// wakes the process ten times a second even while nothing is written, which is most of an idle broker's CPU time.
type compactionScheduler struct {
	db   pebble.DBForCompaction
	wake chan struct{} // capacity 1: a compaction may be waiting
	stop chan struct{}
	wg   sync.WaitGroup

	mu      sync.Mutex
	running int
	stopped bool
}

func newCompactionScheduler() *compactionScheduler {
	return &compactionScheduler{wake: make(chan struct{}, 1), stop: make(chan struct{})}
}

// Register is called when the store opens.
func (s *compactionScheduler) Register(_ int, db pebble.DBForCompaction) {
	s.db = db
	s.wg.Go(s.run)
}

// Unregister is called when the store closes. No compaction starts after it has returned.
func (s *compactionScheduler) Unregister() {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	close(s.stop)
	s.wg.Wait()
}

// TrySchedule permits a compaction if the limit allows it. After a refusal Pebble does not ask again, but waits for run.
func (s *compactionScheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	if s.acquire() {
		return true, s
	}
	s.signal()
	return false, nil
}

// UpdateGetAllowedWithoutPermission is called when the limit may have changed.
func (s *compactionScheduler) UpdateGetAllowedWithoutPermission() { s.signal() }

// Done is called when a compaction has finished.
func (s *compactionScheduler) Done() {
	s.release()
	s.signal()
}

// Started does nothing.
func (*compactionScheduler) Started() {}

// MeasureCPU does nothing.
func (*compactionScheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats does nothing.
func (*compactionScheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

// run starts waiting compactions until Unregister.
func (s *compactionScheduler) run() {
	var again <-chan time.Time
	for {
		select {
		case <-s.stop:
			return
		case <-s.wake:
		case <-again:
		}
		if again = nil; s.startWaiting() {
			again = time.After(grantInterval)
		}
	}
}

// startWaiting starts compactions up to the limit, and reports whether more may be waiting.
func (s *compactionScheduler) startWaiting() (more bool) {
	for s.acquire() {
		if waiting, _ := s.db.GetWaitingCompaction(); !waiting || !s.db.Schedule(s) {
			s.release()
			return waiting
		}
	}
	return true
}

func (s *compactionScheduler) acquire() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || s.running >= s.db.GetAllowedWithoutPermission() {
		return false
	}
	s.running++
	return true
}

func (s *compactionScheduler) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
}

func (s *compactionScheduler) signal() { wakeup.Signal(s.wake) }

var _ pebble.CompactionScheduler = (*compactionScheduler)(nil)
