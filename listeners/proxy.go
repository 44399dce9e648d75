package listeners

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/loopback"
)

// The PROXY protocol lets a load balancer report a client's real address in a header that precedes all other
// bytes, TLS included. With Config.ProxyProtocol, preparation.run (prepare.go) calls proxyPolicy.accept,
// which checks that the peer is trusted, reads the header (proxyheader.go) and wraps the connection in a
// ProxyConn. The header is read to its exact end, so nothing is buffered and the server can use the socket
// directly afterward.
//
// HTTP proxies report the address in request headers instead; see forwarded.go.

// ProxyConn is the connection of a client behind a proxy that sent a PROXY header. It reads and writes the
// underlying connection without buffering.
type ProxyConn struct {
	net.Conn
	source     net.Addr
	toLoopback bool   // the header says that the client connected to a loopback address
	name       string // the common name of the client's certificate
}

var (
	_ conninfo.Wrapper          = (*ProxyConn)(nil)
	_ conninfo.Transparent      = (*ProxyConn)(nil)
	_ conninfo.CertificateNamer = (*ProxyConn)(nil)
	_ conninfo.Locator          = (*ProxyConn)(nil)
)

// CertificateName returns the common name of the client's certificate, if the proxy has verified it
// and Config.ProxyCertificates is set; else "".
func (c *ProxyConn) CertificateName() string { return c.name }

// RemoteAddr returns the source that the PROXY header named, the proxy's address if it
// named none.
func (c *ProxyConn) RemoteAddr() net.Addr { return c.source }

// Elsewhere returns why the PROXY header does not show the client to be local to the proxy's host, or "" if
// it does.
func (c *ProxyConn) Elsewhere() string {
	if c.toLoopback {
		return ""
	}
	return "the PROXY header does not show a connection to a loopback address"
}

// NetConn returns the underlying connection, for access to the raw socket. Its RemoteAddr is the proxy's.
func (c *ProxyConn) NetConn() net.Conn { return c.Conn }

// Buffered returns the bytes read ahead from the underlying connection. There are never any, because the
// header is read to its exact end, so it is safe to read from NetConn directly.
func (c *ProxyConn) Buffered() []byte { return nil }

// AcceptProxied checks that the peer is trusted, reads its PROXY protocol header, and returns a connection with the
// client's address. It does not close conn.
func AcceptProxied(conn net.Conn, trusted []netip.Prefix, timeout time.Duration) (net.Conn, error) {
	return (&preparation{proxy: &proxyPolicy{trusted: trusted}, timeout: timeout}).run(conn)
}

// proxyPolicy decides whose PROXY headers are trusted.
type proxyPolicy struct {
	trusted      []netip.Prefix
	certificates bool
}

// accept reads the header at the start of conn. It returns conn itself for the proxy's own connections (the
// LOCAL command), and a *ProxyConn otherwise. The caller has set the timeout as the deadline of conn.
func (p *proxyPolicy) accept(conn net.Conn, timeout time.Duration) (net.Conn, error) {
	if !p.trusts(conn.RemoteAddr()) {
		return nil, errors.New("the peer is not a trusted proxy; list its network in proxy_trusted")
	}
	r := &headerReader{conn: conn}
	r.deadline.Record(time.Now().Add(timeout))
	header, err := readProxyHeader(r)
	if errors.Is(err, io.EOF) {
		return nil, errClosedEarly
	}
	if err != nil {
		return nil, err
	}
	if header.local {
		return conn, nil
	}
	c := &ProxyConn{Conn: conn, source: conn.RemoteAddr(), toLoopback: loopback.Addr(header.destination.Addr())}
	if p.certificates {
		c.name = header.commonName
	}
	if header.source.IsValid() {
		c.source = net.TCPAddrFromAddrPort(header.source)
	}
	return c, nil
}

func (p *proxyPolicy) trusts(peer net.Addr) bool {
	tcp, ok := peer.(*net.TCPAddr)
	if !ok {
		return true
	}
	addr := tcp.AddrPort().Addr().Unmap()
	if len(p.trusted) == 0 {
		return addr.IsLoopback() || addr.IsPrivate()
	}
	return contains(p.trusted, addr)
}

// contains reports whether an address is in one of the networks.
func contains(networks []netip.Prefix, addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(addr) })
}

// malformed returns the error for a header that breaks the protocol.
func malformed(format string, args ...any) error {
	return fmt.Errorf("malformed header: "+format, args...)
}
