package socket

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// Poller is an epoll instance for parked sockets. Bytes that arrived before a socket was armed are reported too.
// Go's own poller waits for the epoll descriptor like for any socket, so a parked connection wakes as quickly as one
// with a blocked reader.
type Poller struct {
	fd     int32 // valid until Close
	file   *os.File
	raw    syscall.RawConn
	closed atomic.Bool
}

// A socket is armed for one event, or for each arrival of input.
const (
	oneEvent  = syscall.EPOLLONESHOT
	eachEvent = 1 << 31 // EPOLLET
)

// NewPoller returns a poller with no sockets yet.
func NewPoller() (*Poller, error) { return newPoller(true) }

// newPoller returns a poller. Unless canWait is true, Go's poller does not watch it, so that its events wake no thread.
func newPoller(canWait bool) (*Poller, error) {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	err = os.NewSyscallError("fcntl", syscall.SetNonblock(fd, canWait)) // os.NewFile registers only non-blocking descriptors
	p := &Poller{fd: int32(fd), file: os.NewFile(uintptr(fd), "parked connections")}
	if err == nil {
		p.raw, err = p.file.SyscallConn()
	}
	if err == nil && canWait {
		err = p.file.SetReadDeadline(time.Time{}) // fails unless Go's poller has accepted it
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// arm registers a descriptor for oneEvent or eachEvent; again says whether it was armed before.
func (p *Poller) arm(fd int32, generation, trigger uint32, again bool) error {
	op := syscall.EPOLL_CTL_ADD
	if again {
		op = syscall.EPOLL_CTL_MOD
	}
	call, _ := armCalls.Get().(*armCall) // the pool holds nothing else
	defer armCalls.Put(call)
	call.op, call.event = op, syscall.EpollEvent{Events: syscall.EPOLLIN | syscall.EPOLLRDHUP | trigger, Fd: fd, Pad: int32(generation)}
	if err := p.raw.Control(call.onControl); err != nil {
		return err
	}
	return os.NewSyscallError("epoll_ctl", call.err)
}

// armCall is one call of arm with its prebound callback, so that a call allocates nothing.
type armCall struct {
	onControl func(epoll uintptr)

	op    int
	event syscall.EpollEvent
	err   error
}

var armCalls = sync.Pool{New: func() any {
	c := new(armCall)
	c.onControl = func(epoll uintptr) { c.err = syscall.EpollCtl(int(epoll), c.op, int(c.event.Fd), &c.event) }
	return c
}}

// remove undoes arm.
func (p *Poller) remove(fd int32) {
	_ = p.raw.Control(func(epoll uintptr) { // a closed poller has nothing to remove
		_ = syscall.EpollCtl(int(epoll), syscall.EPOLL_CTL_DEL, int(fd), nil)
	})
}

// Wait calls ready for each ready descriptor. It returns nil after Close, or an error if polling fails.
func (p *Poller) Wait(ready func(fd int32, generation uint32)) error {
	for b := new(eventBuffer); ; {
		events, more, err := p.poll(b, true)
		if !more {
			return err
		}
		for _, e := range events {
			ready(e.FD, e.Generation)
		}
	}
}

// eventBuffer holds the result of a poll, and its prebound callbacks.
type eventBuffer struct {
	onControl func(epoll uintptr)
	onReady   func(epoll uintptr) bool

	raw    [maxEvents]syscall.EpollEvent
	events [maxEvents]Event
	n      int
	err    error
}

func (b *eventBuffer) fill(epoll uintptr) {
	for b.err = syscall.EINTR; errors.Is(b.err, syscall.EINTR); {
		b.n, b.err = readyNow(epoll, b.raw[:])
	}
}

// poll returns the next events. more is false after Close or an error.
func (p *Poller) poll(b *eventBuffer, wait bool) (events []Event, more bool, err error) {
	if b.onControl == nil {
		b.onControl = b.fill
		b.onReady = func(epoll uintptr) bool { b.fill(epoll); return b.n > 0 || b.err != nil }
	}
	if wait {
		err = p.raw.Read(b.onReady)
	} else {
		err = p.raw.Control(b.onControl)
	}
	if p.closed.Load() {
		return nil, false, nil
	}
	if err != nil || b.err != nil {
		return nil, false, errors.Join(err, os.NewSyscallError("epoll_wait", b.err))
	}
	for i, e := range b.raw[:b.n] {
		b.events[i] = Event{FD: e.Fd, Generation: uint32(e.Pad), Hangup: e.Events != syscall.EPOLLIN}
	}
	return b.events[:b.n], true, nil
}

// readyNow calls epoll_wait with a zero timeout. It bypasses Go's scheduler, because in an idle program
// notifying the scheduler wakes the sysmon thread, which costs more than the call.
func readyNow(epoll uintptr, events []syscall.EpollEvent) (int, error) {
	n, _, errno := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, epoll, uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0) //nolint:gosec // the kernel uses it during the call only
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// Close closes the poller, which makes Wait return.
func (p *Poller) Close() {
	p.closed.Store(true)
	_ = p.file.Close() // the error cannot be handled
}
