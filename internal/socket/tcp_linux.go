package socket

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/linnetmq/linnet/internal/bare"
	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/conninfo"
)

// socket is a TCP connection. It is bare while it is parked; then it is read and
// written without waiting, and opened for anything else.
type socket struct {
	*bare.Conn
	size   int32                  // maximum bytes per read
	poller atomic.Pointer[Poller] // where the descriptor is registered, or nil
}

// socketOf takes ownership of a TCP connection. It returns nil for any other connection.
func socketOf(conn net.Conn, size int) Transport {
	c := bare.Of(conn)
	if c == nil {
		return nil
	}
	return &socket{Conn: c, size: int32(size)}
}

// bareTransport returns the transport of a connection that can be bare, or nil for any other connection.
func bareTransport(conn net.Conn, size int) parkableTransport {
	if c, ok := conn.(*bare.Conn); ok {
		return &socket{Conn: c, size: int32(size)}
	}
	return nil
}

var (
	_ conninfo.RemoteIPer = (*socket)(nil)
	_ Parkable            = (*socket)(nil)
	_ bareReporter        = (*socket)(nil)
	_ PartsWriter         = (*socket)(nil)
)

// Park makes the socket bare and registers it with the poller, with the generation that register returns.
// again is true if a poller already has the descriptor. There must be no concurrent write.
func (s *socket) Park(poller *Poller, register func(fd int32, again bool) (generation uint32)) error {
	return s.Strip(s.unregister, func(fd int) error {
		previous := s.poller.Swap(poller)
		if previous != nil && previous != poller {
			previous.remove(int32(fd))
		}
		err := poller.arm(int32(fd), register(int32(fd), previous != nil), eachEvent, previous == poller)
		if err != nil {
			s.unregister(fd)
		}
		return err
	})
}

func (s *socket) unregister(fd int) {
	if poller := s.poller.Swap(nil); poller != nil {
		poller.remove(int32(fd))
	}
}

func (*socket) canBeBare() bool { return true }

// IsBare reports whether Serve returns ErrWouldBlock instead of waiting.
func (s *socket) IsBare() bool { return s.Opened() == nil }

// Unpark opens the socket, so that Go's poller waits for it.
func (s *socket) Unpark() error {
	_, err := s.Open()
	return err
}

// openTransport returns a rawTransport for the open socket.
func (s *socket) openTransport(open *bare.Open) rawTransport {
	return rawTransport{raw: open.Raw, maxSize: s.size}
}

// receive reads once.
func receive(fd int, b []byte) (int, error) { return bare.Read(fd, b) }

// send writes once.
func send(fd int, b []byte) (int, error) { return bare.Send(fd, b) }

// serveCall is one call of Serve with its prebound callback.
type serveCall struct {
	onReady func(fd uintptr) bool

	maxSize int // maximum bytes per read
	size    int // size of the next read
	buf     []byte
	feed    Feeder
	err     error
}

var serveCalls = sync.Pool{New: func() any {
	call := new(serveCall)
	call.onReady = call.ready
	return call
}}

// Serve avoids the final empty read when the kernel reports that nothing is left.
func (s *socket) Serve(buf []byte, feed Feeder) ([]byte, error) {
	call, _ := serveCalls.Get().(*serveCall) // the pool holds nothing else
	call.maxSize, call.buf, call.feed = int(s.size), buf, feed
	call.size = nextReadSize(0, call.maxSize)
	open, err := s.Opened(), error(nil)
	if open == nil {
		open, err = s.serveBare(call)
	}
	if open != nil {
		if s.poller.Load() != nil { // it would report all further input
			_ = s.Control(func(fd int) error { s.unregister(fd); return nil }) // Serve reports a closed socket
		}
		err = s.Conn.Serve(open, call.onReady)
	}
	if call.err != nil {
		err = call.err
	} else if err != nil && s.IsClosed() {
		err = net.ErrClosed // a file reports this with a different error
	}
	buf = call.buf
	call.buf, call.feed, call.err = nil, nil, nil
	serveCalls.Put(call)
	return buf, err
}

// serveBare serves while the socket is bare, until there is nothing to read. It
// returns the open socket if it is no longer bare.
func (s *socket) serveBare(call *serveCall) (open *bare.Open, err error) {
	for {
		fresh, more := 0, false
		open, err = s.IfBare(func(fd int) error { fresh, more = call.receive(fd); return nil })
		switch {
		case open != nil || err != nil || call.err != nil:
			return open, err
		case fresh > 0:
			call.deliver(fresh)
		}
		if call.err != nil {
			return nil, nil
		}
		if !more {
			call.buf = buffer.Shrink(call.buf)
			return nil, ErrWouldBlock
		}
	}
}

// ready is called when the socket may be readable, and once before any waiting.
// Go's poller reports edges, so it reads until the kernel says that there is no
// more.
func (c *serveCall) ready(fd uintptr) bool {
	for more := true; more; {
		fresh := 0
		if fresh, more = c.receive(int(fd)); fresh > 0 {
			c.deliver(fresh)
		}
		if c.err != nil {
			return true
		}
	}
	c.buf = buffer.Shrink(c.buf)
	return false
}

// receive reads what is available, up to one buffer, and reports how many bytes there
// were and whether there may be more.
func (c *serveCall) receive(fd int) (fresh int, more bool) {
	fresh, more = c.receiveOnce(fd)
	if !more || len(c.buf) < cap(c.buf) || len(c.buf) >= c.maxSize {
		return fresh, more
	}
	c.buf = buffer.Grow(c.buf, c.maxSize-len(c.buf)) // more arrived than last time
	rest, more := c.receiveOnce(fd)
	if c.err != nil {
		c.err, more = nil, true // the error recurs once the earlier data is handled
	}
	return fresh + rest, more
}

func (c *serveCall) receiveOnce(fd int) (fresh int, more bool) {
	buf := growForRead(c.buf, c.size)
	held := len(buf)
	n, more, err := bare.Receive(fd, buf[held:cap(buf)])
	for errors.Is(err, syscall.EINTR) {
		n, more, err = bare.Receive(fd, buf[held:cap(buf)])
	}
	switch {
	case errors.Is(err, syscall.EAGAIN):
	case err != nil:
		c.err = err
	case n == 0:
		c.err = io.EOF
	default:
		buf = buf[:held+n]
		c.size = nextReadSize(n, c.maxSize)
	}
	c.buf = buf
	return n, more
}

// deliver passes on the bytes read. It holds no other buffer in the meantime, since handling them may take
// long.
func (c *serveCall) deliver(fresh int) {
	buf := c.buf
	c.buf = nil
	c.buf, c.err = c.feed(buf, fresh)
}

// Unread checks the socket for unread data.
func (s *socket) Unread() (more, known bool) {
	err := s.Control(func(fd int) error { more = unread(fd); return nil })
	return more || err != nil, true
}

func (s *socket) TryWrite(b []byte) (n int, all bool, err error) {
	open := s.Opened()
	if open == nil {
		open, err = s.IfBare(func(fd int) error {
			call := borrowCall(b, 0)
			call.writeAll(uintptr(fd))
			n = call.written
			return call.finish(nil)
		})
	}
	if open != nil {
		t := s.openTransport(open)
		return t.TryWrite(b)
	}
	return n, n == len(b), err
}

func (s *socket) TryWriteParts(parts [][]byte) (n int, err error) {
	write := func(fd int) error {
		n, err = sendParts(fd, parts)
		return err
	}
	open, err := s.IfBare(write)
	if open == nil {
		return n, err
	}
	closed := open.Raw.Write(func(fd uintptr) bool { _ = write(int(fd)); return true })
	return n, errors.Join(err, closed)
}

// sendParts writes until all is written or the socket is full.
func sendParts(fd int, parts [][]byte) (written int, err error) {
	for len(parts) > 0 {
		n, err := bare.SendParts(fd, parts)
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case errors.Is(err, syscall.EAGAIN):
			return written, nil
		case err != nil:
			return written, err
		}
		written += n
		for ; len(parts) > 0 && n >= len(parts[0]); parts = parts[1:] {
			n -= len(parts[0])
		}
		if n > 0 {
			parts[0] = parts[0][n:]
		}
	}
	return written, nil
}

func (s *socket) WriteAll(b []byte) error {
	open, err := s.Open()
	if err != nil {
		return err
	}
	t := s.openTransport(open)
	return t.WriteAll(b)
}

// RemoteIP returns the IP of RemoteAddr without constructing the address.
func (s *socket) RemoteIP() netip.Addr { return s.Remote().Addr().WithZone("") }

var _ net.Conn = (*socket)(nil)
