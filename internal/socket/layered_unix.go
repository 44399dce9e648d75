//go:build unix

package socket

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/tlsrecord"
)

// layeredTransport serves a socket that has TLS, WebSocket or both on top. Those layers read from and write
// to this transport instead of the socket. Incoming bytes are read in one call and passed through the layers
// until they are drained, and the layers' output is buffered and written in one call. So neither direction
// blocks, and the connection can be parked like a plain one.
type layeredTransport struct {
	parkableTransport
	conn           net.Conn // the outermost layer
	socket         net.Conn
	onPendingWrite func() // requests a flush of what the layers wrote on their own

	// Owned by the reader.
	rawIn   []byte      // raw bytes read from the socket
	used    int         // how much of rawIn the layers have consumed
	drained atomic.Bool // the layers have no data until the socket does; any goroutine may read it

	mu       sync.Mutex
	out      []byte // written by the layers, not yet to the socket
	writing  bool   // a goroutine is writing to the socket
	blocking bool   // the layers use the socket itself
	closed   bool
}

// parkableTransport is the transport of the socket under the layers.
type parkableTransport interface {
	Transport
	Parkable
}

// newLayeredTransport returns the transport for a connection with layers, or nil if there is no divertible
// connection with a socket under them.
func newLayeredTransport(conn net.Conn, size int) *layeredTransport {
	inner, ok := conninfo.Find[conninfo.Divertible](conn)
	if !ok {
		return nil
	}
	inner.Strip()
	below := bareTransport(unwrapSocket(inner.NetConn()), size)
	if below == nil {
		raw, ok := rawTransportOf(inner.NetConn(), size)
		if !ok {
			return nil
		}
		below = &raw
	}
	t := &layeredTransport{parkableTransport: below, conn: conn, socket: inner.NetConn()}
	inner.Divert(t)
	return t
}

var (
	_ Layered      = (*layeredTransport)(nil)
	_ Parkable     = (*layeredTransport)(nil)
	_ bareReporter = (*layeredTransport)(nil)
)

// IsBare reports whether Serve returns ErrWouldBlock instead of waiting.
func (t *layeredTransport) IsBare() bool { return IsBare(t.parkableTransport) }

func (t *layeredTransport) canBeBare() bool { return CanBeBare(t.parkableTransport) }

// OnPendingWrite sets the function called when the layers have written on their own,
// such as the answer to a ping. The reader calls it.
func (t *layeredTransport) OnPendingWrite(f func()) { t.onPendingWrite = f }

// maxEmptyReads is how many consecutive reads may yield no payload, as with WebSocket pings, before the read
// deadline is checked. Otherwise only the Feeder ends the reading of a socket that always has data.
const maxEmptyReads = 16

var errNoPayload = errors.New("no application data received")

// layeredCall is one call of Serve with its prebound callback, so that a call allocates nothing.
type layeredCall struct {
	onRaw Feeder

	transport  *layeredTransport
	buf        []byte
	feed       Feeder
	emptyReads int
}

var layeredCalls = sync.Pool{New: func() any {
	call := new(layeredCall)
	call.onRaw = call.pass
	return call
}}

// pass passes bytes from the socket through the layers.
func (c *layeredCall) pass(rawBytes []byte, _ int) (_ []byte, err error) {
	t := c.transport
	t.rawIn, t.used = rawBytes, 0
	t.drained.Store(false)
	fed := false
	if c.buf, fed, err = t.drain(c.buf, c.feed); fed || err != nil {
		c.emptyReads = 0
		return nil, err
	}
	if c.emptyReads++; c.emptyReads%maxEmptyReads == 0 {
		return nil, errNoPayload
	}
	return nil, nil
}

func (t *layeredTransport) Serve(buf []byte, feed Feeder) (_ []byte, err error) {
	call, _ := layeredCalls.Get().(*layeredCall) // the pool holds nothing else
	call.transport, call.feed = t, feed
	call.buf, _, err = t.drain(buf, feed)
	for err == nil {
		var empty []byte
		empty, err = t.parkableTransport.Serve(nil, call.onRaw)
		buffer.Release(empty)
		if errors.Is(err, errNoPayload) {
			err = t.Unpark() // a bare socket has no deadline
		}
	}
	buf, *call = call.buf, layeredCall{onRaw: call.onRaw}
	layeredCalls.Put(call)
	return buf, err
}

// drain passes the layers' output to feed until they are drained, and reports whether there was any.
func (t *layeredTransport) drain(buf []byte, feed Feeder) (_ []byte, fed bool, err error) {
	for err == nil && !t.drained.Load() {
		held := len(buf)
		buf, err = t.decode(buf)
		if t.needsFlush() {
			t.onPendingWrite()
		}
		if len(buf) > held { // so decode returned no error
			buf, err = feed(buf, len(buf)-held)
			fed = true
		}
	}
	if err == nil {
		buf = buffer.Shrink(buf)
	}
	return buf, fed, err
}

// decode appends the layers' output to buf, until buf is full or they are drained.
func (t *layeredTransport) decode(buf []byte) ([]byte, error) {
	held := len(buf)
	buf = growForRead(buf, len(t.rawIn)) // the layers' output is no larger
	for len(buf) < cap(buf) {
		n, err := t.conn.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+n]
		if errors.Is(err, ErrWouldBlock) {
			t.drained.Store(true)
			buffer.Release(t.rawIn)
			t.rawIn, t.used = nil, 0
			break
		}
		if err != nil {
			if len(buf) > held {
				err = nil // the next read returns it again
			}
			return buf, err
		}
	}
	return buf, nil
}

// Unread checks the layers for unread data, then the socket.
func (t *layeredTransport) Unread() (more, known bool) {
	if !t.drained.Load() {
		return true, true
	}
	return t.parkableTransport.Unread()
}

// Read gives the layers what was read from the socket.
func (t *layeredTransport) Read(p []byte) (int, error) {
	if t.used < len(t.rawIn) {
		n := copy(p, t.rawIn[t.used:])
		t.used += n
		return n, nil
	}
	if t.isBlocking() {
		return t.socket.Read(p)
	}
	return 0, ErrWouldBlock
}

// encodeChunkSize is how much is passed through the layers before it is written:
// three full TLS records including a frame header, which fit in a buffer
// together with their overhead.
const encodeChunkSize = 48<<10 - 16

func (t *layeredTransport) TryWrite(b []byte) (n int, all bool, err error) {
	return t.encode(b, t.parkableTransport.TryWrite)
}

func (t *layeredTransport) WriteAll(b []byte) error {
	_, _, err := t.encode(b, func(b []byte) (int, bool, error) { return len(b), true, t.parkableTransport.WriteAll(b) })
	return err
}

// encode passes b through the layers and to the socket, in chunks, as long as the socket accepts them.
func (t *layeredTransport) encode(b []byte, write func([]byte) (int, bool, error)) (n int, all bool, err error) {
	for {
		if all, err = t.flush(write); !all || err != nil || n == len(b) {
			return n, all, err
		}
		m, err := tlsrecord.Write(t.conn, b[n:min(n+encodeChunkSize, len(b))])
		if n += m; err != nil {
			return n, false, err
		}
	}
}

// flush writes the layers' buffered output to the socket.
func (t *layeredTransport) flush(write func([]byte) (int, bool, error)) (all bool, err error) {
	t.mu.Lock()
	out := t.out
	if len(out) == 0 || t.closed {
		t.mu.Unlock()
		return true, nil
	}
	t.out, t.writing = nil, true
	t.mu.Unlock()
	n, all, err := write(out)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.writing = false
	if n < len(out) { // the rest goes before what was written meanwhile
		out = out[:copy(out, out[n:])]
		out = append(buffer.Grow(out, len(t.out)), t.out...)
		out, t.out = t.out, out
		all = false
	}
	buffer.Release(out)
	return all, err
}

// Write receives the output of the layers. It only buffers, until Block is called.
func (t *layeredTransport) Write(p []byte) (int, error) {
	t.mu.Lock()
	closed, blocking := t.closed, t.blocking
	if !closed && !blocking {
		if t.out == nil {
			t.out = buffer.Borrow(len(p))
		}
		t.out = append(buffer.Grow(t.out, len(p)), p...)
	}
	t.mu.Unlock()
	switch {
	case closed:
		return 0, net.ErrClosed
	case blocking:
		return t.socket.Write(p)
	}
	return len(p), nil
}

// needsFlush reports whether the layers have written data that no goroutine is flushing yet.
func (t *layeredTransport) needsFlush() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.out) > 0 && !t.closed
}

// Close is called before the socket is closed. Final bytes, such as a close frame, are sent if that is
// possible without blocking.
func (t *layeredTransport) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.writing && !t.closed && len(t.out) > 0 && t.socket.SetWriteDeadline(time.Time{}) == nil { // clear the deadline that TLS has set
		_, _, _ = t.parkableTransport.TryWrite(t.out) // best effort
	}
	t.closed = true
	return nil
}

// Block makes the layers use the socket directly from now on. It is for the
// end of the connection, after the last write.
func (t *layeredTransport) Block() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.blocking = true
	t.closed = t.closed || t.writing || len(t.out) > 0 // final bytes in the middle of other data would be garbage
}

func (t *layeredTransport) isBlocking() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.blocking
}
