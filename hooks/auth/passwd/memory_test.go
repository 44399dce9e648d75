package passwd

import (
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestConcurrentHashesFollowTheMemoryLimit(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int64]int64{math.MaxInt64: 64, 921 << 20: 12, 230 << 20: 3, 16 << 20: 1} {
		synctest.Test(t, func(t *testing.T) {
			budget, finish := newMemoryBudget(func() int64 { return limit }), make(chan struct{})
			var running atomic.Int64
			var threads sync.WaitGroup
			for range 64 {
				threads.Go(func() {
					defer budget.reserve(argonMemory << 10)()
					running.Add(1)
					<-finish
					running.Add(-1)
				})
			}
			for left := int64(64); left > 0; left-- {
				if synctest.Wait(); running.Load() != min(want, left) {
					t.Errorf("limit %d: %d of %d hashes run, want %d", limit, running.Load(), left, want)
				}
				finish <- struct{}{}
			}
			threads.Wait()
		})
	}
}
