package listeners

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/syserr"
)

// errClosedEarly marks refusals that are routine, such as a health probe that
// connects and leaves: counted, but logged only at debug level.
var errClosedEarly = errors.New("the peer disconnected without sending any data")

// preparation holds the steps between accepting a connection and passing it to the server.
type preparation struct {
	proxy     *proxyPolicy // nil without PROXY protocol
	tls       *tls.Config  // nil without TLS
	timeout   time.Duration
	admission *admission
	// handshakes is nil without TLS.
	handshakes *handshakeLimiter
	// wrongPort checks whether a client's first bytes belong to another protocol. If so, it returns the
	// response to send and the error to log; otherwise both are nil.
	wrongPort func(first []byte) (answer []byte, err error)
}

// firstBytes is how many bytes are used to identify the protocol: enough for a CONNECT up to its version.
const firstBytes = 16

// newPreparation derives the steps from a validated cfg.
func newPreparation(cfg *Config, alpn string) (preparation, error) {
	p := preparation{timeout: cfg.HandshakeTimeout}
	if cfg.ProxyProtocol {
		p.proxy = &proxyPolicy{trusted: cfg.ProxyTrusted, certificates: cfg.ProxyCertificates}
	}
	if cfg.TLSConfig != nil {
		var err error
		if p.tls, err = serverTLS(cfg.TLSConfig, alpn); err != nil {
			return preparation{}, err
		}
	}
	return p, nil
}

func (p *preparation) needed() bool { return p.proxy != nil || p.tls != nil }

// run reads the PROXY header and does the TLS handshake, as far as configured.
// It does not close raw when it fails. After a failed handshake, it also returns the connection, for the client's address.
func (p *preparation) run(raw net.Conn) (net.Conn, error) {
	conn := raw
	if p.proxy != nil {
		err := withDeadline(raw, p.timeout, func() (err error) {
			conn, err = p.proxy.accept(raw, p.timeout)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("PROXY protocol: %w", err)
		}
	}
	if p.tls != nil {
		if err := p.admission.enter(conn); err != nil {
			return nil, err
		}
		defer p.admission.leave(conn)
		under := &rawTransport{Conn: conn, first: []byte{}}
		secured := tls.Server(under, p.tls)
		if err := withDeadline(under, p.timeout, func() error { return p.handshakes.run(secured, under) }); err != nil {
			gone := errors.Is(err, io.EOF) || errors.Is(err, syserr.ECONNRESET)
			if gone && secured.ConnectionState().Version == 0 || errors.Is(err, errGaveUp) { // the client left before the ServerHello
				return nil, errClosedEarly
			}
			if _, ok := errors.AsType[tls.RecordHeaderError](err); ok && under.first != nil {
				err = p.noTLS(conn, under.first[:min(len(under.first), firstBytes)], err)
			}
			return conn, fmt.Errorf("TLS handshake: %w", err)
		}
		// An ACME challenge ends with its handshake (RFC 8737, 4), which has not verified the client.
		if secured.ConnectionState().NegotiatedProtocol == "acme-tls/1" {
			return nil, errClosedEarly
		}
		conn = secured
	}
	return conn, nil
}

// noTLS identifies the protocol of a client that starts without TLS, and answers it.
func (p *preparation) noTLS(conn net.Conn, first []byte, err error) error {
	if couldBeProxy(first) {
		return errors.New("received a PROXY protocol header, which this listener does not expect; set proxy_protocol on the listener, or disable the header in the proxy")
	}
	answer, wrong := p.wrongPort(first)
	if wrong == nil {
		return err
	}
	_, _ = conn.Write(answer) // a peer that is gone needs no answer
	return wrong
}

// withDeadline runs f while conn has a deadline, which is removed afterward.
func withDeadline(conn net.Conn, timeout time.Duration, f func() error) error {
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return fmt.Errorf("set deadline: %w", err)
	}
	if err := f(); err != nil {
		return err
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return fmt.Errorf("remove deadline: %w", err)
	}
	return nil
}

// serverTLS returns a copy of user's config that is fit for a listener: TLS 1.2
// at least, and alpn as the protocol name when usernames none. For HTTP
// ("http/1.1") it also ensures that HTTP/2, which cannot carry a WebSocket
// here, is not negotiated.
func serverTLS(user *tls.Config, alpn string) (*tls.Config, error) {
	if user == nil {
		return nil, errors.New("TLSConfig is missing; set Config.TLSConfig with a certificate, or use a listener without TLS")
	}
	if len(user.Certificates) == 0 && user.GetCertificate == nil && user.GetConfigForClient == nil {
		return nil, errors.New("TLSConfig has no certificate; set Certificates or GetCertificate")
	}
	cfg := user.Clone()
	cfg.MinVersion = max(cfg.MinVersion, tls.VersionTLS12)
	if alpn == alpnHTTP {
		cfg.NextProtos = slices.DeleteFunc(slices.Clone(cfg.NextProtos), func(name string) bool { return name == "h2" })
		if !slices.Contains(cfg.NextProtos, alpn) {
			cfg.NextProtos = append(cfg.NextProtos, alpn)
		}
	} else if len(cfg.NextProtos) == 0 {
		cfg.NextProtos = []string{alpn}
	}
	return cfg, nil
}
