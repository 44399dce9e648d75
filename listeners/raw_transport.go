package listeners

import (
	"io"
	"net"
	"net/netip"
	"unique"

	"github.com/linnetmq/linnet/internal/bare"
)

// rawTransport is the connection under TLS and WebSocket. It lets the server do the socket I/O itself (see
// Divert), so that the layers above neither block nor need a goroutine each.
type rawTransport struct {
	net.Conn
	diverted io.ReadWriteCloser
	first    []byte // the first bytes read, up to its capacity
	// freeSlot releases the TLS handshake slot; nil if none is held. See handshakeLimiter.
	freeSlot func()
	local    unique.Handle[netip.AddrPort] // saved by Strip, because a bare socket loses its address when closed
}

// NetConn returns the underlying connection.
func (j *rawTransport) NetConn() net.Conn { return j.Conn }

// Strip replaces the socket with one from package bare, which while idle does without the memory that package
// net needs. Like Divert, it must be called before another goroutine uses the connection.
func (j *rawTransport) Strip() {
	if local, ok := j.Conn.LocalAddr().(*net.TCPAddr); ok {
		j.local = unique.Make(local.AddrPort())
	}
	if proxied, ok := j.Conn.(*ProxyConn); ok {
		proxied.Conn = bare.Stripped(proxied.Conn)
	} else {
		j.Conn = bare.Stripped(j.Conn)
	}
}

// LocalAddr returns the local address, even after Close.
func (j *rawTransport) LocalAddr() net.Addr {
	if j.local == (unique.Handle[netip.AddrPort]{}) {
		return j.Conn.LocalAddr()
	}
	return net.TCPAddrFromAddrPort(j.local.Value())
}

// Divert redirects all further reads and writes of the layers above to other. Its Read may return a temporary
// net.Error if no data is available. Its Close is called before the underlying connection is closed. Divert
// must be called before another goroutine uses the connection.
func (j *rawTransport) Divert(other io.ReadWriteCloser) { j.diverted = other }

// Read reads from the inner connection, or its replacement after Divert.
func (j *rawTransport) Read(p []byte) (int, error) {
	if j.diverted != nil {
		return j.diverted.Read(p)
	}
	j.releaseSlot()
	n, err := j.Conn.Read(p)
	if len(j.first) < cap(j.first) {
		j.first = append(j.first, p[:min(n, cap(j.first)-len(j.first))]...)
	}
	return n, err
}

func (j *rawTransport) releaseSlot() {
	if end := j.freeSlot; end != nil {
		j.freeSlot = nil
		end()
	}
}

// Write writes to the inner connection, or its replacement after Divert.
func (j *rawTransport) Write(p []byte) (int, error) {
	if j.diverted != nil {
		return j.diverted.Write(p)
	}
	return j.Conn.Write(p)
}

// Close closes the underlying connection.
func (j *rawTransport) Close() error {
	if j.diverted != nil {
		_ = j.diverted.Close() // only the underlying connection's error matters
	}
	return j.Conn.Close()
}
