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

// passenger is what the member that has accepted a client knows of its connection. The member that has
// the session decides whether it gets in, by the rules of the listener with the same ID.
type passenger struct {
	Listener  string  `json:"listener"`
	Remote    address `json:"remote"`
	Local     address `json:"local"`
	Elsewhere string  `json:"elsewhere,omitempty"` // why it is no client of that machine

	TLS             bool     `json:"tls,omitempty"`
	ServerName      string   `json:"server_name,omitempty"`
	Chain           [][]byte `json:"chain,omitempty"`            // its verified certificate, up to the authority
	CertificateName string   `json:"certificate_name,omitempty"` // as a proxy has passed it on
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

func passengerOf(listener string, client net.Conn) *passenger {
	p := &passenger{Listener: listener, Remote: addressOf(client.RemoteAddr()), Local: addressOf(client.LocalAddr()), Elsewhere: loopback.Elsewhere(client)}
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

// handOn implements mqtt.MembersOptions.HandOn: it copies between a client and the member that has its
// session, until one of them ends or that member falls silent.
func (s *Set) handOn(member string, c *mqtt.Client, read []byte) error {
	client, o := c.Conn(), s.named(member)
	if _, twice := client.(interface{ wasHandedOn() }); twice || o == nil {
		return fmt.Errorf("its session has moved to member %s meanwhile", member)
	}
	dialed, err := s.dial(o, hello{Purpose: forClient, Client: passengerOf(c.Listener(), client)})
	if err != nil {
		return fmt.Errorf("hand it on to member %s: %w", member, err)
	}
	conn := &carrier{dialed, s.server.Stopping()}
	defer conn.Close()
	defer closeWith(o.untilSilent(), conn)()
	if _, err := conn.Write(read); err != nil {
		return fmt.Errorf("hand it on to member %s: %w", member, err)
	}
	o.handedOn.Add(1)
	defer o.handedOn.Add(-1)
	var back sync.WaitGroup
	back.Go(func() { _ = replica.Pass(client, conn) }) // the other member logs how it ends
	_ = replica.Pass(conn, client)
	back.Wait()
	return nil
}

// takeClient serves a client that another member has handed on. If that member falls silent, the connection
// ends as if that member had crashed, so the client's Will Message waits for its return.
func (s *Set) takeClient(from *other, p *passenger, conn net.Conn) error {
	relay := &interruptible{Conn: conn}
	client, err := p.on(relay)
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	defer context.AfterFunc(from.untilSilent(), func() {
		if from.ctx.Err() == nil { // at a shutdown the server disconnects its clients itself
			relay.interrupt()
		}
	})()
	return s.server.EstablishConnection(p.Listener, client)
}

// on returns a connection from another member as the client's own.
func (p *passenger) on(conn net.Conn) (net.Conn, error) {
	c := &handedConn{Conn: conn, sent: newPieces(conn), remote: p.Remote.addr(), local: p.Local.addr(), elsewhere: p.Elsewhere, name: p.CertificateName}
	if !p.TLS {
		return c, nil
	}
	state := tls.ConnectionState{HandshakeComplete: true, ServerName: p.ServerName}
	for _, raw := range p.Chain {
		cert, err := x509.ParseCertificate(raw)
		if err != nil {
			return nil, fmt.Errorf("the certificate of a client that was handed on: %w", err)
		}
		state.PeerCertificates = append(state.PeerCertificates, cert)
	}
	if len(p.Chain) > 0 {
		state.VerifiedChains = [][]*x509.Certificate{state.PeerCertificates}
	}
	return &handedTLSConn{c, state}, nil
}

// handedConn is a client's connection at the member that has its session. It hides the connection
// inside, whose certificate is the other member's.
type handedConn struct {
	net.Conn
	sent            *pieces
	remote, local   net.Addr
	elsewhere, name string
}

func (*handedConn) wasHandedOn() {}

// RemoteAddr returns the client's address.
func (c *handedConn) RemoteAddr() net.Addr { return c.remote }

// LocalAddr returns where the client has connected.
func (c *handedConn) LocalAddr() net.Addr { return c.local }

// Elsewhere is for package loopback.
func (c *handedConn) Elsewhere() string { return c.elsewhere }

// CertificateName is for package clientcert.
func (c *handedConn) CertificateName() string { return c.name }

// CloseWrite tells the client that nothing more comes.
func (c *handedConn) CloseWrite() error { return closeWrite(c.Conn) }

// Read returns what the client has sent.
func (c *handedConn) Read(p []byte) (int, error) { return c.sent.Read(p) }

// handedTLSConn is that of a client that speaks TLS with the other member.
type handedTLSConn struct {
	*handedConn
	state tls.ConnectionState
}

// ConnectionState returns what the other member has verified.
func (c *handedTLSConn) ConnectionState() tls.ConnectionState { return c.state }
