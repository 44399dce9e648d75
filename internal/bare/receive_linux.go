//go:build !386 && !s390x

package bare

import (
	"syscall"
	"unsafe"
)

// The calls here do not notify Go's scheduler that they may block, since they do not: that overhead matters
// when a call moves only a few bytes. Each call requests non-blocking mode itself, since a descriptor that
// someone has made blocking would stall the whole process.

// Receive does one non-blocking read from a socket into b, which must not be empty. more reports whether
// there may be more to read, including EOF. If it is false, Go's poller signals the next event, except for a
// reset that arrived before the read, which the next read detects. Connections from Listener avoid the final
// empty read.
func Receive(fd int, b []byte) (n int, more bool, err error) {
	var cmsg [inqSize]byte
	into := syscall.Iovec{Base: &b[0]}
	into.SetLen(len(b))
	msg := syscall.Msghdr{Iov: &into, Iovlen: 1, Control: &cmsg[0]}
	msg.SetControllen(len(cmsg))
	got, _, errno := syscall.RawSyscall(syscall.SYS_RECVMSG, uintptr(fd), uintptr(unsafe.Pointer(&msg)), syscall.MSG_DONTWAIT) //nolint:gosec // the kernel uses it during the call only
	if errno != 0 {
		return 0, false, errno
	}
	return int(got), bytesLeft(cmsg[:msg.Controllen]) != 0, nil
}

// Send does one non-blocking write to a socket. b must not be empty.
func Send(fd int, b []byte) (n int, err error) {
	sent, _, errno := syscall.RawSyscall6(syscall.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), syscall.MSG_DONTWAIT, 0, 0) //nolint:gosec // the kernel uses it during the call only
	if errno != 0 {
		return 0, errno
	}
	return int(sent), nil
}

// maxParts is the maximum number of parts that SendParts writes. It is enough for the large packets of one
// read, and the bytes between them.
const maxParts = 72

// SendParts is like Send for several slices, of which it may write only the first few.
// No part may be empty.
func SendParts(fd int, parts [][]byte) (n int, err error) {
	var from [maxParts]syscall.Iovec
	count := min(len(parts), maxParts)
	for i, part := range parts[:count] {
		from[i].Base = &part[0]
		from[i].SetLen(len(part))
	}
	msg := syscall.Msghdr{Iov: &from[0]}
	setCount(&msg.Iovlen, count)
	sent, _, errno := syscall.RawSyscall(syscall.SYS_SENDMSG, uintptr(fd), uintptr(unsafe.Pointer(&msg)), syscall.MSG_DONTWAIT) //nolint:gosec // the kernel uses it during the call only
	if errno != 0 {
		return 0, errno
	}
	return int(sent), nil
}

// setCount sets a number whose type depends on the architecture.
func setCount[T uint32 | uint64](to *T, n int) { *to = T(n) }
