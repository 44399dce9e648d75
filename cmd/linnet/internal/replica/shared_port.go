package replica

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"
)

// maxPeekBytes bounds the request header that handleShared reads.
const maxPeekBytes = 64 << 10

// handleShared serves a connection to a WebSocket listener that shares its port with the management API. While there is
// no leader, this node answers the API's requests, and MQTT clients wait. So does /healthz, which load balancers use on
// this port, unless it is the liveness probe or an election is under way.
//
// The leader does not know that this node is draining or refuses a listener, so the node then also reads the request first.
func (s *followerAPI) handleShared(listener string, client net.Conn) error {
	relay, links := s.gateway.relay, s.gateway.links
	ctx, cancel := context.WithTimeout(relay.ctx, leaderDialTimeout)
	node, leader, err := relay.dialLeader(ctx)
	cancel()
	canRelay, unready := err == nil && links.check.refusal(listener) == nil, links.check.unready() != nil
	if canRelay && !unready && !links.draining.Load() {
		return relay.connect(listener, client, node, leader)
	}
	if err == nil {
		_ = leader.Close() // nothing has been sent
	}
	peeked := &peekedConn{Conn: client}
	r, err := peeked.readRequest(relay.ctx)
	switch {
	case err != nil || r.Header.Get("Upgrade") != "":
		if links.draining.Load() {
			return errors.Join(errDraining, client.Close())
		}
	case r.URL.Path == "/healthz" && !r.URL.Query().Has("live"):
		if unready || links.healthy(relay.ctx) {
			return s.serveLocally(peeked)
		}
	case !canRelay:
		return s.serveLocally(peeked)
	}
	return relay.forward(listener, peeked)
}

// peekedConn is a connection whose first bytes are read a second time.
type peekedConn struct {
	net.Conn
	start bytes.Buffer
}

// readRequest returns the header of the first request, without consuming it.
func (c *peekedConn) readRequest(ctx context.Context) (*http.Request, error) {
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	_ = c.SetReadDeadline(time.Now().Add(relayTimeout)) // on error the read fails
	r, err := http.ReadRequest(bufio.NewReader(io.TeeReader(io.LimitReader(c.Conn, maxPeekBytes), &c.start)))
	_ = c.SetReadDeadline(time.Time{})
	return r, err
}

// Read implements net.Conn.
func (c *peekedConn) Read(p []byte) (int, error) {
	if c.start.Len() > 0 {
		return c.start.Read(p)
	}
	return c.Conn.Read(p)
}

// CloseWrite shuts down the sending side.
func (c *peekedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
