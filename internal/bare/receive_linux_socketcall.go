//go:build linux && (386 || s390x)

package bare

import "syscall"

// Receive and Send work as elsewhere, but go through Go's scheduler: here all
// socket calls share one system call.

// Receive does one non-blocking read from a socket into b, which must not be empty. more reports whether
// there may be more to read, including EOF. If it is false, Go's poller signals the next event, except for a
// reset that arrived before the read, which the next read detects.
func Receive(fd int, b []byte) (n int, more bool, err error) {
	var cmsg [inqSize]byte
	n, size, _, _, err := syscall.Recvmsg(fd, b, cmsg[:], syscall.MSG_DONTWAIT)
	if err != nil {
		return 0, false, err
	}
	return n, bytesLeft(cmsg[:size]) != 0, nil
}

// Send does one non-blocking write to a socket. b must not be empty.
func Send(fd int, b []byte) (n int, err error) {
	return syscall.SendmsgN(fd, b, nil, nil, syscall.MSG_DONTWAIT)
}

// SendParts is like Send for several slices, but on these architectures it writes only the first. No part may
// be empty.
func SendParts(fd int, parts [][]byte) (n int, err error) { return Send(fd, parts[0]) }
