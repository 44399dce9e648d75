package conninfo

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"iter"
	"net"

	"github.com/linnetmq/linnet/internal/loopback"
)

// Layers yields conn and each connection that it wraps, from the outside in.
func Layers(conn net.Conn) iter.Seq[net.Conn] {
	return func(yield func(net.Conn) bool) {
		for layer := conn; layer != nil && yield(layer); {
			wrapper, ok := layer.(Wrapper)
			if !ok {
				return
			}
			layer = wrapper.NetConn()
		}
	}
}

// Find returns the outermost layer of conn that is a T.
func Find[T any](conn net.Conn) (found T, ok bool) {
	for layer := range Layers(conn) {
		if found, ok = layer.(T); ok {
			break
		}
	}
	return found, ok
}

// TLSState returns the TLS state of a connection, or nil without TLS.
func TLSState(conn net.Conn) *tls.ConnectionState {
	if secure, ok := Find[Secure](conn); ok {
		return new(secure.ConnectionState())
	}
	return nil
}

// Certificate returns the client's certificate, or nil unless TLS has verified it, here or at a proxy that the
// listener trusts. If a proxy verified the certificate, only its common name is set.
func Certificate(conn net.Conn) *x509.Certificate {
	if state := TLSState(conn); state != nil {
		if !state.HandshakeComplete || len(state.VerifiedChains) == 0 {
			return nil
		}
		return state.VerifiedChains[0][0]
	}
	for layer := range Layers(conn) {
		if named, ok := layer.(CertificateNamer); ok && named.CertificateName() != "" {
			return &x509.Certificate{Subject: pkix.Name{CommonName: named.CertificateName()}}
		}
	}
	return nil
}

// Elsewhere returns why the client of a connection is not treated as local, or "" if it is. A local client
// has connected from a loopback address to a loopback address, over a Unix socket, or in-process. A service
// mesh relays clients of any origin from a loopback address, but to a non-loopback one.
//
// The same must hold for each wrapped connection that NetConn returns, such as a proxy's. If a connection has
// an Elsewhere method, that is consulted as well.
func Elsewhere(client net.Conn) string {
	for conn := range Layers(client) {
		if remote := conn.RemoteAddr(); !loopback.End(remote) {
			return fmt.Sprintf("%v is not a loopback address", remote)
		} else if local := conn.LocalAddr(); !loopback.End(local) {
			return fmt.Sprintf("the connection is from %v to %v, which suggests a service mesh forwarding remote clients", remote, local)
		}
		if c, ok := conn.(Locator); ok {
			if why := c.Elsewhere(); why != "" {
				return why
			}
		}
		if _, wraps := conn.(Wrapper); !wraps {
			return ""
		}
	}
	return "there is no network connection"
}

// CloseWrite shuts down the sending side of conn. It returns errors.ErrUnsupported unless conn is a HalfCloser.
func CloseWrite(conn net.Conn) error {
	if half, ok := conn.(HalfCloser); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Control calls f with the file descriptor of the TCP socket under conn's layers, unless there is none or it is closed.
func Control(conn net.Conn, f func(fd int)) {
	for layer := range Layers(conn) {
		switch c := layer.(type) {
		case Controller:
			_ = c.Control(func(fd int) error { f(fd); return nil }) // fails only if the socket is closed
			return
		case *net.TCPConn:
			if raw, err := c.SyscallConn(); err == nil {
				_ = raw.Control(func(fd uintptr) { f(int(fd)) }) // the same
			}
			return
		}
	}
}
