package client

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/gobwas/ws"

	"github.com/linnetmq/linnet/internal/wsdeflate"
)

// Dial connects to o.URL and returns when the server has accepted the client.
// The connection outlives ctx. A refusal is a *RefusedError.
func Dial(ctx context.Context, o Options) (*Client, error) {
	t, err := ParseURL(o.URL)
	if err != nil {
		return nil, err
	}
	if o, err = o.withDefaults(); err != nil {
		return nil, err
	}
	if t.HasUser && o.Username == "" && !o.UsernameFlag {
		o.Username, o.UsernameFlag = t.Username, true
	}
	if t.HasPass && len(o.Password) == 0 && !o.PasswordFlag {
		o.Password, o.PasswordFlag = []byte(t.Password), true
	}
	ctx, cancel := context.WithTimeoutCause(ctx, o.Timeout, fmt.Errorf("no response within %s", o.Timeout))
	defer cancel()
	t.DialQUIC, t.Compress = o.DialQUIC, o.Compress
	conn, err := t.Dial(ctx, new(net.Dialer), o.TLS)
	if mismatch, ok := errors.AsType[x509.HostnameError](err); ok {
		return nil, fmt.Errorf("%w; connect using a name in the certificate, or create a certificate for %s with linnet certs --host %s", err, mismatch.Host, mismatch.Host)
	}
	if err != nil {
		return nil, err
	}
	c, err := Connect(ctx, conn, o)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", t.Address, err)
	}
	return c, nil
}

// Dial opens the stream that carries MQTT. A nil config means the system's certificate
// authorities; if it has no server name, the URL's host is used.
func (t *Target) Dial(ctx context.Context, d *net.Dialer, config *tls.Config) (net.Conn, error) {
	conn, err := t.dial(ctx, d, config)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", t.Address, contextCause(ctx, unwrapDialError(err)))
	}
	return conn, nil
}

func (t *Target) dial(ctx context.Context, d *net.Dialer, config *tls.Config) (net.Conn, error) {
	switch t.Scheme {
	case "unix":
		return d.DialContext(ctx, "unix", t.Address)
	case "mqtts":
		secure := tls.Dialer{NetDialer: d, Config: config}
		conn, err := secure.DialContext(ctx, "tcp", t.Address)
		return conn, explainTLSError(err)
	case "ws", "wss":
		return t.dialWebSocket(ctx, d, config)
	case "quic":
		return t.dialQUIC(ctx, d, config)
	default:
		return d.DialContext(ctx, "tcp", t.Address)
	}
}

// DialFunc opens a stream to "host:port". from is the local address to use, or nil for any.
type DialFunc = func(ctx context.Context, address string, from net.IP, config *tls.Config) (net.Conn, error)

func (t *Target) dialQUIC(ctx context.Context, d *net.Dialer, config *tls.Config) (net.Conn, error) {
	if t.DialQUIC == nil {
		return nil, errors.New("QUIC is not supported here")
	}
	var from net.IP
	if local, ok := d.LocalAddr.(*net.TCPAddr); ok {
		from = local.IP
	}
	return t.DialQUIC(ctx, t.Address, from, config)
}

func (t *Target) dialWebSocket(ctx context.Context, tcp *net.Dialer, config *tls.Config) (net.Conn, error) {
	reason := ""
	d := ws.Dialer{
		Protocols: []string{"mqtt"}, TLSConfig: config, NetDial: tcp.DialContext,
		OnStatusError: func(_ int, _ []byte, answer io.Reader) { reason = responseReason(answer) },
	}
	if t.Compress {
		d.Extensions = wsdeflate.Offer()
	}
	conn, buffered, handshake, err := d.Dial(ctx, t.Scheme+"://"+t.Address+t.Path)
	if status, ok := errors.AsType[ws.StatusError](err); ok {
		return nil, fmt.Errorf("the server returned HTTP %d instead of a WebSocket upgrade at %s%s", int(status), t.Path, reason)
	}
	if err != nil {
		return nil, explainTLSError(err)
	}
	if handshake.Protocol != "mqtt" { // [MQTT-6.0.0-4]
		conn.Close() // the error that matters is this one
		return nil, errors.New("the WebSocket server does not support the mqtt subprotocol")
	}
	c := newWebSocketConn(conn, buffered)
	switch {
	case len(handshake.Extensions) == 0:
	case t.Compress && wsdeflate.Honors(handshake.Extensions):
		c.inflater = wsdeflate.NewInflater(maxPacketSize)
	case t.Compress: // the server would compress in a way that was not offered
		conn.Close()
		plain := *t
		plain.Compress = false
		return plain.dialWebSocket(ctx, tcp, config)
	}
	return c, nil
}

// maxPacketSize is the limit of MQTT, and the client's own (MQTT 5.0, 2.1.4).
const maxPacketSize = 268_435_455 + 5

// maxReasonBytes limits how much of an HTTP response body an error includes.
const maxReasonBytes = 200

// responseReason returns the first line of a plain text HTTP response body, as a suffix for an error message,
// or "".
func responseReason(answer io.Reader) string {
	resp, err := http.ReadResponse(bufio.NewReader(answer), nil)
	if err != nil || !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/plain") {
		return ""
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxReasonBytes)) // a partial body is good enough
	_ = resp.Body.Close()                                            // read-only, so the error does not matter
	if line, _, _ := strings.Cut(string(text), "\n"); line != "" {
		return ": " + line
	}
	return ""
}

// explainTLSError returns a more helpful error if the server does not seem to use TLS.
func explainTLSError(err error) error {
	if _, other := errors.AsType[tls.RecordHeaderError](err); other {
		return ErrNoTLS
	}
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("the server closed the connection during the TLS handshake; it may not use TLS on this port: %w", err)
	}
	return err
}

// unwrapDialError strips the error wrapper that only repeats the operation and the address.
func unwrapDialError(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return op.Err
	}
	return err
}

// contextCause returns the cause of ctx if ctx is done, and err otherwise.
func contextCause(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// ErrHungUp means that the server has closed an established connection without a DISCONNECT.
var ErrHungUp = errors.New("the remote broker closed the connection")
