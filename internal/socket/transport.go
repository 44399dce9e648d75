package socket

import (
	"net"

	"github.com/linnetmq/linnet/internal/buffer"
)

// Transport moves the bytes of one connection. One goroutine at a time reads, and one
// writes. Some transports can do more, which the caller finds by a type assertion:
//
//   - Park and Unpark: the connection waits without a goroutine, see Poller.
//   - TryWriteParts: TryWrite from several slices at once.
//   - OnOwing and Block: layers above the socket, TLS or WebSocket, write on their own.
type Transport interface {
	// Serve appends to buf what the peer sends and hands it to feed with the number of
	// new bytes, repeatedly, until feed or reading returns an error. feed returns what
	// it has not used, in a buffer that Serve continues with; Serve returns that at
	// the end. While it waits it holds no more memory than those bytes; buf may be
	// nil. If the transport does not wait, ErrDry means that there is nothing more.
	Serve(buf []byte, feed Feeder) ([]byte, error)
	// Unread reports whether Serve would find something, even just the end of the
	// connection; known is false if that cannot be told without reading. Any goroutine
	// may call it.
	Unread() (more, known bool)
	// TryWrite takes what can be written of b without blocking, and returns how
	// much. Unless all is true, WriteAll must follow with the rest of b, even if
	// that is empty.
	TryWrite(b []byte) (n int, all bool, err error)
	// WriteAll blocks until all of b and of what TryWrite took is written.
	WriteAll(b []byte) error
}

// Feeder handles what was read; see Transport.
type Feeder func(buf []byte, fresh int) ([]byte, error)

// serveReads is Serve for a transport that reads once at a time.
func serveReads(read func(buf []byte) ([]byte, error), buf []byte, feed Feeder) ([]byte, error) {
	for {
		held := len(buf)
		var err, fed error
		if buf, err = read(buf); len(buf) > held {
			buf, fed = feed(buf, len(buf)-held)
		}
		if fed != nil {
			err = fed
		}
		if err != nil {
			return buf, err
		}
	}
}

// streamTransport serves connections that are not sockets, such as those in
// memory. They cannot write without blocking, so a writer goroutine does it.
type streamTransport struct {
	conn  net.Conn
	large bool // the last read filled its buffer, so the next one is large
	size  int
}

func (t *streamTransport) Serve(buf []byte, feed Feeder) ([]byte, error) {
	return serveReads(t.read, buf, feed)
}

// read waits for at least one byte and appends what there is to buf.
func (t *streamTransport) read(buf []byte) ([]byte, error) {
	want := buffer.Small
	if t.large {
		want = min(t.size, buffer.Large) // held while it waits
	}
	if len(buf) == 0 && cap(buf) > want { // a waiting connection holds no large buffer
		buffer.GiveBack(buf)
		buf = nil
	}
	if buf == nil {
		buf = buffer.Borrow(want)
	}
	buf = buffer.Grow(buf, want)
	n, err := t.conn.Read(buf[len(buf):cap(buf)])
	t.large = n >= want
	buf = buf[:len(buf)+n]
	if n > 0 {
		return buf, nil
	}
	return buf, err
}

// Unread queries the connection, if it supports that.
func (t *streamTransport) Unread() (more, known bool) {
	c, known := t.conn.(interface{ Unread() bool })
	return known && c.Unread(), known
}

func (t *streamTransport) TryWrite([]byte) (int, bool, error) { return 0, false, nil }

func (t *streamTransport) WriteAll(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	_, err := t.conn.Write(b)
	return err
}

// ErrDry means that a socket has no more data for now, and the transport does
// not wait for more.
var ErrDry net.Error = dryError{}

type dryError struct{}

func (dryError) Error() string   { return "nothing to read for now" }
func (dryError) Timeout() bool   { return true }
func (dryError) Temporary() bool { return true }
