package ratelimit

import (
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestSemaphore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one, other, third := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.3")
		turns, done := NewSemaphore(4), make(chan struct{})
		take := func(addr netip.Addr, want bool, wait time.Duration) {
			t.Helper()
			began := time.Now()
			if got := turns.Take(addr, time.Minute, done); got != want || time.Since(began) != wait {
				t.Errorf("%v: %t after %v, want %t after %v", addr, got, time.Since(began), want, wait)
			}
		}
		take(one, true, 0)
		take(one, true, 0)
		take(one, false, time.Minute) // it has half of them
		take(other, true, 0)
		take(netip.Addr{}, true, 0)
		time.AfterFunc(time.Second, func() { turns.Leave(one) })
		take(one, true, time.Second)
		take(other, true, 0)
		take(third, false, time.Minute)
		time.AfterFunc(time.Second, func() { close(done) })
		take(third, false, time.Second)
		for _, addr := range []netip.Addr{one, one, other, other, {}} {
			turns.Leave(addr)
		}
		if len(turns.bySource) != 0 || len(turns.all) != 0 {
			t.Errorf("who has left is remembered: %v, %d", turns.bySource, len(turns.all))
		}
		if turns = NewSemaphore(0); !turns.Take(one, 0, nil) {
			t.Error("there is a bound without a number")
		}
		turns.Leave(one)
	})
}

// Nobody is turned away while the line moves, however long it is.
func TestSemaphoreWhileTheLineMoves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		addr, turns := netip.MustParseAddr("192.0.2.1"), NewSemaphore(2)
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				if !turns.Take(addr, 10*time.Second, nil) {
					t.Error("no turn")
					return
				}
				<-time.After(3 * time.Second)
				turns.Leave(addr)
			})
		}
		all.Wait()
	})
}

// A wait that outlasts the timeout keeps its place, so later callers cannot prolong it.
func TestSemaphoreKeepTheirOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		addr, turns, began := netip.MustParseAddr("192.0.2.1"), NewSemaphore(2), time.Now()
		var all sync.WaitGroup
		for i := range time.Duration(50) {
			all.Go(func() {
				if !turns.Take(addr, 10*time.Second, nil) {
					t.Error("no turn")
					return
				}
				if got := time.Since(began); got != i*3*time.Second {
					t.Errorf("caller %d is served after %v", i, got)
				}
				<-time.After(3 * time.Second)
				turns.Leave(addr)
			})
			<-time.After(700 * time.Millisecond)
		}
		all.Wait()
	})
}
