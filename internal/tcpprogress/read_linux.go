//go:build linux && !386

package tcpprogress

import (
	"net"
	"syscall"
	"time"
	"unsafe"

	"github.com/linnetmq/linnet/internal/conninfo"
)

// tcpInfo is the beginning of the kernel's struct tcp_info, as of Linux 4.6. Older kernels leave the last fields zero.
type tcpInfo struct {
	syscall.TCPInfo
	_                         [2]uint64 // pacing rates
	bytesAcked, bytesReceived uint64
	_                         [2]uint32 // segment counts
	notSentBytes              uint32
}

func read(conn net.Conn) (s sample) {
	conninfo.Control(conn, func(fd int) {
		var info tcpInfo
		size := uint32(unsafe.Sizeof(info))
		_, _, errno := syscall.Syscall6(syscall.SYS_GETSOCKOPT, uintptr(fd), syscall.IPPROTO_TCP, syscall.TCP_INFO,
			uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0) //nolint:gosec // the kernel uses them during the call only
		var backlog int32
		_, _, queueErrno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), syscall.TIOCOUTQ, uintptr(unsafe.Pointer(&backlog))) //nolint:gosec // the same
		if errno != 0 || queueErrno != 0 {
			return
		}
		idle := info.Last_ack_recv
		if info.Unacked == 0 && info.notSentBytes > 0 { // the peer's window is closed, and it acknowledges only probes
			idle = info.Last_data_sent
		}
		s = sample{backlog: int(backlog), acked: info.bytesAcked, received: info.bytesReceived, idle: time.Duration(idle) * time.Millisecond}
	})
	return s
}
