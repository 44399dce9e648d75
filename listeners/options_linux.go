package listeners

import (
	"errors"
	"net"
	"os"
	"syscall"
	"time"
)

// configure makes accepted connections send without delay, and send keep-alive
// probes if idle is positive. They inherit the options from the listening socket,
// which saves five system calls for each.
func configure(lc *net.ListenConfig, idle time.Duration) {
	lc.KeepAlive = -1 // Go leaves the options alone
	lc.Control = func(_, _ string, raw syscall.RawConn) error { return control(raw, idle) }
}

// adjust does the same to a socket that another server or program has opened.
func adjust(ln *net.TCPListener, idle time.Duration) error {
	raw, err := ln.SyscallConn()
	if err != nil {
		return err
	}
	return control(raw, idle)
}

func control(raw syscall.RawConn, idle time.Duration) error {
	var err error
	closed := raw.Control(func(fd uintptr) { err = setOptions(int(fd), idle) })
	return errors.Join(closed, err)
}

type option struct{ level, name, value int }

// The kernel would accept megabytes for a slow link, and a PINGRESP would wait behind them. TCP_NOTSENT_LOWAT limits the
// bytes that are not sent yet, but not those in flight, so it does not slow down a link with a high latency.
const (
	tcpNotsentLowat = 25
	maxUnsentBytes  = 64 << 10
)

func setOptions(fd int, idle time.Duration) error {
	_ = syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, tcpNotsentLowat, maxUnsentBytes) // a sandbox may not have it
	options := []option{{syscall.IPPROTO_TCP, syscall.TCP_NODELAY, 1}}
	if seconds := int((idle + time.Second - 1) / time.Second); seconds > 0 {
		options = append(options,
			option{syscall.SOL_SOCKET, syscall.SO_KEEPALIVE, 1},
			option{syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE, seconds},
			option{syscall.IPPROTO_TCP, syscall.TCP_KEEPINTVL, seconds},
			option{syscall.IPPROTO_TCP, syscall.TCP_KEEPCNT, keepAliveProbes})
	} else {
		options = append(options, option{syscall.SOL_SOCKET, syscall.SO_KEEPALIVE, 0})
	}
	for _, option := range options {
		if err := syscall.SetsockoptInt(fd, option.level, option.name, option.value); err != nil {
			return os.NewSyscallError("setsockopt", err)
		}
	}
	return nil
}
