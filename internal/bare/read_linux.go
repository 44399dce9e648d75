package bare

import (
	"syscall"
	"unsafe"
)

// Read reads once from a non-blocking socket, without notifying Go's scheduler. Unlike Receive, it does not
// accept control messages: on a Unix socket they can carry file descriptors, which would leak. See unix(7).
func Read(fd int, b []byte) (n int, err error) {
	got, _, errno := syscall.RawSyscall(syscall.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b))) //nolint:gosec // the kernel uses it during the call only
	if errno != 0 {
		return 0, errno
	}
	return int(got), nil
}
