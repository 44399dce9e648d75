package socket

import (
	"os"
	"syscall"
	"time"
	"unsafe"
)

// kernelTimer is a timerfd; see timerfd_create(2).
type kernelTimer struct {
	fd   uintptr
	file *os.File
}

// newKernelTimer returns nil if the process is out of descriptors.
func newKernelTimer(waiter Waiter) *kernelTimer {
	fd, err := createTimerfd(waiter)
	if err != nil {
		return nil
	}
	return &kernelTimer{fd: uintptr(fd), file: os.NewFile(uintptr(fd), "timer")}
}

// set starts the timer, or stops it if after is 0.
func (k *kernelTimer) set(after time.Duration) {
	_ = setTimerfd(k.fd, after) // it fails only for invalid arguments
}

// wait blocks until the timer expires. It returns false if it cannot.
func (k *kernelTimer) wait() bool {
	var expirations [8]byte
	_, err := k.file.Read(expirations[:])
	return err == nil
}

func (k *kernelTimer) close() { _ = k.file.Close() } // the error cannot be handled

func createTimerfd(waiter Waiter) (int, error) {
	const clockMonotonic = 1
	flags := uintptr(syscall.O_CLOEXEC)
	if waiter == GoPoller {
		flags |= syscall.O_NONBLOCK // os.NewFile registers only such descriptors
	}
	fd, _, errno := syscall.RawSyscall(syscall.SYS_TIMERFD_CREATE, clockMonotonic, flags, 0)
	if errno != 0 {
		return -1, os.NewSyscallError("timerfd_create", errno)
	}
	return int(fd), nil
}

// setTimerfd sets a timerfd, which also clears its last expiration.
func setTimerfd(fd uintptr, after time.Duration) (ok bool) {
	spec := struct{ interval, value syscall.Timespec }{value: syscall.NsecToTimespec(int64(after))}
	_, _, errno := syscall.RawSyscall6(syscall.SYS_TIMERFD_SETTIME, fd, 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0) //nolint:gosec // the kernel uses it during the call only
	return errno == 0
}
