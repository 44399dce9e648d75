package yield

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyBriefWorkGetsTheLastCore(t *testing.T) {
	for _, tt := range []struct {
		cpus  int
		takes time.Duration
		want  int32
	}{
		{1, time.Millisecond, 1},
		{1, time.Second, 1},
		{2, time.Millisecond, 2},
		{2, time.Second, 1},
		{8, time.Millisecond, 8},
		{8, time.Second, 7},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := NewCores(tt.cpus)
			c.Run(func() { <-time.After(tt.takes) })
			var started atomic.Int32
			var wg sync.WaitGroup
			for range tt.cpus {
				wg.Go(func() { c.Run(func() { started.Add(1); <-time.After(tt.takes) }) })
			}
			synctest.Wait()
			if got := started.Load(); got != tt.want {
				t.Errorf("%d computations of %v run on %d CPUs, want %d", got, tt.takes, tt.cpus, tt.want)
			}
			if wg.Wait(); len(c.points) > 0 {
				t.Errorf("%d pipes are still open", len(c.points))
			}
		})
	}
}
