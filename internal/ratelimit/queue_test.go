package ratelimit

import (
	"net/netip"
	"testing"
	"testing/synctest"
)

func TestQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue(2)
		if !q.TryTake() || !q.Take(netip.Prefix{}, nil) || q.TryTake() {
			t.Fatal("there are not two turns")
		}
		served, gone := make(chan string, 10), make(chan struct{})
		for _, name := range []string{"a1", "a2", "ax", "a3", "cx", "b1", "d1", "b2"} {
			var done chan struct{}
			if name[1] == 'x' {
				done = gone
			}
			go func() {
				if q.Take(SourcePrefix(netip.AddrFrom4([4]byte{192, 0, 2, name[0]})), done) {
					served <- name
				}
			}()
			synctest.Wait()
		}
		close(gone)
		synctest.Wait()
		if n := q.Waiting(); n != 6 || len(served) > 0 {
			t.Fatalf("%d wait, %d are served", n, len(served))
		}
		for _, want := range []string{"a1", "b1", "d1", "a2", "b2", "a3"} {
			q.Leave()
			if got := <-served; got != want {
				t.Errorf("%s is served, want %s", got, want)
			}
		}
		q.Leave()
		q.Leave()
		if q.free != 2 || len(q.groups.children) > 0 || q.groups.round.Len() > 0 {
			t.Errorf("%d turns are free, %d visitors remembered", q.free, len(q.groups.children))
		}
	})
}

// A turn that comes while its caller gives up is not lost.
func TestQueueLosesNoSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue(1)
		for range 200 {
			if !q.TryTake() {
				t.Fatal("the turn is lost")
			}
			done := make(chan struct{})
			go func() {
				if q.Take(netip.Prefix{}, done) {
					q.Leave()
				}
			}()
			synctest.Wait()
			close(done)
			q.Leave()
			synctest.Wait()
		}
	})
}
