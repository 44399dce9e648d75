package members

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replica"
	"github.com/linnetmq/linnet/internal/clientcert"
	"github.com/linnetmq/linnet/internal/loopback"
	"github.com/linnetmq/linnet/mqtt"
)

// proxiedClient describes a client's connection at the member that accepted it. The member that has the
// session authenticates the client, using its own listener with the same ID.
type proxiedClient struct {
	Listener  string  `json:"listener"`
	Remote    address `json:"remote"`
	Local     address `json:"local"`
	Elsewhere string  `json:"elsewhere,omitempty"` // why the client is not local to the accepting member

	TLS             bool     `json:"tls,omitempty"`
	ServerName      string   `json:"server_name,omitempty"`
	Chain           [][]byte `json:"chain,omitempty"`            // its verified certificate chain, up to the CA
	CertificateName string   `json:"certificate_name,omitempty"` // from the PROXY header
}

// address is an end of a client's connection.
type address struct {
	Net  string `json:"network"`
	Text string `json:"text"`
}

// Network implements net.Addr.
func (a address) Network() string { return a.Net }

// String implements net.Addr.
func (a address) String() string { return a.Text }

func addressOf(a net.Addr) address {
	if a == nil {
		return address{}
	}
	return address{a.Network(), a.String()}
}

func (a address) addr() net.Addr {
	if ap, err := netip.ParseAddrPort(a.Text); err == nil && a.Net == "tcp" {
		return net.TCPAddrFromAddrPort(ap)
	}
	return a
}

func describeClient(listener string, client net.Conn) *proxiedClient {
	p := &proxiedClient{Listener: listener, Remote: addressOf(client.RemoteAddr()), Local: addressOf(client.LocalAddr()), Elsewhere: loopback.Elsewhere(client)}
	state := clientcert.State(client)
	if state == nil {
		if cert := clientcert.Of(client); cert != nil {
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

// proxyClient implements mqtt.MembersOptions.HandOn. It copies bytes between a client and the member that has
// its session, until either disconnects or that member becomes unreachable.
func (s *Set) proxyClient(member string, c *mqtt.Client, read []byte) error {
	client, o := c.Conn(), s.peerByName(member)
	if _, twice := client.(interface{ wasHandedOn() }); twice || o == nil {
		return fmt.Errorf("the client's session has since moved to member %s", member)
	}
	dialed, err := s.dial(o, hello{Purpose: forClient, Client: describeClient(c.Listener(), client)})
	if err != nil {
		return fmt.Errorf("proxy client to member %s: %w", member, err)
	}
	conn := &chunkWriter{dialed, s.server.Stopping()}
	defer conn.Close()
	defer closeWith(o.whileReachable(), conn)()
	if _, err := conn.Write(read); err != nil {
		return fmt.Errorf("proxy client to member %s: %w", member, err)
	}
	o.proxied.Add(1)
	defer o.proxied.Add(-1)
	var back sync.WaitGroup
	back.Go(func() { _ = replica.Pipe(client, conn) }) // the other member logs how it ends
	_ = replica.Pipe(conn, client)
	back.Wait()
	return nil
}

// serveProxied serves a client that a peer proxies. If the peer becomes unreachable, the connection ends as
// if the peer had crashed, so the client's Will Message is delayed to give it time to reconnect.
func (s *Set) serveProxied(from *peer, p *proxiedClient, conn net.Conn) error {
	relay := &interruptible{Conn: conn}
	client, err := p.wrap(relay)
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	defer context.AfterFunc(from.whileReachable(), func() {
		if from.ctx.Err() == nil { // at a shutdown the server disconnects its clients itself
			relay.interrupt()
		}
	})()
	return s.server.EstablishConnection(p.Listener, client)
}

// wrap makes a connection from a peer look like the client's own.
func (p *proxiedClient) wrap(conn net.Conn) (net.Conn, error) {
	c := &proxiedConn{Conn: conn, sent: newChunkReader(conn), remote: p.Remote.addr(), local: p.Local.addr(), elsewhere: p.Elsewhere, name: p.CertificateName}
	if !p.TLS {
		return c, nil
	}
	state := tls.ConnectionState{HandshakeComplete: true, ServerName: p.ServerName}
	for _, raw := range p.Chain {
		cert, err := x509.ParseCertificate(raw)
		if err != nil {
			return nil, fmt.Errorf("certificate of proxied client: %w", err)
		}
		state.PeerCertificates = append(state.PeerCertificates, cert)
	}
	if len(p.Chain) > 0 {
		state.VerifiedChains = [][]*x509.Certificate{state.PeerCertificates}
	}
	return &proxiedTLSConn{c, state}, nil
}

// proxiedConn is a client's connection at the member that has its session. It hides the underlying
// connection, whose certificate is the peer's.
type proxiedConn struct {
	net.Conn
	sent            *chunkReader
	remote, local   net.Addr
	elsewhere, name string
}

func (*proxiedConn) wasHandedOn() {}

// RemoteAddr returns the client's address.
func (c *proxiedConn) RemoteAddr() net.Addr { return c.remote }

// LocalAddr returns where the client has connected.
func (c *proxiedConn) LocalAddr() net.Addr { return c.local }

// Elsewhere is for package loopback.
func (c *proxiedConn) Elsewhere() string { return c.elsewhere }

// CertificateName is for package clientcert.
func (c *proxiedConn) CertificateName() string { return c.name }

// CloseWrite shuts down the sending side.
func (c *proxiedConn) CloseWrite() error { return closeWrite(c.Conn) }

// Read returns what the client has sent.
func (c *proxiedConn) Read(p []byte) (int, error) { return c.sent.Read(p) }

// proxiedTLSConn is the proxiedConn of a client that uses TLS to the proxying member.
type proxiedTLSConn struct {
	*proxiedConn
	state tls.ConnectionState
}

// ConnectionState returns what the other member has verified.
func (c *proxiedTLSConn) ConnectionState() tls.ConnectionState { return c.state }
