package socket

import (
	"sync"
	"sync/atomic"
	"time"
)

// Timer is for a deadline that is set for every message, and rarely reached. Setting a Go timer wakes a second thread,
// which costs more than the message. So a Timer is set only if it would not expire within the given range anyway, and it
// can use a timer of the kernel. All times must come from one monotonic clock.
type Timer struct {
	// Expired is called on another goroutine. It must tolerate a call that comes too early, or after Stop.
	Expired func()

	at atomic.Int64 // when it expires; 0 if it is stopped

	mu     sync.Mutex
	kernel *kernelTimer // replaces timer, if not nil
	timer  *time.Timer
	closed bool
}

// Set makes the timer expire between earliest and latest.
func (t *Timer) Set(now, earliest, latest time.Duration) {
	if at := time.Duration(t.at.Load()); at != 0 && earliest <= at && at <= latest {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.at.Store(int64(latest))
	switch after := max(latest-now, 1); {
	case t.closed:
	case t.kernel != nil:
		t.kernel.set(after)
	case t.timer == nil:
		t.timer = time.AfterFunc(after, t.expire)
	default:
		t.timer.Reset(after)
	}
}

// Stop cancels the last Set.
func (t *Timer) Stop() {
	if t.at.Load() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopLocked()
}

func (t *Timer) stopLocked() {
	t.at.Store(0)
	if t.kernel != nil {
		t.kernel.set(0)
	}
	if t.timer != nil {
		t.timer.Stop()
	}
}

// Close stops the timer permanently.
func (t *Timer) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	t.stopLocked()
}

func (t *Timer) expire() {
	t.at.Store(0)
	t.Expired()
}

// Waiter says what waits for a timer of the kernel.
type Waiter bool

const (
	// GoPoller waits at no cost, but may notice the expiration late while a goroutine computes.
	GoPoller Waiter = false
	// OwnThread notices it whatever the other threads do.
	OwnThread Waiter = true
)

// UseKernel switches to a timer of the kernel, if the system has one, until the result is called. start starts the
// goroutine that waits for it. The fake clock of package synctest stands still meanwhile.
func (t *Timer) UseKernel(waiter Waiter, start func(func()) bool) (release func()) {
	k := newKernelTimer(waiter)
	if k == nil {
		return func() {}
	}
	t.setKernel(k)
	watch := func() {
		defer k.close()
		for more := true; more; t.expire() { // the last call sets the Go timer, if necessary
			more = k.wait() && t.usesKernel()
			if !more {
				t.setKernel(nil)
			}
		}
	}
	if !start(watch) {
		t.setKernel(nil)
		k.close()
	}
	return func() { t.setKernel(nil) }
}

// setKernel replaces the kernel's timer. It makes the previous one expire, so that its goroutine ends.
func (t *Timer) setKernel(k *kernelTimer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.kernel != nil {
		t.kernel.set(1)
	}
	t.kernel = k
}

func (t *Timer) usesKernel() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.kernel != nil
}
