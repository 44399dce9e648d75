package stores

import (
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Speed detects a store that works, but slowly. It measures how long writes wait, so it covers both slow syncs and a
// disk whose bandwidth is too low for the load.
type Speed struct {
	Store   mqtt.Store // may be nil
	meter   slowness.Meter
	streak  slowness.Streak // for a store that is seldom written
	probing atomic.Bool
}

// Sample is called about once a second. If writes are pending, it queues an empty one behind them.
func (s *Speed) Sample() {
	store, ok := s.Store.(*storage.Store)
	if !ok || store.PendingTransactions() == 0 || s.probing.Swap(true) {
		return
	}
	operation, began := s.meter.Begin(), time.Now()
	store.Begin().Commit(mqtt.StoreLazy, func(error) {
		operation.End()
		s.streak.Observe(time.Since(began))
		s.probing.Store(false)
	})
}

// Alarms reports a slow store, unless it is reported as down.
func (s *Speed) Alarms() []apitypes.Alarm {
	isSlow := s.meter.IsSlow() || s.streak.IsSlow()
	if !isSlow || WriteProblems(s.Store) != nil {
		return nil
	}
	return []apitypes.Alarm{{
		Name: "store_slow", Text: "the store is slow: writes wait half a second or more for the disk, which delays acknowledgments and can pause publishers",
		Help: "check the disk's latency and I/O limits, or store fewer messages; linnet_store_write_duration_seconds shows the time per write",
	}}
}
