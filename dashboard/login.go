package dashboard

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// loginPath is directly under the dashboard's root. The cookie has no Path attribute, so it then applies to
// the whole broker and to nothing else on the same host.
const loginPath = "/login"

// maximumLogin is the size limit of a login request body, in bytes.
const maximumLogin = 64 << 10

// userView describes the logged-in user.
type userView struct {
	Name   string   `json:"name"`
	Scopes []string `json:"scopes"`
	Tenant string   `json:"tenant,omitzero"` // that the login is confined to
	Proxy  bool     `json:"proxy,omitzero"`  // authenticated by a proxy, so the dashboard cannot log the user out
}

// serveLogin returns the current user (GET), logs in (POST) or logs out (DELETE). DELETE with ?everybody=true
// logs out all browsers.
func (h *Handler) serveLogin(w http.ResponseWriter, r *http.Request) {
	if !isReadOnly(r) && !isSameOrigin(r) {
		writeProblem(w, http.StatusForbidden, "you can log in only from the dashboard's own page; a proxy must forward the Host header")
		return
	}
	switch r.Method {
	case http.MethodGet:
		if s := h.session(r); s != nil {
			writeJSON(w, http.StatusOK, viewUser(s.login))
			return
		}
		h.serveWithoutSession(w, r)
	case http.MethodPost:
		h.logIn(w, r)
	case http.MethodDelete:
		h.logOut(w, r)
	default:
		w.Header().Set("Allow", "GET, POST, DELETE")
		writeProblem(w, http.StatusMethodNotAllowed, "method not allowed; this path supports GET, POST and DELETE")
	}
}

// session returns the session for the request's cookie, or nil if there is none.
func (h *Handler) session(r *http.Request) *session {
	token, err := r.Cookie(h.cookie)
	if err != nil {
		return nil
	}
	return h.sessions.find(token.Value)
}

func (h *Handler) logIn(w http.ResponseWriter, r *http.Request) {
	var credentials struct{ Username, Password string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maximumLogin)).Decode(&credentials); err != nil {
		writeProblem(w, http.StatusBadRequest, "the login request must be JSON with username and password: "+err.Error())
		return
	}
	login, err := h.authenticate(r, credentials.Username, credentials.Password)
	if throttled, ok := errors.AsType[*rest.ThrottledError](err); ok {
		w.Header().Set("Retry-After", strconv.Itoa(int(throttled.Wait/time.Second)+1))
		writeProblem(w, http.StatusTooManyRequests, err.Error())
		return
	}
	if err != nil {
		writeProblem(w, http.StatusUnauthorized, err.Error())
		return
	}
	http.SetCookie(w, h.newCookie(r, h.sessions.create(login)))
	writeJSON(w, http.StatusOK, viewUser(login))
}

func (h *Handler) logOut(w http.ResponseWriter, r *http.Request) {
	s := h.session(r)
	var login *rest.Login
	if s != nil {
		login = s.login
	} else {
		login, _ = h.api.IdentifyExternal(r) // a refused user is not logged in
	}
	var err error
	switch everybody := r.URL.Query().Get("everybody") == "true"; {
	case login == nil: // already logged out
	case everybody && login.Tenant() != "":
		writeProblem(w, http.StatusForbidden, "this request is available only to operators")
		return
	case everybody && !login.May(apitypes.ScopeAdmin):
		writeProblem(w, http.StatusForbidden, "this request requires the scope admin")
		return
	case everybody:
		err = h.sessions.revoke(nil)
	case s != nil:
		err = h.sessions.revoke(s)
	}
	http.SetCookie(w, h.newCookie(r, "ended")) // replaced, not deleted, so that serveAPI still suppresses the challenge
	if err != nil {
		writeProblem(w, http.StatusServiceUnavailable, "logged out, but the logout has not been persisted, so a restart may undo it: "+err.Error())
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (h *Handler) newCookie(r *http.Request, value string) *http.Cookie {
	return &http.Cookie{ //nolint:gosec // it is secure wherever the page is encrypted
		Name: h.cookie, Value: value, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: r.TLS != nil || strings.EqualFold(r.Header.Get("X-Forwarded-Proto"), "https"),
	}
}

func viewUser(l *rest.Login) userView {
	v := userView{Name: l.Name(), Tenant: l.Tenant(), Scopes: []string{}}
	for _, scope := range apitypes.Scopes() {
		if l.May(scope) {
			v.Scopes = append(v.Scopes, string(scope))
		}
	}
	return v
}

// isReadOnly reports whether a request cannot change anything. A WebSocket upgrade is not read-only, and
// browsers allow it across sites.
func isReadOnly(r *http.Request) bool {
	return (r.Method == http.MethodGet || r.Method == http.MethodHead) && r.Header.Get("Upgrade") == ""
}

// isSameOrigin reports whether the browser marks the request as coming from a page on the same host.
func isSameOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site == "same-origin"
	}
	origin, err := url.Parse(r.Header.Get("Origin"))
	return err == nil && origin.Host != "" && strings.EqualFold(origin.Host, r.Host)
}

// writeJSON sends a JSON response.
func writeJSON(w http.ResponseWriter, status int, v any) {
	header := w.Header()
	if header.Get("Content-Type") == "" {
		header.Set("Content-Type", "application/json")
	}
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // the client is gone, so there is nobody to report the error to
}

// writeProblem sends an error in the same format as the API (RFC 9457).
func writeProblem(w http.ResponseWriter, status int, detail string) {
	w.Header().Set("Content-Type", "application/problem+json")
	writeJSON(w, status, map[string]any{"title": http.StatusText(status), "status": status, "detail": detail})
}
