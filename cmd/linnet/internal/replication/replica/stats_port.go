package replica

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
)

// statsPort serves an http listener. The leader answers every path with its statistics, so it is also used for health checks.
// A node that cannot serve clients answers those itself.
type statsPort struct {
	gateway  *gateway
	listener *config.Listener
	tls      func() (*tls.Config, error)
}

func newStatsPort(g *gateway, o *Listeners, l *config.Listener) *statsPort {
	return &statsPort{g, l, sync.OnceValues(func() (*tls.Config, error) {
		certs, err := certificates.NewWithTickets(o.Config, l, nil, o.ACME, func() {}, o.Log)
		if err != nil {
			o.Log.Error("cannot answer health checks without the leader", "listener", l.ID, "err", err)
			return nil, err
		}
		return certs.Config(), nil
	})}
}

// handle serves one connection.
func (p *statsPort) handle(conn net.Conn) error {
	g, l := p.gateway, p.listener
	probe, client := g.peekProbe(l, conn)
	if probe != nil {
		if g.relayProbe(l.ID, probe, client) {
			return nil
		}
		return errors.Join(p.respond(client, probe), client.Close())
	}
	if relayed, _, err := g.relayIfReady(l.ID, client); relayed {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(g.relay.ctx, func() { _ = client.Close() })()
	if l.Secure() {
		return p.handleTLS(client)
	}
	peeked := &peekedConn{Conn: client}
	r, err := peeked.readRequest(g.relay.ctx, l)
	if err != nil {
		return err
	}
	isProbe := r.URL.Path == "/healthz" || r.URL.Path == "/readyz"
	if !isProbe && !g.links.draining.Load() && g.links.healthy(g.relay.ctx) { // an election is under way
		return g.relay.forward(l.ID, peeked)
	}
	return p.respond(client, r)
}

func (p *statsPort) handleTLS(client net.Conn) error {
	secure, err := p.tls()
	if err != nil {
		return err
	}
	if client, err = acceptProxy(p.listener, client); err != nil {
		return err
	}
	conn := tls.Server(client, secure)
	r, err := readRequest(conn)
	if err != nil {
		return err
	}
	return p.respond(conn, r)
}

func (p *statsPort) respond(conn net.Conn, r *http.Request) error {
	if r.URL.Path != "/healthz" || !p.gateway.passesHealthCheck(r) {
		return writeResponse(conn, r, http.StatusServiceUnavailable, p.gateway.whyUnavailable()+"\n")
	}
	return writeResponse(conn, r, http.StatusOK, "")
}

// writeResponse writes the last response of a connection.
func writeResponse(conn net.Conn, r *http.Request, status int, text string) error {
	response := http.Response{
		StatusCode: status, ProtoMajor: 1, ProtoMinor: 1, Request: r, Close: true, Header: http.Header{"Content-Type": {"text/plain; charset=utf-8"}},
		ContentLength: int64(len(text)), Body: io.NopCloser(strings.NewReader(text)),
	}
	_ = conn.SetWriteDeadline(time.Now().Add(relayTimeout)) // on error the write fails
	return response.Write(conn)
}

// passesHealthCheck answers /healthz on a port that load balancers check. The liveness probe always passes.
func (g *gateway) passesHealthCheck(r *http.Request) bool {
	return r.URL.Query().Has("live") || g.links.healthy(r.Context())
}

// whyUnavailable explains a 503 response to a client that has not logged in.
func (g *gateway) whyUnavailable() string {
	switch {
	case g.links.draining.Load():
		return errDraining.Error()
	case g.links.check.unready() != nil:
		return "a listener of this edge node does not match the leader's; see its log, or ask a data node"
	case g.links.unready() != nil:
		return errJoining.Error()
	}
	return "this node cannot reach a cluster leader; see its log, or ask another node"
}
