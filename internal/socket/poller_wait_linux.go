package socket

import (
	"errors"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/internal/bare"
)

// waiter is the descriptor on which a Poller blocks in Go's poller: either a duplicate of the epoll descriptor or a
// timer. The duplicate is closed during rounds, because every packet would otherwise still wake a thread.
type waiter struct {
	mu   sync.Mutex
	file *os.File
	raw  syscall.RawConn
	kind waitKind

	// Owned by the goroutine that waits.
	delay   time.Duration // 0 once the timer is set
	onTimer func(fd uintptr) bool
}

type waitKind byte

const (
	forEvents waitKind = iota + 1
	forTimer
)

// waitOn returns the descriptor to block on. It fails if the poller is closed, or the process is out of descriptors.
func (p *Poller) waitOn(kind waitKind) (syscall.RawConn, error) {
	w := &p.waiter
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.closed.Load() {
		return nil, os.ErrClosed
	}
	if w.kind == kind {
		return w.raw, nil
	}
	fd, err := p.openWaiter(kind)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "event loop")
	raw, err := file.SyscallConn()
	if err = errors.Join(err, file.SetReadDeadline(time.Time{})); err != nil { // fails unless Go's poller has accepted it
		return nil, errors.Join(err, file.Close())
	}
	_ = w.file.Close() // it is nil at first
	w.file, w.raw, w.kind, w.onTimer = file, raw, kind, w.setTimer
	return raw, nil
}

func (p *Poller) openWaiter(kind waitKind) (fd int, err error) {
	if kind == forEvents {
		closed := p.raw.Control(func(epoll uintptr) { fd, err = bare.Duplicate(int(epoll)) })
		return fd, errors.Join(closed, err)
	}
	return createTimerfd(GoPoller)
}

// awaitEvents fills b when there are events. Without a free descriptor, it polls once after the time of a round.
func (p *Poller) awaitEvents(b *eventBuffer) error {
	if raw, err := p.waitOn(forEvents); err == nil {
		return raw.Read(b.onReady)
	}
	p.sleep(roundTime)
	return p.raw.Control(b.onControl)
}

// sleep waits on a timerfd if it can. A Go timer would be rounded up to a millisecond, and wake a second thread.
func (p *Poller) sleep(d time.Duration) {
	w := &p.waiter
	w.delay = d
	if raw, err := p.waitOn(forTimer); err == nil {
		_ = raw.Read(w.onTimer) // the next poll reports a closed poller
	}
	time.Sleep(w.delay) //nolint:forbidigo // 0, unless the timerfd has failed
}

// setTimer is called before the wait, and again after it.
func (w *waiter) setTimer(fd uintptr) (done bool) {
	if w.delay == 0 || !setTimerfd(fd, w.delay) {
		return true
	}
	w.delay = 0
	return false
}

func (w *waiter) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = w.file.Close() // the error cannot be handled
}
