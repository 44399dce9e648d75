package asyncsync

import (
	"errors"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// Data does the equivalent of fdatasync(2) on a kernel thread. It reports false if it
// cannot (for this file, in this process, or right now); the caller must then sync the
// file itself.
func Data(fd uintptr) (done bool, err error) {
	if !syncer.busy.TryLock() {
		return false, nil
	}
	defer syncer.busy.Unlock()
	if syncer.event == nil && !syncer.failed {
		syncer.failed = syncer.open() != nil
	}
	if syncer.failed {
		return false, nil
	}
	return syncer.sync(fd)
}

// syncer syncs one file at a time.
var syncer queue

// queue is a kernel asynchronous I/O context, in which at most one request is in flight.
// An eventfd notifies Go's poller when it completes.
type queue struct {
	busy     sync.Mutex
	failed   bool // it cannot be used any more
	context  uintptr
	fd       int32
	event    *os.File // nil until the first use
	raw      syscall.RawConn
	pollFunc func(fd uintptr) bool

	request request
	result  result
	err     error
}

// request is struct iocb.
type request struct {
	_          uint64
	_, _       uint32
	operation  uint16
	_          int16
	fd         uint32
	_, _, _, _ uint64
	flags      uint32
	eventFD    int32
}

// result is struct io_event.
type result struct {
	_, _ uint64
	code int64
	_    int64
}

const (
	opDataSync   = 3 // IOCB_CMD_FDSYNC, since Linux 4.18
	flagResultFD = 1 // IOCB_FLAG_RESFD
)

func (q *queue) open() error {
	if _, _, errno := syscall.Syscall(syscall.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&q.context)), 0); errno != 0 { //nolint:gosec // the kernel uses it during the call only
		return os.NewSyscallError("io_setup", errno)
	}
	fd, _, errno := syscall.Syscall(syscall.SYS_EVENTFD2, 0, syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if errno != 0 {
		return os.NewSyscallError("eventfd", errno)
	}
	event := os.NewFile(fd, "syncs")
	raw, err := event.SyscallConn()
	if err = errors.Join(err, event.SetReadDeadline(time.Time{})); err != nil { // Go's poller cannot wait on it
		return errors.Join(err, event.Close())
	}
	q.fd, q.event, q.raw, q.pollFunc = int32(fd), event, raw, q.poll
	return nil
}

func (q *queue) sync(fd uintptr) (done bool, err error) {
	q.request = request{operation: opDataSync, fd: uint32(fd), flags: flagResultFD, eventFD: q.fd}
	list := &q.request
	if _, _, errno := syscall.RawSyscall(syscall.SYS_IO_SUBMIT, q.context, 1, uintptr(unsafe.Pointer(&list))); errno != 0 { //nolint:gosec // the same
		return false, nil
	}
	q.err = nil
	if err := errors.Join(q.raw.Read(q.pollFunc), q.err); err != nil {
		q.failed = true // unknown what is still in flight
		return false, nil
	}
	if q.result.code < 0 {
		return true, os.NewSyscallError("fdatasync", syscall.Errno(-q.result.code))
	}
	return true, nil
}

// poll checks whether the request has completed. It is called right after submission, and whenever the
// eventfd is readable.
func (q *queue) poll(uintptr) bool {
	var now syscall.Timespec
	n, _, errno := syscall.RawSyscall6(syscall.SYS_IO_GETEVENTS, q.context, 0, 1,
		uintptr(unsafe.Pointer(&q.result)), uintptr(unsafe.Pointer(&now)), 0) //nolint:gosec // the same
	if errno != 0 && errno != syscall.EINTR {
		q.err = os.NewSyscallError("io_getevents", errno)
		return true
	}
	return errno == 0 && n == 1
}
