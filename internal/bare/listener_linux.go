package bare

import (
	"errors"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/linnetmq/linnet/internal/conninfo"
)

// listener accepts bare connections. A net.TCPListener would register each one with Go's poller, which takes
// longer than the accept itself.
type listener struct {
	file *os.File // package net's listener cannot be waited on
	raw  syscall.RawConn
	addr net.Addr
}

// Listener returns a listener that takes over l and accepts bare Conns, or l itself if it
// neither is nor wraps a *net.TCPListener. The connections inherit the options of the listening
// socket, including TCP_NODELAY and keep-alive, unless it uses Multipath TCP. After an error l
// is closed.
func Listener(l net.Listener) (net.Listener, error) {
	tcp, ok := l.(conninfo.FileListener)
	if !ok || l.Addr().Network() != "tcp" {
		return l, nil
	}
	file, err := tcp.File()
	_ = l.Close() // file has a descriptor of its own
	if err != nil {
		return nil, err
	}
	raw, err := file.SyscallConn()
	if err != nil {
		_ = file.Close() // the earlier error is the one that matters
		return nil, err
	}
	_ = raw.Control(func(fd uintptr) { // accepted connections inherit it; without it, Receive always reports more data
		EnableInq(int(fd))
	})
	return &listener{file, raw, l.Addr()}, nil
}

// Accept waits for the next connection, a *Conn.
func (l *listener) Accept() (net.Conn, error) {
	call, _ := acceptCalls.Get().(*acceptCall) // the pool holds nothing else
	defer acceptCalls.Put(call)
	closed := l.raw.Read(call.onReady)
	switch {
	case closed != nil: // a file reports this with a different error
		return nil, net.ErrClosed
	case call.err != nil:
		return nil, os.NewSyscallError("accept4", call.err)
	}
	return &Conn{fd: int32(call.fd), remote: addrPort(call.from)}, nil
}

// acceptCall is one call of Accept with its prebound callback.
type acceptCall struct {
	onReady func(listening uintptr) bool

	fd   int
	from syscall.Sockaddr
	err  error
}

var acceptCalls = sync.Pool{New: func() any {
	c := new(acceptCall)
	c.onReady = func(listening uintptr) bool {
		c.fd, c.from, c.err = accept(int(listening))
		return !errors.Is(c.err, syscall.EAGAIN)
	}
	return c
}}

// accept accepts one connection, skipping any that were aborted while in the backlog.
func accept(listening int) (fd int, from syscall.Sockaddr, err error) {
	for {
		fd, from, err = syscall.Accept4(listening, syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC)
		if !errors.Is(err, syscall.EINTR) && !errors.Is(err, syscall.ECONNABORTED) {
			return fd, from, err
		}
	}
}

// Close closes the listener. A blocked Accept returns net.ErrClosed.
func (l *listener) Close() error {
	err := l.file.Close()
	if errors.Is(err, os.ErrClosed) {
		return net.ErrClosed
	}
	return err
}

// Addr returns the bound address.
func (l *listener) Addr() net.Addr { return l.addr }
