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
func (s *followerAPI) handleShared(listener string, client net.Conn) error {
	relay := s.gateway.relay
	ctx, cancel := context.WithTimeout(relay.ctx, leaderDialTimeout)
	node, leader, err := relay.dialLeader(ctx)
	cancel()
	if err == nil {
		return relay.connect(listener, client, node, leader)
	}
	peeked := &peekedConn{Conn: client}
	stop := context.AfterFunc(relay.ctx, func() { _ = client.Close() })
	_ = client.SetReadDeadline(time.Now().Add(relayTimeout)) // on error the read fails
	r, err := http.ReadRequest(bufio.NewReader(io.TeeReader(io.LimitReader(client, maxPeekBytes), &peeked.start)))
	_ = client.SetReadDeadline(time.Time{})
	stop()
	if err != nil || r.Header.Get("Upgrade") != "" || r.URL.Path == "/healthz" && !r.URL.Query().Has("live") && !s.gateway.links.healthy(relay.ctx) {
		return relay.forward(listener, peeked)
	}
	return s.serveLocally(peeked)
}

// peekedConn is a connection whose first bytes are read a second time.
type peekedConn struct {
	net.Conn
	start bytes.Buffer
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
