package listeners

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/errinfo"
)

// WebsocketHandler accepts MQTT over WebSocket on the caller's own HTTP server. It is an http.Handler, and a
// listener without a socket. It hands over *WebsocketConn.
type WebsocketHandler struct {
	ws      Websocket
	once    sync.Once
	serving chan struct{} // closed by Serve
}

// NewWebsocketHandler returns a handler for any path of an http.Server. The handler must be added to the
// broker as a listener, too:
//
//	web := listeners.NewWebsocketHandler("web", nil)
//	server := mqtt.New(&mqtt.Options{Hooks: hooks, Listeners: []mqtt.Listener{web}})
//	mux.Handle("/mqtt", web)
//
// Subprotocols and origins are checked as by NewWebsocket. Of cfg, which may be nil, only WebsocketOrigins,
// WebsocketCompression, WebsocketPacketSize, ProxyTrusted and HandshakeTimeout apply: TLS and paths are up to the HTTP server. Its timeouts and its
// Shutdown do not affect upgraded connections; the broker ends them.
func NewWebsocketHandler(id string, cfg *Config) *WebsocketHandler {
	h := &WebsocketHandler{serving: make(chan struct{})}
	h.ws.acceptor = newAcceptor(id, "ws", "http.Handler", cfg)
	h.ws.cfg.WebsocketPath, h.ws.cfg.WebsocketPages = "*", nil
	return h
}

// ID returns the ID that the listener was created with.
func (h *WebsocketHandler) ID() string { return h.ws.ID() }

// Protocol returns "ws", even if the HTTP server has TLS.
func (h *WebsocketHandler) Protocol() string { return h.ws.Protocol() }

// Address returns "http.Handler": the address is the HTTP server's.
func (h *WebsocketHandler) Address() string { return h.ws.Address() }

// Refused returns how many requests were not upgraded.
func (h *WebsocketHandler) Refused() uint64 { return h.ws.Refused() }

// Listen checks the configuration; there is nothing to bind. A nil log disables
// logging.
func (h *WebsocketHandler) Listen(log *slog.Logger) error {
	d := &h.ws
	if d.cfg.TLSConfig != nil || d.cfg.ProxyProtocol {
		return &errinfo.ListenerError{ID: d.id, Err: errors.New("TLSConfig and ProxyProtocol would have no effect because the HTTP server owns the connections")}
	}
	if err := d.cfg.validate(); err != nil {
		return &errinfo.ListenerError{ID: d.id, Err: err}
	}
	select {
	case <-d.done:
		return &errinfo.ListenerError{ID: d.id, Err: errClosedBefore}
	case <-h.serving:
		return &errinfo.ListenerError{ID: d.id, Err: errors.New("already serving")}
	default:
	}
	if log != nil {
		d.log = log // requests read it once Serve is called
	}
	return nil
}

// Serve lets ServeHTTP upgrade requests until Close and then returns nil, once every call
// of establish has returned. It calls establish once per upgraded connection, on
// a goroutine of its own; establish owns the connection and closes it.
func (h *WebsocketHandler) Serve(establish func(net.Conn) error) error {
	h.once.Do(func() {
		h.ws.establish = establish
		close(h.serving)
	})
	<-h.ws.done
	h.ws.gate.shut()
	return nil
}

// Close makes further requests get 503; connections that were handed over stay open. It
// does not wait, and a second call does nothing.
func (h *WebsocketHandler) Close(ctx context.Context) error { return h.ws.acceptor.Close(ctx) }

// ServeHTTP upgrades a request. One that arrives before the broker is serving waits for up to
// HandshakeTimeout, and then gets 503.
func (h *WebsocketHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	timeout := time.NewTimer(h.ws.cfg.HandshakeTimeout)
	defer timeout.Stop()
	select {
	case <-h.serving:
	case <-h.ws.done:
	case <-r.Context().Done():
		return
	case <-timeout.C:
		http.Error(w, "this listener is not active: the broker has not started, or the listener was not added to it", http.StatusServiceUnavailable)
		return
	}
	if h.ws.isClosed() {
		http.Error(w, "the listener is closed", http.StatusServiceUnavailable)
		return
	}
	h.ws.upgrade(w, r)
}

var _ http.Handler = (*WebsocketHandler)(nil)
