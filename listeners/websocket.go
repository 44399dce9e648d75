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
)

// subprotocols are the names of MQTT in a WebSocket handshake, the preferred one
// first. The second one belongs to MQTT 3.1.
var subprotocols = []string{"mqtt", "mqttv3.1"}

// Websocket accepts MQTT over WebSocket. It hands over *WebsocketConn.
type Websocket struct {
	httpDoor
	gate      gate
	strangers quieter              // for pages of other origins
	establish func(net.Conn) error // set by Serve before the first request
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
	l.build(id, either(cfg, "ws", "wss"), addr, cfg, http.HandlerFunc(l.upgrade))
	l.srv.ConnState = l.cutLate
	return l
}

// Serve accepts connections until Close and then returns nil, once every call
// of establish has returned. It calls establish once per upgraded connection, on
// a goroutine of its own; establish owns the connection and closes it.
func (l *Websocket) Serve(establish func(net.Conn) error) error {
	l.establish = establish
	err := l.serveHTTP()
	if errors.Is(err, errNotListening) {
		return err // may still be served properly
	}
	l.gate.shut()
	return err
}

// Close stops accepting and cuts connections that are not upgraded yet; those
// handed over stay open. It does not wait, and a second call does nothing.
func (l *Websocket) Close(ctx context.Context) error {
	return errors.Join(l.acceptor.Close(ctx), l.srv.Close())
}

// cutLate closes a connection that reached the server while Close was sweeping it.
func (l *Websocket) cutLate(conn net.Conn, state http.ConnState) {
	l.follow(conn, state)
	if state == http.StateNew && l.isClosed() {
		conn.Close() // not upgraded, nobody waits for it
	}
}

// upgrade answers one HTTP request. The connection goes on in a goroutine of its
// own, so that the request's memory is given back.
func (l *Websocket) upgrade(w http.ResponseWriter, r *http.Request) {
	switch {
	case wantsWebsocket(r) && (l.hasMQTT(r.URL.Path) || l.cfg.WebsocketPages == nil):
	case l.cfg.WebsocketPages != nil:
		l.cfg.WebsocketPages.ServeHTTP(w, r)
		return
	case r.URL.Path == "/healthz":
		return // 200: a proxy asks whether the broker is there
	}
	source, protocol, refusal := l.check(r)
	if refusal != nil {
		quiet := &l.quiet
		if refusal.status == http.StatusForbidden {
			quiet = &l.strangers
		}
		l.refuseQuietly(quiet, source, refusal)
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
			l.log.Debug("connection ended", "listener", l.id, "remote", conn.RemoteAddr().String(), "err", err)
		}
	}()
}

// hijack does the WebSocket handshake and takes the connection from the server.
func (l *Websocket) hijack(w http.ResponseWriter, r *http.Request, protocol string) (*WebsocketConn, error) {
	upgrader := ws.HTTPUpgrader{
		Timeout:  l.cfg.HandshakeTimeout,
		Protocol: func(offered string) bool { return offered == protocol },
	}
	conn, rw, _, err := upgrader.Upgrade(r, w)
	if err != nil {
		if conn != nil {
			conn.Close() // the answer, if one was possible, is sent
		}
		return nil, fmt.Errorf("WebSocket upgrade: %w", err)
	}
	if heard, ok := conn.(*unheard); ok {
		conn = heard.Conn
	}
	early, _ := rw.Reader.Peek(rw.Reader.Buffered()) // cannot fail: that much is there
	if _, secure := conn.(*tls.Conn); !secure {      // which has a junction inside
		conn = &junction{Conn: conn}
	}
	c := newWebsocketConn(conn, early)
	c.from = provenanceOf(r, l.cfg.ProxyTrusted)
	return c, nil
}

// wsRefusal is why a request is not upgraded.
type wsRefusal struct {
	status int
	reason string
	cure   string // for the log alone
}

// Error returns the reason and what the operator can do.
func (r *wsRefusal) Error() string { return r.reason + r.cure }

// check decides about a request. It returns where the client is, as far as a
// proxy says, and the subprotocol to speak.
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
		return source, "", &wsRefusal{http.StatusNotFound, "MQTT over WebSocket is not at this path", fmt.Sprintf(": %q was asked for, the path is %s", r.URL.Path, path)}
	}
	if !wantsWebsocket(r) {
		return source, "", &wsRefusal{http.StatusUpgradeRequired, "only MQTT over WebSocket is spoken here", ""}
	}
	if origins := r.Header.Values("Origin"); !originAllowed(origins, r.Host, l.cfg.WebsocketOrigins) {
		return source, "", &wsRefusal{http.StatusForbidden, "pages of this origin may not connect", fmt.Sprintf(": the page's origin is %q, but the request was for %q; "+
			"add the origin to origins of the listener, or have the proxy pass on the Host", origins, r.Host)}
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

// gate counts those inside and lets nobody in once it is shut.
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

// shut closes the gate and waits until everybody has left.
func (g *gate) shut() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.inside.Wait()
}
