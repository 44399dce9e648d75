package client

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/tcpprogress"
)

// blockedWrite is how long a write must take to show that it waited for the peer, and did not just fill a buffer.
const blockedWrite = 100 * time.Millisecond

// WatchedConn is a connection that records whether bytes are moving, so that a packet that needs longer than the Keep
// Alive is not taken for a dead link.
type WatchedConn struct {
	net.Conn
	received, sent atomic.Bool
	tcp            tcpprogress.Watch
}

// Watch wraps a connection. The wrappers between conn and its socket must be conninfo.Wrappers.
func Watch(conn net.Conn) *WatchedConn { return &WatchedConn{Conn: conn} }

// Read implements net.Conn.
func (c *WatchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.received.Store(true)
	}
	return n, err
}

// Write implements net.Conn.
func (c *WatchedConn) Write(p []byte) (int, error) {
	began := time.Now()
	n, err := c.Conn.Write(p)
	if err == nil && time.Since(began) >= blockedWrite {
		c.sent.Store(true)
	}
	return n, err
}

// Progress reports whether bytes have arrived since the last call, and whether the peer has accepted part of a backlog.
// Calls must not overlap.
func (c *WatchedConn) Progress() (received, sent bool) {
	tcp := c.tcp.Check(c.Conn)
	return c.received.Swap(false) || tcp.Receiving, c.sent.Swap(false) || tcp.Sending
}
