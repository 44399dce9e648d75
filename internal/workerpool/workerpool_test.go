package workerpool

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestPoolUsesItsGoroutinesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, done := New(), 0
		for range 100 {
			c.Go(func() { done++ })
			synctest.Wait()
		}
		if idle := c.idle.Load(); done != 100 || idle != 1 {
			t.Errorf("%d functions of 100 ran, one after the other, on %d goroutines, expected 1", done, idle)
		}
		c.Wait() // the bubble reports goroutines that are left
	})
}

func TestPoolRunsFunctionsSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 3 * maxIdle
		c, gate := New(), make(chan struct{})
		var begun, ended atomic.Int32
		for range many {
			c.Go(func() {
				begun.Add(1)
				<-gate
				ended.Add(1)
			})
		}
		synctest.Wait()
		if n := begun.Load(); n != many {
			t.Errorf("%d functions run side by side, expected %d", n, many)
		}
		close(gate)
		synctest.Wait()
		if idle := c.idle.Load(); idle != maxIdle {
			t.Errorf("%d goroutines stay for later, expected %d", idle, maxIdle)
		}
		c.Wait()
		if n := ended.Load(); n != many {
			t.Errorf("Wait returned after %d functions of %d", n, many)
		}
	})
}

func TestWaitOfCrewWaitsForFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gate := New(), make(chan struct{})
		var inner atomic.Bool
		c.Go(func() {
			<-gate
			c.Go(func() { inner.Store(true) }) // after Wait was called, before it returned
		})
		go func() {
			synctest.Wait()
			close(gate)
		}()
		c.Wait()
		if !inner.Load() {
			t.Error("Wait returned before a function that another one started")
		}
	})
}

// A goroutine that waits for work keeps nothing of what it did.
func TestIdleCrewHoldsNothing(t *testing.T) {
	c, freed, ran := New(), make(chan struct{}), make(chan struct{})
	defer c.Wait()
	func() {
		held := new([1 << 20]byte)
		runtime.AddCleanup(held, func(freed chan struct{}) { close(freed) }, freed)
		c.Go(func() {
			held[0]++
			close(ran)
		})
	}()
	<-ran
	for range 1000 { // the cleanup runs some time after the collection
		runtime.GC()
		select {
		case <-freed:
			return
		default:
		}
	}
	t.Error("what a function held lives while its goroutine waits")
}
