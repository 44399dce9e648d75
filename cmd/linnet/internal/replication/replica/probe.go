package replica

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// A relayed connection waits for a leader that hangs or is starting, and ends with one that stops. A check of /healthz is
// about this node and must do neither. So the node answers it. On a listener's port, it prefers a prompt 200 from the leader,
// whose response may have statistics.

// peekProbe returns the request if it is for /healthz, or else nil, and a connection that still has all input. It cannot
// look into TLS.
func (g *gateway) peekProbe(l *config.Listener, client net.Conn) (*http.Request, *peekedConn) {
	c := &peekedConn{Conn: client, recording: true}
	defer func() { c.recording = false }()
	if l.Secure() {
		return nil, c
	}
	defer context.AfterFunc(g.relay.ctx, func() { _ = c.Close() })()
	if _, err := acceptProxy(l, c); err != nil {
		return nil, c
	}
	_ = c.SetDeadline(time.Now().Add(relayTimeout)) // on error the read fails
	defer func() { _ = c.SetDeadline(time.Time{}) }()
	in := bufio.NewReader(io.LimitReader(c, maxPeekBytes))
	if !startsWith(in, "GET /healthz") && !startsWith(in, "HEAD /healthz") {
		return nil, c
	}
	if r, err := http.ReadRequest(in); err == nil && r.URL.Path == "/healthz" {
		return r, c
	}
	return nil, c
}

// startsWith does not wait for more input after a difference, because the client may not speak HTTP.
func startsWith(in *bufio.Reader, prefix string) bool {
	for n := range len(prefix) {
		if b, err := in.Peek(n + 1); err != nil || !strings.HasPrefix(prefix, string(b)) {
			return false
		}
	}
	return true
}

// probeTimeout is how long the leader may take. Together with healthWait, it is less than a second.
const probeTimeout = 300 * time.Millisecond

// relayProbe reports whether the client has been sent the leader's response, and closed.
func (g *gateway) relayProbe(listener string, r *http.Request, client *peekedConn) bool {
	if g.links.unready() != nil || g.links.check.refusal(listener) != nil { // the leader does not know that
		return false
	}
	ctx, cancel := context.WithTimeout(g.relay.ctx, probeTimeout)
	defer cancel()
	if g.links.check.has(listener) && !g.links.check.awaitCurrent(ctx) {
		return false
	}
	response, err := g.relay.fetchProbe(ctx, listener, r, client)
	if err != nil {
		return false
	}
	_ = client.SetWriteDeadline(time.Now().Add(relayTimeout)) // on error the write fails
	_, _ = client.Write(response)                             // the client has given up
	_ = client.Close()
	return true
}

// fetchProbe returns the leader's whole response, if its status is 200.
func (r *relay) fetchProbe(ctx context.Context, listener string, request *http.Request, client *peekedConn) ([]byte, error) {
	node, leader, err := r.dialLeader(ctx)
	if err != nil {
		return nil, err
	}
	defer leader.Close()
	deadline, _ := ctx.Deadline()
	if err := errors.Join(leader.SetDeadline(deadline), writeRelayHeader(leader, r.headerFor(listener, client, node))); err != nil {
		return nil, err
	}
	if _, err := leader.Write(client.start.Bytes()); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(bufio.NewReader(leader), request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	var whole bytes.Buffer
	response.Close = true // the next request must be inspected too
	err = response.Write(&whole)
	return whole.Bytes(), err
}
