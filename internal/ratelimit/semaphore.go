package ratelimit

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// Semaphore limits how many callers do memory-intensive work at a time, and makes the others wait. One address
// gets at most half the slots, to leave some for others. It has no entry for a source that neither holds nor
// awaits a slot.
type Semaphore struct {
	all      chan struct{} // one token per slot in use
	released atomic.Uint64 // slots released so far

	mu sync.Mutex
	of map[netip.Prefix]*sourceSlots
}

// sourceSlots are the slots of one address.
type sourceSlots struct {
	taken   chan struct{}
	callers int // holding or awaiting a slot
}

// NewSemaphore returns a limiter with n slots. With none, as with a nil receiver, callers never wait.
func NewSemaphore(n int) *Semaphore {
	if n == 0 {
		return nil
	}
	return &Semaphore{all: make(chan struct{}, n), of: make(map[netip.Prefix]*sourceSlots)}
}

// Take waits for a slot, which Leave releases. It returns false if done is closed first, or if no slot has
// been released for as long as the timeout. Callers without an address do not wait.
func (t *Semaphore) Take(addr netip.Addr, timeout time.Duration, done <-chan struct{}) bool {
	if t == nil || !addr.IsValid() {
		return true
	}
	own := t.addCaller(addr)
	for _, slots := range []chan struct{}{own.taken, t.all} {
		if t.await(slots, timeout, done) {
			continue
		}
		if slots == t.all {
			<-own.taken
		}
		t.removeCaller(addr)
		return false
	}
	return true
}

// await puts a token into slots, and waits as long as the queue advances. It uses a single select, because a
// second one would start at the end of the queue.
func (t *Semaphore) await(slots chan<- struct{}, timeout time.Duration, done <-chan struct{}) bool {
	select {
	case slots <- struct{}{}:
		return true
	default:
	}
	stalled, stop := t.watch(timeout)
	defer stop()
	select {
	case slots <- struct{}{}:
		return true
	case <-done:
	case <-stalled:
	}
	return false
}

// watch returns a channel that is closed when no slot was released for a whole timeout.
func (t *Semaphore) watch(timeout time.Duration) (stalled <-chan struct{}, stop func()) {
	c, left := make(chan struct{}), t.released.Load()
	var timer *time.Timer // under t.mu; nil after stop
	t.mu.Lock()
	defer t.mu.Unlock()
	timer = time.AfterFunc(timeout, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if now := t.released.Load(); now != left && timer != nil {
			left = now
			timer.Reset(timeout)
			return
		}
		close(c)
	})
	return c, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		timer.Stop()
		timer = nil
	}
}

// Leave releases the slot that Take acquired for the address.
func (t *Semaphore) Leave(addr netip.Addr) {
	if t == nil || !addr.IsValid() {
		return
	}
	t.released.Add(1)
	<-t.all
	<-t.removeCaller(addr).taken
}

func (t *Semaphore) addCaller(addr netip.Addr) *sourceSlots {
	v := SourcePrefix(addr)
	t.mu.Lock()
	defer t.mu.Unlock()
	own := t.of[v]
	if own == nil {
		own = &sourceSlots{taken: make(chan struct{}, (cap(t.all)+1)/2)}
		t.of[v] = own
	}
	own.callers++
	return own
}

func (t *Semaphore) removeCaller(addr netip.Addr) *sourceSlots {
	v := SourcePrefix(addr)
	t.mu.Lock()
	defer t.mu.Unlock()
	own := t.of[v]
	if own.callers--; own.callers == 0 {
		delete(t.of, v)
	}
	return own
}
