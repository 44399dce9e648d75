package quic

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/datagram"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// conn is the stream of a QUIC connection as a net.Conn.
//
// Closing a QUIC connection discards what its peer has not read. So each end only ends its stream;
// the client closes the connection when it has read the end of the server's.
type conn struct {
	quic   *quic.Conn
	stream *quic.Stream
	first  datagram.Path
	closed chan struct{}

	moved     func()      // see OnMove; owned by the reader until following is set
	following atomic.Bool // RemoteAddr returns the current address instead of first

	reading, writing sync.Mutex // held during a call of the stream

	mu   sync.Mutex // orders deadlines and Close
	seen netip.Addr // the peer address last reported through moved
}

func newConn(qc *quic.Conn, stream *quic.Stream) *conn {
	first := datagram.PathOf(qc.RemoteAddr())
	return &conn{quic: qc, stream: stream, first: first, seen: first.Remote.Addr(), closed: make(chan struct{})}
}

var (
	_ conninfo.Secure     = (*conn)(nil)
	_ conninfo.Migrator   = (*conn)(nil)
	_ conninfo.HalfCloser = (*conn)(nil)
)

// OnMove makes RemoteAddr follow the peer from the next Read on; until then it stays what it was at
// the beginning. moved is called by the first Read or Write after the IP address has changed, and
// must not block. Only the reader may call OnMove.
func (c *conn) OnMove(moved func()) { c.moved = moved }

func (c *conn) checkMigration() {
	if !c.following.Load() {
		return
	}
	now := datagram.PathOf(c.quic.RemoteAddr()).Remote.Addr()
	c.mu.Lock()
	before := c.seen
	c.seen = now
	c.mu.Unlock()
	if now != before {
		c.moved()
	}
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	if c.isClosed() {
		return 0, net.ErrClosed
	}
	c.following.Store(c.moved != nil)
	n, err := c.stream.Read(p)
	c.checkMigration()
	if left, ok := errors.AsType[*quic.ApplicationError](err); ok && left.Remote && left.ErrorCode == 0 {
		return n, io.EOF
	}
	return n, c.reason(err)
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.isClosed() {
		return 0, net.ErrClosed
	}
	c.checkMigration()
	n, err := c.stream.Write(p)
	return n, c.reason(err)
}

// reason converts the timeout that Close causes to net.ErrClosed.
func (c *conn) reason(err error) error {
	if err != nil && c.isClosed() {
		return net.ErrClosed
	}
	return err
}

// CloseWrite ends the stream after what has been written.
func (c *conn) CloseWrite() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.stream.Close()
}

// Close ends reading and writing, and returns at once. The creator of the conn closes the QUIC connection.
func (c *conn) Close() error {
	return c.unlessClosed(func(now time.Time) error {
		close(c.closed)
		return c.stream.SetDeadline(now)
	}, time.Now())
}

// closeTimeout returns how long to wait for the last bytes to be delivered, allowing for retransmission.
func (c *conn) closeTimeout() time.Duration {
	return min(time.Second+4*c.quic.ConnectionStats().SmoothedRTT, 5*time.Second)
}

func (c *conn) isClosed() bool { return wakeup.IsClosed(c.closed) }

func (c *conn) unlessClosed(set func(time.Time) error, t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed() {
		return net.ErrClosed
	}
	return set(t)
}

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error { return c.unlessClosed(c.stream.SetDeadline, t) }

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error { return c.unlessClosed(c.stream.SetReadDeadline, t) }

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.unlessClosed(c.stream.SetWriteDeadline, t)
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.first.LocalAddr() }

// RemoteAddr implements net.Conn; see OnMove.
func (c *conn) RemoteAddr() net.Addr {
	if c.following.Load() {
		return datagram.PathOf(c.quic.RemoteAddr()).RemoteAddr()
	}
	return c.first.RemoteAddr()
}

// ConnectionState returns what TLS knows, as a *tls.Conn does.
func (c *conn) ConnectionState() tls.ConnectionState { return c.quic.ConnectionState().TLS }
