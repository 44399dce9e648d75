package storage

import (
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// fullness tracks whether writes that need space are being refused, and when
// that was logged.
type fullness struct {
	full     atomic.Bool
	loggedAt atomic.Int64 // nanoseconds since 1970
}

// fullLogInterval is how long logging is suppressed for a store that fills up
// repeatedly, as happens when clients alternately consume and send a little.
const fullLogInterval = time.Minute

// markFull records that a commit was rejected for lack of space. err names the store and the remedy.
func (s *Store) markFull(err error) {
	f := &s.fullness
	now, loggedAt := time.Now().UnixNano(), f.loggedAt.Load()
	if !f.full.Swap(true) && now-loggedAt > int64(fullLogInterval) && f.loggedAt.CompareAndSwap(loggedAt, now) {
		s.log.Error("store full; refusing writes that need more space", "err", err)
	}
}

// markNotFull records that a commit that needs space has succeeded.
func (s *Store) markNotFull() {
	if s.fullness.full.Swap(false) {
		s.log.Info("store no longer full")
	}
}

// trackSpace makes SpaceLeft ask the engine that open has returned last.
func (s *Store) trackSpace(open func() (kv.KV, error)) func() (kv.KV, error) {
	return func() (kv.KV, error) {
		store, err := open()
		if engine, ok := store.(kv.SpaceReporter); ok && err == nil {
			s.space.Store(&engine)
		}
		return store, err
	}
}

var _ mqtt.SpaceReporter = (*Store)(nil)

// SpaceLeft implements mqtt.SpaceReporter. The space is unknown unless the engine is a kv.SpaceReporter.
func (s *Store) SpaceLeft() (bytes int64, known bool) {
	if engine := s.space.Load(); engine != nil {
		return (*engine).SpaceLeft()
	}
	return 0, false
}
