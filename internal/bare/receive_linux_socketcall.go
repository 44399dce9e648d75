//go:build linux && (386 || s390x)

package bare

import "syscall"

// Receive and Send work as elsewhere, but go through Go's scheduler: here all
// socket calls share one system call.

// Receive reads once from a socket without waiting, into a buffer of at least one byte.
// more reports whether there may be more to read, the end of the connection included; if
// it is false, Go's poller announces what comes next, except for a reset that arrived
// before the read, which the next read finds.
func Receive(fd int, b []byte) (n int, more bool, err error) {
	var said [inqSize]byte
	n, size, _, _, err := syscall.Recvmsg(fd, b, said[:], syscall.MSG_DONTWAIT)
	if err != nil {
		return 0, false, err
	}
	return n, bytesLeft(said[:size]) != 0, nil
}

// Send writes once to a socket without waiting, at least one byte.
func Send(fd int, b []byte) (n int, err error) {
	return syscall.SendmsgN(fd, b, nil, nil, syscall.MSG_DONTWAIT)
}

// SendParts is like Send for several slices, of which it writes only the first ones. No
// part may be empty.
func SendParts(fd int, parts [][]byte) (n int, err error) { return Send(fd, parts[0]) }
