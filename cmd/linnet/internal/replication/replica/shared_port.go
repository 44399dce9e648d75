package replica

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/listeners"
)

// maxPeekBytes bounds the request header that a node reads itself.
const maxPeekBytes = 64 << 10

// handleShared serves a connection to a WebSocket listener that shares its port with the management API. While there is
// no leader, this node answers the API's requests and health checks, and MQTT clients wait.
func (s *followerAPI) handleShared(l *config.Listener, conn net.Conn) error {
	g := s.gateway
	probe, client := g.peekProbe(l, conn)
	if probe != nil {
		if g.relayProbe(l.ID, probe, client) {
			return nil
		}
		return s.serveShared(l, client)
	}
	relayed, canRelay, err := g.relayIfReady(l.ID, client)
	if relayed {
		return err
	}
	peeked := &peekedConn{Conn: client}
	r, err := peeked.readRequest(g.relay.ctx, l)
	switch {
	case errors.Is(err, errProxyHeader):
		return errors.Join(err, client.Close())
	case err != nil || r.Header.Get("Upgrade") != "":
		if g.links.draining.Load() {
			return errors.Join(errDraining, client.Close())
		}
	case !canRelay || r.URL.Path == "/healthz" && g.links.unready() != nil:
		return s.serveShared(l, peeked)
	}
	return g.relay.forward(l.ID, peeked)
}

// serveShared is serveLocally for a connection that may start with a PROXY header.
func (s *followerAPI) serveShared(l *config.Listener, client net.Conn) error {
	conn, err := acceptProxy(l, client)
	if err != nil {
		return errors.Join(err, client.Close())
	}
	return s.serveLocally(conn)
}

// relayIfReady relays a connection until it ends, unless there is no leader, or this node is draining or refuses a listener,
// which the leader does not know. canRelay reports whether the leader could serve the connection.
func (g *gateway) relayIfReady(listener string, client net.Conn) (relayed, canRelay bool, err error) {
	ctx, cancel := context.WithTimeout(g.relay.ctx, leaderDialTimeout)
	node, leader, err := g.relay.dialLeader(ctx)
	cancel()
	if err != nil {
		return false, false, err
	}
	canRelay = g.links.check.refusal(listener) == nil
	if canRelay && g.links.check.unready() == nil && !g.links.draining.Load() {
		return true, true, g.relay.connect(listener, client, node, leader)
	}
	return false, canRelay, leader.Close()
}

var errProxyHeader = errors.New("cannot identify the client")

// acceptProxy consumes the PROXY header, if the listener expects one. The error matches errProxyHeader.
func acceptProxy(l *config.Listener, conn net.Conn) (net.Conn, error) {
	if !l.ProxyProtocol {
		return conn, nil
	}
	trusted, err := l.TrustedProxies()
	if err == nil {
		conn, err = listeners.AcceptProxied(conn, trusted, relayTimeout)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errProxyHeader, err)
	}
	return conn, nil
}

// peekedConn is a connection whose first bytes are read a second time.
type peekedConn struct {
	net.Conn
	start     bytes.Buffer
	recording bool // Read appends to start
}

// readRequest returns the header of the first request, without consuming it or the PROXY header.
func (c *peekedConn) readRequest(ctx context.Context, l *config.Listener) (*http.Request, error) {
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	c.recording = true
	defer func() { c.recording = false }()
	if _, err := acceptProxy(l, c); err != nil {
		return nil, err
	}
	return readRequest(c)
}

// readRequest reads the header of a request.
func readRequest(conn net.Conn) (*http.Request, error) {
	_ = conn.SetDeadline(time.Now().Add(relayTimeout)) // on error the read fails
	r, err := http.ReadRequest(bufio.NewReader(io.LimitReader(conn, maxPeekBytes)))
	_ = conn.SetDeadline(time.Time{})
	return r, err
}

// Read implements net.Conn.
func (c *peekedConn) Read(p []byte) (int, error) {
	if c.recording {
		return io.TeeReader(c.Conn, &c.start).Read(p)
	}
	if c.start.Len() > 0 {
		return c.start.Read(p)
	}
	return c.Conn.Read(p)
}

var _ conninfo.HalfCloser = (*peekedConn)(nil)

// CloseWrite shuts down the sending side.
func (c *peekedConn) CloseWrite() error { return conninfo.CloseWrite(c.Conn) }
