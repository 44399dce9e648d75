package socket

import (
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"unsafe"
)

// Poller is an epoll instance for parked sockets. It is level-triggered, so that bytes that arrived before a
// socket was armed are reported, and one-shot. Go's own poller waits for the epoll descriptor like for any
// socket, so a parked connection wakes as quickly as one with a blocked reader.
type Poller struct {
	file   *os.File
	raw    syscall.RawConn
	closed atomic.Bool
}

const parkEvents = syscall.EPOLLIN | syscall.EPOLLRDHUP | syscall.EPOLLONESHOT

// NewPoller returns a poller with no sockets yet.
func NewPoller() (*Poller, error) {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	if err := syscall.SetNonblock(fd, true); err != nil { // os.NewFile registers only non-blocking descriptors with Go's poller
		_ = syscall.Close(fd) // the earlier error is the one that matters
		return nil, os.NewSyscallError("fcntl", err)
	}
	file := os.NewFile(uintptr(fd), "parked connections")
	raw, err := file.SyscallConn()
	if err != nil {
		_ = file.Close() // the earlier error is the one that matters
		return nil, err
	}
	return &Poller{file: file, raw: raw}, nil
}

// arm makes Wait report the descriptor once; again says whether it was armed before.
func (p *Poller) arm(fd int32, generation uint32, again bool) error {
	op := syscall.EPOLL_CTL_ADD
	if again {
		op = syscall.EPOLL_CTL_MOD
	}
	event := syscall.EpollEvent{Events: parkEvents, Fd: fd, Pad: int32(generation)}
	var err error
	closed := p.raw.Control(func(epoll uintptr) {
		err = os.NewSyscallError("epoll_ctl", syscall.EpollCtl(int(epoll), op, int(fd), &event))
	})
	return errors.Join(closed, err)
}

// remove undoes arm, for a descriptor that is closed while its socket stays open under another descriptor.
func (p *Poller) remove(fd int32) {
	_ = p.raw.Control(func(epoll uintptr) { // a closed poller has nothing to remove
		_ = syscall.EpollCtl(int(epoll), syscall.EPOLL_CTL_DEL, int(fd), nil)
	})
}

// Wait calls ready for each ready descriptor. It returns nil after Close, or an error if polling fails.
func (p *Poller) Wait(ready func(fd int32, generation uint32)) error {
	events := make([]syscall.EpollEvent, 128)
	n, err := 0, error(nil)
	poll := func(epoll uintptr) bool {
		for n, err = 0, syscall.EINTR; errors.Is(err, syscall.EINTR); {
			n, err = readyNow(epoll, events)
		}
		return n > 0 || err != nil
	}
	for {
		if readErr := p.raw.Read(poll); p.closed.Load() {
			return nil
		} else if err = errors.Join(readErr, os.NewSyscallError("epoll_wait", err)); err != nil {
			return err
		}
		for _, e := range events[:n] {
			ready(e.Fd, uint32(e.Pad))
		}
	}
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
