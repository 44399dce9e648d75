// Package clientcert finds the certificate that a client authenticated with. It trusts nothing that TLS has
// not verified, here or at a proxy that the listener trusts.
package clientcert

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
)

// Of returns the client's certificate, or nil if the connection has none that was verified. If a proxy
// verified the certificate, only its common name is set.
func Of(conn net.Conn) *x509.Certificate {
	state := State(conn)
	if state == nil {
		return fromProxy(conn)
	}
	if !state.HandshakeComplete || len(state.VerifiedChains) == 0 {
		return nil
	}
	return state.VerifiedChains[0][0]
}

// State returns the TLS state of a connection, or nil without TLS.
func State(conn net.Conn) *tls.ConnectionState {
	for conn != nil {
		if secured, ok := conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
			state := secured.ConnectionState()
			return &state
		}
		wrapper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return nil
		}
		conn = wrapper.NetConn()
	}
	return nil
}

// fromProxy returns the certificate that a proxy has reported, or nil.
func fromProxy(conn net.Conn) *x509.Certificate {
	for conn != nil {
		if named, ok := conn.(interface{ CertificateName() string }); ok && named.CertificateName() != "" {
			return &x509.Certificate{Subject: pkix.Name{CommonName: named.CertificateName()}}
		}
		wrapper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return nil
		}
		conn = wrapper.NetConn()
	}
	return nil
}
