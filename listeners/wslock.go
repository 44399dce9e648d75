package listeners

import (
	"sync"
	"time"
)

// wsLock is held while a frame is written, also while the socket blocks. It can be tried, or
// waited for with a timeout. A channel would do, but most connections never have to wait,
// and so need none. The zero value is unlocked.
type wsLock struct {
	mu      sync.Mutex
	held    bool
	waiting int32         // waiters that have not been granted the lock yet
	passed  chan struct{} // capacity 1; passes the lock to a waiter; nil until the first wait
}

func (l *wsLock) lock() {
	if passed := l.takeOrQueue(); passed != nil {
		<-passed
	}
}

// takeOrQueue acquires the lock and returns nil, or returns the channel on which the lock will be granted.
func (l *wsLock) takeOrQueue() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.held {
		l.held = true
		return nil
	}
	if l.passed == nil {
		l.passed = make(chan struct{}, 1)
	}
	l.waiting++
	return l.passed
}

func (l *wsLock) unlock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting == 0 {
		l.held = false
		return
	}
	l.waiting--
	l.passed <- struct{}{} // never blocks
}

func (l *wsLock) tryLock() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	was := l.held
	l.held = true
	return !was
}

// lockWithin waits for the lock no longer than d.
func (l *wsLock) lockWithin(d time.Duration) bool {
	passed := l.takeOrQueue()
	if passed == nil {
		return true
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-passed:
		return true
	case <-timer.C:
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-passed:
		return true
	default:
		l.waiting--
		return false
	}
}
