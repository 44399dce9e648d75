package bare

import (
	"encoding/binary"
	"syscall"
)

// tcpInq is TCP_INQ, which makes the kernel report with each read how much is left.
const tcpInq = 36

// EnableInq makes Receive report whether there is more to read on a connection that
// did not come from Listener, if the kernel supports that.
func EnableInq(fd int) { _ = syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, tcpInq, 1) }

// inqSize is the size of a TCP_INQ control message: a header and a padded integer.
const inqSize = syscall.SizeofCmsghdr + 8

// bytesLeft returns the number of unread bytes in a TCP_INQ control message, or -1 if there is none. The
// kernel counts the end of the stream as one byte.
func bytesLeft(cmsg []byte) int32 {
	if len(cmsg) < syscall.SizeofCmsghdr+4 ||
		binary.NativeEndian.Uint32(cmsg[syscall.SizeofCmsghdr-8:]) != syscall.IPPROTO_TCP ||
		binary.NativeEndian.Uint32(cmsg[syscall.SizeofCmsghdr-4:]) != tcpInq {
		return -1
	}
	return int32(binary.NativeEndian.Uint32(cmsg[syscall.SizeofCmsghdr:]))
}
