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

	mu       sync.Mutex
	bySource map[netip.Prefix]*sourceSlots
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
	return &Semaphore{all: make(chan struct{}, n), bySource: make(map[netip.Prefix]*sourceSlots)}
}

// Take waits for a slot, which Leave releases. It returns false if done is closed first, or if no slot has
// been released for as long as the timeout. Callers without an address do not wait.
func (s *Semaphore) Take(addr netip.Addr, timeout time.Duration, done <-chan struct{}) bool {
	if s == nil || !addr.IsValid() {
		return true
	}
	own := s.addCaller(addr)
	for _, slots := range []chan struct{}{own.taken, s.all} {
		if s.await(slots, timeout, done) {
			continue
		}
		if slots == s.all {
			<-own.taken
		}
		s.removeCaller(addr)
		return false
	}
	return true
}

// await puts a token into slots, and waits as long as the queue advances. It uses a single select, because a
// second one would start at the end of the queue.
func (s *Semaphore) await(slots chan<- struct{}, timeout time.Duration, done <-chan struct{}) bool {
	select {
	case slots <- struct{}{}:
		return true
	default:
	}
	stalled, stop := s.watch(timeout)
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
func (s *Semaphore) watch(timeout time.Duration) (stalled <-chan struct{}, stop func()) {
	c, lastReleased := make(chan struct{}), s.released.Load()
	var timer *time.Timer // guarded by s.mu; nil after stop
	s.mu.Lock()
	defer s.mu.Unlock()
	timer = time.AfterFunc(timeout, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if now := s.released.Load(); now != lastReleased && timer != nil {
			lastReleased = now
			timer.Reset(timeout)
			return
		}
		close(c)
	})
	return c, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		timer.Stop()
		timer = nil
	}
}

// Leave releases the slot that Take acquired for the address.
func (s *Semaphore) Leave(addr netip.Addr) {
	if s == nil || !addr.IsValid() {
		return
	}
	s.released.Add(1)
	<-s.all
	<-s.removeCaller(addr).taken
}

func (s *Semaphore) addCaller(addr netip.Addr) *sourceSlots {
	source := SourcePrefix(addr)
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.bySource[source]
	if own == nil {
		own = &sourceSlots{taken: make(chan struct{}, (cap(s.all)+1)/2)}
		s.bySource[source] = own
	}
	own.callers++
	return own
}

func (s *Semaphore) removeCaller(addr netip.Addr) *sourceSlots {
	source := SourcePrefix(addr)
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.bySource[source]
	if own.callers--; own.callers == 0 {
		delete(s.bySource, source)
	}
	return own
}
