package socket

import (
	"math"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"time"
)

// eventChannel is a Handler that passes the events on.
type eventChannel chan Event

func (c eventChannel) Ready(_ *Turn, e Event) { c <- e }
func (eventChannel) Flush()                   {}

// Deferred input is reported whether or not anything else wakes the loop, and an idle loop stops polling for it.
func TestDeferredInputIsAlwaysReported(t *testing.T) {
	t.Parallel()
	poller, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	const sockets = 2*maxEvents + 10
	var wg sync.WaitGroup
	events := make(eventChannel, sockets)
	l := &Loop{Poller: poller, Defers: true, NewHandler: func() Handler { return events }, Stopped: func(error) {}}
	l.Go = func(f func()) bool { wg.Go(f); return true }
	l.SetBusy(math.MaxInt64) // more workers may start
	l.Start()
	defer wg.Wait()
	defer poller.Close()
	peers, isDeferred := make([]int, sockets), func(i uint32) bool { return i%8 != 0 }
	for i := range uint32(sockets) {
		pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = syscall.Close(pair[0]), syscall.Close(pair[1]) }) // they have served
		to := poller
		if peers[i] = pair[1]; isDeferred(i) {
			to = l.Deferred()
		}
		if err := to.arm(int32(pair[0]), i, eachEvent, false); err != nil {
			t.Fatal(err)
		}
	}
	random, timeout := rand.New(rand.NewPCG(1, 0)), time.After(time.Minute)
	for round := range 100 {
		pending := map[uint32]bool{}
		for _, i := range random.Perm(sockets)[:[]int{1, 1, 2, 20, sockets}[random.IntN(5)]] {
			pending[uint32(i)] = true
			if _, err := syscall.Write(peers[i], []byte{0}); err != nil {
				t.Fatal(err)
			}
		}
		for len(pending) > 0 {
			select {
			case e := <-events:
				if _, err := syscall.Read(int(e.FD), make([]byte, 1)); err != nil || !pending[e.Generation] || e.Deferred != isDeferred(e.Generation) {
					t.Fatalf("round %d: unexpected event %+v: %v", round, e, err)
				}
				delete(pending, e.Generation)
			case <-timeout:
				t.Fatalf("round %d: no events for %v", round, pending)
			}
		}
	}
	for l.deferred.dueAt.Load() != math.MaxInt64 {
		select {
		case <-time.After(maxDeferral):
		case <-timeout:
			t.Fatal("the idle loop keeps polling")
		}
	}
}
