//go:build unix

package socket

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
)

// layeredTransport serves a socket with layers above it, TLS or WebSocket or
// both, which read and write here instead of the socket. Incoming bytes are read
// in one piece and passed through the layers until they are dry; what the layers
// write is gathered and written in one piece. So neither blocks, and the
// connection parks like a plain one.
type layeredTransport struct {
	wire
	conn   net.Conn // the outermost layer
	socket net.Conn
	owing  func() // requests a flush of what the layers wrote on their own

	// Owned by the reader.
	sealed []byte      // read from the socket
	used   int         // of sealed, by the layers
	dry    atomic.Bool // the layers have no data until the socket does; any goroutine may ask

	mu       sync.Mutex
	out      []byte // written by the layers, not yet to the socket
	writing  bool   // somebody writes to the socket
	blocking bool   // the layers use the socket itself
	closed   bool
}

// wire is the transport of the socket below the layers.
type wire interface {
	Transport
	Park(poller *Poller, note func(fd int32, again bool) (generation uint32)) error
	Unpark() error
}

// junction is a connection whose bytes can be redirected.
type junction interface {
	NetConn() net.Conn
	Strip()
	Divert(other io.ReadWriteCloser)
}

// layeredOf returns the transport of a connection with layers; nil if it has no junction,
// or no socket below that.
func layeredOf(conn net.Conn, size int) *layeredTransport {
	j := layersOf(conn)
	if j == nil {
		return nil
	}
	j.Strip()
	below := bareWire(socketIn(j.NetConn()), size)
	if below == nil {
		raw, ok := rawTransportOf(j.NetConn(), size)
		if !ok {
			return nil
		}
		below = &raw
	}
	t := &layeredTransport{wire: below, conn: conn, socket: j.NetConn()}
	j.Divert(t)
	return t
}

// layersOf finds the junction below the layers of conn; nil if there is none.
func layersOf(conn net.Conn) junction {
	for {
		if j, ok := conn.(junction); ok {
			return j
		}
		outer, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return nil
		}
		conn = outer.NetConn()
	}
}

// OnOwing sets the function called when the layers have written on their own,
// such as the answer to a ping. The reader calls it.
func (t *layeredTransport) OnOwing(f func()) { t.owing = f }

// maximumFruitless is how many reads in a row may bring nothing through the layers, such as
// pings of WebSocket, before the read deadline is looked at. Otherwise it is the Feeder that
// ends the reading of a socket that never runs dry.
const maximumFruitless = 16

var errFruitless = errors.New("nothing came through the layers")

func (t *layeredTransport) Serve(buf []byte, feed Feeder) ([]byte, error) {
	fruitless := 0
	pass := func(sealed []byte, _ int) (_ []byte, err error) {
		t.sealed, t.used = sealed, 0
		t.dry.Store(false)
		fed := false
		if buf, fed, err = t.drain(buf, feed); fed || err != nil {
			fruitless = 0
			return nil, err
		}
		if fruitless++; fruitless%maximumFruitless == 0 {
			return nil, errFruitless
		}
		return nil, nil
	}
	buf, _, err := t.drain(buf, feed)
	for err == nil {
		var empty []byte
		empty, err = t.wire.Serve(nil, pass)
		buffer.GiveBack(empty)
		if errors.Is(err, errFruitless) {
			err = t.Unpark() // a bare socket has no deadline
		}
	}
	return buf, err
}

// drain hands to feed what the layers make of what was read, until they are dry, and reports
// whether that was anything.
func (t *layeredTransport) drain(buf []byte, feed Feeder) (_ []byte, fed bool, err error) {
	for err == nil && !t.dry.Load() {
		held := len(buf)
		buf, err = t.open(buf)
		if t.owes() {
			t.owing()
		}
		if len(buf) > held { // then open has returned no error
			buf, err = feed(buf, len(buf)-held)
			fed = true
		}
	}
	if err == nil {
		buf = buffer.Shrink(buf)
	}
	return buf, fed, err
}

// open appends to buf what the layers make of what was read, until buf is full
// or they are dry.
func (t *layeredTransport) open(buf []byte) ([]byte, error) {
	held := len(buf)
	buf = roomToRead(buf, len(t.sealed)) // the layers' output is no larger
	for len(buf) < cap(buf) {
		n, err := t.conn.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+n]
		if errors.Is(err, ErrDry) {
			t.dry.Store(true)
			buffer.GiveBack(t.sealed)
			t.sealed, t.used = nil, 0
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

// Unread looks at the layers, then at the socket.
func (t *layeredTransport) Unread() (more, known bool) {
	if !t.dry.Load() {
		return true, true
	}
	return t.wire.Unread()
}

// Read gives the layers what was read from the socket.
func (t *layeredTransport) Read(p []byte) (int, error) {
	if t.used < len(t.sealed) {
		n := copy(p, t.sealed[t.used:])
		t.used += n
		return n, nil
	}
	if t.isBlocking() {
		return t.socket.Read(p)
	}
	return 0, ErrDry
}

// sealAtOnce is how much is passed through the layers before it is written:
// three full TLS records including a frame header, which fit in a buffer
// together with their overhead.
const sealAtOnce = 48<<10 - 16

func (t *layeredTransport) TryWrite(b []byte) (n int, all bool, err error) {
	return t.seal(b, t.wire.TryWrite)
}

func (t *layeredTransport) WriteAll(b []byte) error {
	_, _, err := t.seal(b, func(b []byte) (int, bool, error) { return len(b), true, t.wire.WriteAll(b) })
	return err
}

// seal passes b through the layers and to the socket, piece by piece, as long
// as the socket takes it.
func (t *layeredTransport) seal(b []byte, write func([]byte) (int, bool, error)) (n int, all bool, err error) {
	for {
		if all, err = t.push(write); !all || err != nil || n == len(b) {
			return n, all, err
		}
		m, err := t.conn.Write(b[n:min(n+sealAtOnce, len(b))])
		if n += m; err != nil {
			return n, false, err
		}
	}
}

// push writes to the socket what the layers wrote.
func (t *layeredTransport) push(write func([]byte) (int, bool, error)) (all bool, err error) {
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
	buffer.GiveBack(out)
	return all, err
}

// Write takes what a layer writes. While the transport is in use it only buffers.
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

// owes reports whether the layers wrote something that nobody is flushing yet.
func (t *layeredTransport) owes() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.out) > 0 && !t.closed
}

// Close is called before the socket is closed: final bytes, such as a close
// frame, are sent if the socket takes it at once.
func (t *layeredTransport) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.writing && !t.closed && len(t.out) > 0 && t.socket.SetWriteDeadline(time.Time{}) == nil { // clear the deadline that TLS has set
		_, _, _ = t.wire.TryWrite(t.out) // nothing depends on it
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
