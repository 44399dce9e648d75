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
	waiting int32         // those to whom it has not been passed yet
	passed  chan struct{} // has room for the one lock; nil until somebody waits
}

func (l *wsLock) lock() {
	if passed := l.takeOrQueue(); passed != nil {
		<-passed
	}
}

// takeOrQueue takes the lock and returns nil, or else returns where it will be passed on.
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
