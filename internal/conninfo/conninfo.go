// Package conninfo describes a client's connection through all of its wrappers: its addresses, whether it is local,
// what TLS has verified, and its optional methods. Package test/conntest has the contract for wrappers.
//
// Info carries the description to another process, which trusts it, so it may only come from an authenticated peer.
// Its JSON form is sent between releases, and must stay compatible.
package conninfo

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
)

// Info describes a client's connection at the process that accepted it.
type Info struct {
	Listener  string  `json:"listener"`
	Remote    Address `json:"remote"`
	Local     Address `json:"local"`
	Elsewhere string  `json:"elsewhere,omitempty"` // why the client is not local to the accepting process

	TLS             bool     `json:"tls,omitempty"`
	ServerName      string   `json:"server_name,omitempty"`
	Chain           [][]byte `json:"chain,omitempty"`            // its verified certificate chain, up to the CA
	CertificateName string   `json:"certificate_name,omitempty"` // from the PROXY header
}

// Of describes a connection that the listener with the given ID has accepted.
func Of(listener string, client net.Conn) *Info {
	p := &Info{Listener: listener, Remote: addressOf(client.RemoteAddr()), Local: addressOf(client.LocalAddr()), Elsewhere: Elsewhere(client)}
	state := TLSState(client)
	if state == nil {
		if cert := Certificate(client); cert != nil {
			p.CertificateName = cert.Subject.CommonName
		}
		return p
	}
	p.TLS, p.ServerName = true, state.ServerName
	if len(state.VerifiedChains) > 0 {
		for _, cert := range state.VerifiedChains[0] {
			p.Chain = append(p.Chain, cert.Raw)
		}
	}
	return p
}

// Certificates parses Chain.
func (p *Info) Certificates() (chain []*x509.Certificate, err error) {
	for _, raw := range p.Chain {
		cert, err := x509.ParseCertificate(raw)
		if err != nil {
			return nil, fmt.Errorf("certificate of proxied client: %w", err)
		}
		chain = append(chain, cert)
	}
	return chain, nil
}

// State returns the TLS state of a connection whose chain, which may be empty, another process has verified.
func State(serverName string, chain []*x509.Certificate) tls.ConnectionState {
	state := tls.ConnectionState{HandshakeComplete: true, ServerName: serverName, PeerCertificates: chain}
	if len(chain) > 0 {
		state.VerifiedChains = [][]*x509.Certificate{chain}
	}
	return state
}

// Address is an end of a client's connection.
type Address struct {
	Net  string `json:"network"`
	Text string `json:"text"`
}

// addressOf converts an address, which may be nil.
func addressOf(a net.Addr) Address {
	if a == nil {
		return Address{}
	}
	return Address{a.Network(), a.String()}
}

// Network implements net.Addr.
func (a Address) Network() string { return a.Net }

// String implements net.Addr.
func (a Address) String() string { return a.Text }

// Addr returns a *net.TCPAddr for a TCP address with a port, and otherwise a itself.
func (a Address) Addr() net.Addr {
	if ap, err := netip.ParseAddrPort(a.Text); err == nil && a.Net == "tcp" {
		return net.TCPAddrFromAddrPort(ap)
	}
	return a
}
