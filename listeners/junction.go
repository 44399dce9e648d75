package listeners

import (
	"io"
	"net"
	"net/netip"
	"unique"

	"github.com/linnetmq/linnet/internal/bare"
)

// junction is the connection under TLS and WebSocket. It lets the code that
// serves the connection move the raw bytes itself, so that the layers above
// neither block nor need a goroutine each.
type junction struct {
	net.Conn
	other io.ReadWriteCloser
	first []byte // what was read first, as far as it has room
	// endTurn ends the turn of a TLS handshake; nil if it has none. See handshakes.
	endTurn func()
	local   unique.Handle[netip.AddrPort] // noted by Strip: a bare socket forgets it when it is closed
}

// NetConn returns the connection inside.
func (j *junction) NetConn() net.Conn { return j.Conn }

// Strip replaces the socket by one that is bare while it is idle, which saves the memory that
// package net keeps for it. Like Divert it must be called before somebody else uses the connection.
func (j *junction) Strip() {
	if local, ok := j.Conn.LocalAddr().(*net.TCPAddr); ok {
		j.local = unique.Make(local.AddrPort())
	}
	if proxied, ok := j.Conn.(*ProxyConn); ok {
		proxied.Conn = bare.Stripped(proxied.Conn)
	} else {
		j.Conn = bare.Stripped(j.Conn)
	}
}

// LocalAddr returns this end of the connection inside, also after it was closed.
func (j *junction) LocalAddr() net.Addr {
	if j.local == (unique.Handle[netip.AddrPort]{}) {
		return j.Conn.LocalAddr()
	}
	return net.TCPAddrFromAddrPort(j.local.Value())
}

// Divert redirects all further reads and writes of the layers above to other
// instead of the connection inside. Its Read may return a temporary net.Error
// if no data is available. Its Close is called before the connection inside is
// closed. Divert must be called before somebody else uses the connection.
func (j *junction) Divert(other io.ReadWriteCloser) { j.other = other }

// Read reads from the inner connection, or its replacement after Divert.
func (j *junction) Read(p []byte) (int, error) {
	if j.other != nil {
		return j.other.Read(p)
	}
	j.leaveTurn()
	n, err := j.Conn.Read(p)
	if len(j.first) < cap(j.first) {
		j.first = append(j.first, p[:min(n, cap(j.first)-len(j.first))]...)
	}
	return n, err
}

func (j *junction) leaveTurn() {
	if end := j.endTurn; end != nil {
		j.endTurn = nil
		end()
	}
}

// Write writes to the inner connection, or its replacement after Divert.
func (j *junction) Write(p []byte) (int, error) {
	if j.other != nil {
		return j.other.Write(p)
	}
	return j.Conn.Write(p)
}

// Close closes the connection inside.
func (j *junction) Close() error {
	if j.other != nil {
		_ = j.other.Close() // the connection inside is what counts
	}
	return j.Conn.Close()
}
