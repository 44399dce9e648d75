package dashboard

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

// Options configure a Handler. API must be set.
type Options struct {
	// API serves the dashboard's requests and authenticates users.
	API *rest.Handler
	// Name distinguishes this broker from others on the same host. Browsers share cookies between ports, so
	// each broker needs its own cookie name. It can be any string that is stable across restarts, and is not
	// displayed.
	Name string
	// Notebook persists logins across restarts, for example Server.Notebook("logins"). If it is nil, logins
	// last only as long as the handler.
	Notebook *mqtt.Notebook
	// OIDC, if not nil, adds single sign-on to the login form. It requires rest.Options.SingleSignOn.
	OIDC OIDC
}

// Handler serves the dashboard and the management API.
type Handler struct {
	api      *rest.Handler
	cookie   string // name of the session cookie
	sessions *sessions
	oidc     OIDC
	oneTime  atomic.Pointer[oneTimeLogin] // nil if there is none, or it has been used
}

// New returns a Handler.
func New(o Options) (*Handler, error) {
	if o.API == nil {
		return nil, errors.New("dashboard: options: API is nil")
	}
	sum := sha256.Sum256([]byte(o.Name))
	return &Handler{api: o.API, oidc: o.OIDC, cookie: "linnet_" + hex.EncodeToString(sum[:4]), sessions: newSessions(o.API, o.Notebook)}, nil
}

// ServeHTTP handles one request. The dashboard uses only relative paths, so it works under any path prefix
// behind a reverse proxy.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch path := r.URL.Path; {
	case path == "/" || strings.HasPrefix(path, filesPath) || strings.HasPrefix(path+"/", manualPath):
		serveFile(w, r)
	case path == loginPath:
		h.serveLogin(w, r)
	case h.oidc != nil && strings.HasPrefix(path+"/", oidcPath):
		h.serveOIDC(w, r)
	default:
		h.serveAPI(w, r)
	}
}

// serveAPI forwards a request to the management API. The session cookie takes precedence over basic auth,
// because a reverse proxy may forward the credentials of its own login prompt.
func (h *Handler) serveAPI(w http.ResponseWriter, r *http.Request) {
	token, err := r.Cookie(h.cookie)
	if err != nil || strings.HasPrefix(strings.ToLower(r.Header.Get("Authorization")), "bearer ") {
		h.api.ServeHTTP(w, r)
		return
	}
	s := h.sessions.find(token.Value)
	switch {
	case s == nil:
		h.api.ServeHTTP(&noChallengeWriter{w}, r)
		return
	case !isReadOnly(r) && !isSameOrigin(r):
		writeProblem(w, http.StatusForbidden, "cross-origin requests to the dashboard are not allowed; a proxy must forward the Host header")
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)() // logging out closes open streams
	if r = r.WithContext(ctx); !restoreSlashes(r) {
		writeProblem(w, http.StatusBadRequest, "a proxy has changed the slashes or dots of a name in this path; it must forward the original path")
		return
	}
	h.api.ServeHTTP(w, s.login.As(r))
}

// restoreSlashes encodes the path as the page has sent it, because a proxy_pass with a URI decodes the %2F in a name
// (https://nginx.org/en/docs/http/ngx_http_proxy_module.html#proxy_pass). It never changes the decoded path, and reports
// false if the proxy has.
func restoreSlashes(r *http.Request) bool {
	sent := r.Header.Get("Linnet-Path")
	if sent == "" {
		return true
	}
	restored := *r.URL
	restored.RawPath, r.URL = sent, &restored
	return restored.EscapedPath() == sent // it ignores a RawPath that does not encode Path
}

// noChallengeWriter removes the basic auth challenge from a response. A browser would react to it by opening
// its own login dialog over the dashboard.
type noChallengeWriter struct{ http.ResponseWriter }

// WriteHeader sends the header without WWW-Authenticate.
func (w *noChallengeWriter) WriteHeader(status int) {
	w.Header().Del("WWW-Authenticate")
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap gives http.ResponseController access to the underlying writer.
func (w *noChallengeWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// Close closes all sessions. Sessions stored in Options.Notebook remain valid for the next handler.
func (h *Handler) Close() { h.sessions.close() }
