package listeners

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// The lock goes to those who wait, in their order, but not to one who has given up.
func TestWSLock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var l wsLock
		if !l.tryLock() || l.passed != nil {
			t.Fatal("a new lock is not free, or has a channel")
		}
		var order []int
		var waiters sync.WaitGroup
		for i := range 3 {
			waiters.Go(func() {
				if i != 1 {
					l.lock()
				} else if !l.lockWithin(time.Hour) {
					return
				}
				order = append(order, i)
				l.unlock()
			})
			synctest.Wait()
		}
		if l.tryLock() || l.lockWithin(time.Second) {
			t.Fatal("it was taken twice")
		}
		l.unlock()
		waiters.Wait()
		if !slices.Equal(order, []int{0, 1, 2}) {
			t.Errorf("it went to %v", order)
		}
		if !l.tryLock() {
			t.Error("it is not free in the end")
		}
	})
}
