package dashboard

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/linnetmq/linnet/rest"
)

// OIDC logs browsers in at an OpenID Connect provider.
type OIDC interface {
	// ServeLogin handles /login/oidc and the paths under it. Once it has authenticated a user, it calls logIn
	// with the dashboard's public URL before it responds. logIn sets the session cookie, or returns an error
	// to show to the user.
	ServeLogin(w http.ResponseWriter, r *http.Request, logIn func(user rest.ExternalUser, dashboard *url.URL) error)
}

const oidcPath = loginPath + "/oidc/"

// Response headers for the login form.
const (
	methodHeader  = "Linnet-Login"         // "oidc" if single sign-on is available
	refusalHeader = "Linnet-Login-Refused" // why the proxy's user has no access
)

func (h *Handler) serveOIDC(w http.ResponseWriter, r *http.Request) {
	h.oidc.ServeLogin(w, r, func(user rest.ExternalUser, dashboard *url.URL) error {
		login, err := h.api.LogInExternal(r, user)
		if err != nil {
			return err
		}
		cookie := h.newCookie(r, h.sessions.create(login)) //nolint:gosec // newCookie sets the attributes
		// This is the default path of a cookie from loginPath (RFC 6265, 5.1.4), so that either replaces the other.
		cookie.Path = cmp.Or(strings.TrimSuffix(dashboard.EscapedPath(), "/"), "/")
		cookie.Secure = cookie.Secure || dashboard.Scheme == "https"
		http.SetCookie(w, cookie)
		return nil
	})
}

// serveWithoutSession returns the user whom a proxy has authenticated, or else describes how to log in. Such a
// user gets no session, so access ends as soon as the proxy stops naming them.
func (h *Handler) serveWithoutSession(w http.ResponseWriter, r *http.Request) {
	login, err := h.api.IdentifyExternal(r)
	if login != nil {
		view := viewUser(login)
		view.Proxy = true
		writeJSON(w, http.StatusOK, view)
		return
	}
	if err != nil {
		w.Header().Set(refusalHeader, err.Error())
	}
	if h.oidc != nil {
		w.Header().Set(methodHeader, "oidc")
	}
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusNoContent)
}
