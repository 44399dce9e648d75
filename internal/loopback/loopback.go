// Package loopback decides what is local, for addresses, host names and connections. Every rule about local
// clients uses it. It does not handle HTTP: HTTP handlers report what a request reveals about its origin
// through an Elsewhere method on the connection.
package loopback

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
)

// Addr reports whether an address is a loopback address, including an IPv4-mapped one.
func Addr(addr netip.Addr) bool { return addr.Unmap().IsLoopback() }

// Host reports whether a host name is localhost, a subdomain of it (RFC 6761, 6.3), or a loopback address,
// with or without brackets.
func Host(host string) bool {
	if addr, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return Addr(addr)
	}
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}

// End reports whether an end of a connection, or the address of a listener, is local only: a loopback
// address, a Unix socket, or in-process.
func End(addr net.Addr) bool {
	switch addr := addr.(type) {
	case nil:
		return false
	case *net.TCPAddr:
		return Addr(addr.AddrPort().Addr())
	}
	if network := addr.Network(); network == "unix" || network == "memory" {
		return true
	}
	if ap, err := netip.ParseAddrPort(addr.String()); err == nil {
		return Addr(ap.Addr())
	}
	bare, err := netip.ParseAddr(addr.String()) // HTTP proxies report addresses without a port
	return err == nil && Addr(bare)
}

// Elsewhere returns why the client of a connection is not treated as local, or "" if it is. A local client
// has connected from a loopback address to a loopback address, over a Unix socket, or in-process. A service
// mesh relays clients of any origin from a loopback address, but to a non-loopback one.
//
// The same must hold for each wrapped connection that NetConn returns, such as a proxy's. If a connection has
// an Elsewhere method, that is consulted as well.
func Elsewhere(conn net.Conn) string {
	for conn != nil {
		if remote := conn.RemoteAddr(); !End(remote) {
			return fmt.Sprintf("%v is not a loopback address", remote)
		} else if local := conn.LocalAddr(); !End(local) {
			return fmt.Sprintf("the connection is from %v to %v, which suggests a service mesh forwarding remote clients", remote, local)
		}
		if c, ok := conn.(interface{ Elsewhere() string }); ok {
			if why := c.Elsewhere(); why != "" {
				return why
			}
		}
		outer, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return ""
		}
		conn = outer.NetConn()
	}
	return "there is no network connection"
}
