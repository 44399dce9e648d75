package edge

import (
	"net"
	"syscall"
)

// LimitUnsent keeps the kernel from queuing megabytes of a link's bulk data ahead of its small frames. The limit does
// not apply to bytes in flight; see tcp_notsent_lowat in the kernel's ip-sysctl documentation.
func LimitUnsent(socket net.Conn) {
	const tcpNotsentLowat = 25
	if tcp, ok := socket.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { // the first write reports a closed socket
				_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotsentLowat, maxReady) // a sandbox may not have it
			})
		}
	}
}
