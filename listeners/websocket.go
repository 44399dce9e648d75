package listeners

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/gobwas/ws"

	"github.com/linnetmq/linnet/internal/wsdeflate"
)

// MQTT over WebSocket works in four steps:
//
//   - An httpListener (http.go) accepts the connection, handles the PROXY header and TLS, and passes it to an
//     http.Server. WebsocketHandler (websocket_handler.go) uses the caller's server instead.
//   - Websocket.upgrade validates path, origin and subprotocol, hijacks the connection and calls establish on
//     a new goroutine.
//   - WebsocketConn (wsconn.go) presents the frames as a byte stream, and answers ping and close frames.
//   - wsDecoder (wsdecoder.go) unmasks payloads in place in the caller's buffer, and wsWriter (wswriter.go)
//     writes one whole frame at a time under wsLock (wslock.go). If the handshake has negotiated compression,
//     wscompress.go passes the payloads through package wsdeflate.
//
// No data frame is ever buffered, so an idle connection holds no buffer and a declared frame length costs no
// memory. The reader never waits for a writer to send a pong.

// subprotocols are the names of MQTT in a WebSocket handshake, the preferred one
// first. The second one belongs to MQTT 3.1.
var subprotocols = []string{"mqtt", "mqttv3.1"}

// Websocket accepts MQTT over WebSocket. It hands over *WebsocketConn.
type Websocket struct {
	httpListener
	gate           gate
	originLogLimit logLimiter           // for requests rejected because of their Origin
	establish      func(net.Conn) error // set by Serve before the first request
}

// NewWebsocket returns a listener for MQTT over WebSocket at addr, with TLS if
// cfg has a TLSConfig. Clients must ask for the subprotocol "mqtt" (or
// "mqttv3.1"). Only Config.WebsocketPath upgrades, "/mqtt" by default; other
// requests go to Config.WebsocketPages. Without it /healthz answers 200, for
// proxies' health checks.
//
// A browser reports which page opened a connection. The page's host name must be
// the one the request was sent to (ports are ignored, since this listener serves
// no pages itself), or the page's origin must be in Config.WebsocketOrigins. All
// names and addresses of localhost are one host. Otherwise any page on the web
// could talk to a broker on localhost.
func NewWebsocket(id, addr string, cfg *Config) *Websocket {
	l := &Websocket{}
	l.build(id, protocolName(cfg, "ws", "wss"), addr, cfg, http.HandlerFunc(l.upgrade))
	l.srv.ConnState = l.closeLateConn
	return l
}

// Serve accepts connections until Close and then returns nil, once every call
// of establish has returned. It calls establish once per upgraded connection, on
// a goroutine of its own; establish owns the connection and closes it.
func (l *Websocket) Serve(establish func(net.Conn) error) error {
	l.establish = establish
	err := l.serveHTTP()
	if errors.Is(err, errNotListening) {
		return err // Serve may be called again after Listen
	}
	l.gate.shut()
	return err
}

// Close stops accepting and closes connections that are not upgraded yet; those handed over stay open. It
// does not wait, and a second call does nothing.
func (l *Websocket) Close(ctx context.Context) error {
	return errors.Join(l.acceptor.Close(ctx), l.srv.Close())
}

// closeLateConn closes a connection that reached the HTTP server while Close was closing the others.
func (l *Websocket) closeLateConn(conn net.Conn, state http.ConnState) {
	l.trackState(conn, state)
	if state == http.StateNew && l.isClosed() {
		conn.Close() // not upgraded, nobody waits for it
	}
}

// upgrade handles one HTTP request. An upgraded connection continues on a new goroutine, so that the
// request's memory is freed.
func (l *Websocket) upgrade(w http.ResponseWriter, r *http.Request) {
	switch {
	case wantsWebsocket(r) && (l.hasMQTT(r.URL.Path) || l.cfg.WebsocketPages == nil):
	case l.cfg.WebsocketPages != nil:
		l.cfg.WebsocketPages.ServeHTTP(w, r)
		return
	case r.URL.Path == "/healthz":
		if l.cfg.Healthy != nil && !l.cfg.Healthy(r.Context()) {
			http.Error(w, "clients cannot be served now", http.StatusServiceUnavailable)
		}
		return
	}
	source, protocol, refusal := l.check(r)
	if refusal != nil {
		quiet := &l.logLimit
		if refusal.status == http.StatusForbidden {
			quiet = &l.originLogLimit
		}
		l.refuseWithLimiter(quiet, source, refusal)
		if refusal.status == http.StatusUpgradeRequired {
			w.Header().Set("Upgrade", "websocket")
			w.Header().Set("Connection", "Upgrade")
		}
		http.Error(w, refusal.reason, refusal.status)
		return
	}
	if !l.gate.enter() {
		http.Error(w, "the listener is closing", http.StatusServiceUnavailable)
		return
	}
	conn, err := l.hijack(w, r, protocol)
	if err != nil {
		l.gate.leave()
		l.refuse(source, err)
		return
	}
	if _, named := source.(forwardedAddr); named {
		conn.source = source
	}
	go func() { //arch:ok ends when establish returns; Serve waits for it through the gate
		defer l.gate.leave()
		if err := l.establish(conn); err != nil {
			l.log.Debug("connection closed", "listener", l.id, "remote", conn.RemoteAddr().String(), "err", err)
		}
	}()
}

// hijack does the WebSocket handshake and takes the connection from the server.
func (l *Websocket) hijack(w http.ResponseWriter, r *http.Request, protocol string) (*WebsocketConn, error) {
	upgrader := ws.HTTPUpgrader{
		Timeout:  l.cfg.HandshakeTimeout,
		Protocol: func(offered string) bool { return offered == protocol },
	}
	var deflate *wsdeflate.Negotiation
	if l.cfg.WebsocketCompression {
		deflate = new(wsdeflate.Negotiation)
		upgrader.Negotiate = deflate.Negotiate
	}
	conn, rw, _, err := upgrader.Upgrade(r, w)
	if err != nil {
		if conn != nil {
			conn.Close() // any error response has been sent
		}
		return nil, fmt.Errorf("WebSocket upgrade: %w", err)
	}
	if heard, ok := conn.(*sniffConn); ok {
		conn = heard.Conn
	}
	early, _ := rw.Reader.Peek(rw.Reader.Buffered()) // cannot fail: the bytes are buffered
	if _, secure := conn.(*tls.Conn); !secure {      // a tls.Conn already wraps a rawTransport
		conn = &rawTransport{Conn: conn}
	}
	c := newWebsocketConn(conn, early)
	c.from = provenanceOf(r, l.cfg.ProxyTrusted)
	if deflate != nil && deflate.MessageSize > 0 {
		c.enableCompression(deflate.MessageSize, l.cfg.maxPacketSize())
	}
	return c, nil
}

// wsRefusal describes why a request is not upgraded.
type wsRefusal struct {
	status int
	reason string
	remedy string // logged, but not sent to the client
}

// Error returns the reason and what the operator can do.
func (r *wsRefusal) Error() string { return r.reason + r.remedy }

// check validates a request. It returns the client's address, as reported by a trusted proxy if there is one,
// and the subprotocol to use.
func (l *Websocket) check(r *http.Request) (source net.Addr, protocol string, refusal *wsRefusal) {
	source = addrOf(r.RemoteAddr)
	if !l.cfg.ProxyProtocol {
		named, err := forwardedFor(r, l.cfg.ProxyTrusted)
		if err != nil {
			return source, "", &wsRefusal{http.StatusBadRequest, err.Error(), ""}
		}
		if named != nil {
			source = named
		}
	}
	if path := l.cfg.WebsocketPath; !l.hasMQTT(r.URL.Path) {
		return source, "", &wsRefusal{http.StatusNotFound, "MQTT over WebSocket is not available at this path", fmt.Sprintf(": the request was for %q, but the path is %s", r.URL.Path, path)}
	}
	if !wantsWebsocket(r) {
		return source, "", &wsRefusal{http.StatusUpgradeRequired, "this endpoint accepts only MQTT over WebSocket", ""}
	}
	if origins := r.Header.Values("Origin"); !originAllowed(origins, r.Host, l.cfg.WebsocketOrigins) {
		return source, "", &wsRefusal{http.StatusForbidden, "this origin is not allowed to connect", fmt.Sprintf(": the page's origin is %q, but the request was for %q; add "+
			"the origin to the listener's origins, or configure the proxy to forward the Host header", origins, r.Host)}
	}
	if protocol = chooseProtocol(r.Header.Values("Sec-Websocket-Protocol")); protocol == "" {
		return source, "", &wsRefusal{http.StatusBadRequest, "the client must offer the subprotocol mqtt", ""} // [MQTT-6.0.0-3]
	}
	return source, protocol, nil
}

// hasMQTT reports whether MQTT is spoken at a path.
func (l *Websocket) hasMQTT(path string) bool {
	return l.cfg.WebsocketPath == "*" || path == l.cfg.WebsocketPath
}

func wantsWebsocket(r *http.Request) bool {
	return strings.EqualFold(r.Header.Get("Upgrade"), "websocket")
}

// chooseProtocol returns the subprotocol to speak, "" if the client offers none
// of ours [MQTT-6.0.0-3], [MQTT-6.0.0-4].
func chooseProtocol(headers []string) string {
	var offered []string
	for _, header := range headers {
		for name := range strings.SplitSeq(header, ",") {
			offered = append(offered, strings.TrimSpace(name))
		}
	}
	for _, name := range subprotocols {
		if slices.Contains(offered, name) {
			return name
		}
	}
	return ""
}

// originAllowed reports whether a request to host with these Origin headers may
// connect. Without an Origin it is not a browser.
func originAllowed(origins []string, host string, allowed []string) bool {
	if len(origins) == 0 || slices.Contains(allowed, "*") {
		return true
	}
	if len(origins) > 1 {
		return false
	}
	origin := origins[0]
	for _, entry := range allowed {
		if strings.EqualFold(entry, origin) {
			return true
		}
	}
	u, err := url.Parse(origin)
	if err != nil || u.Hostname() == "" {
		return false
	}
	asked := &url.URL{Host: host}
	return strings.EqualFold(u.Hostname(), asked.Hostname()) || localHost(u) && localHost(asked)
}

// gate is a WaitGroup that rejects new entries once it is shut.
type gate struct {
	inside sync.WaitGroup

	mu     sync.Mutex
	closed bool
}

// enter returns false when the gate is shut; otherwise leave must follow.
func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.inside.Add(1)
	return true
}

func (g *gate) leave() { g.inside.Done() }

// shut closes the gate and waits for all matching calls of leave.
func (g *gate) shut() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.inside.Wait()
}
