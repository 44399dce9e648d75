package rest

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Login is an authenticated user or API key. An application can keep it instead of the password, as the
// dashboard does for a browser.
type Login struct {
	who  *identity
	keys *Keys
}

// Name is the username, or the name of the API key.
func (l *Login) Name() string { return l.who.name }

// Tenant returns the tenant that the login is confined to, or "" for an operator.
func (l *Login) Tenant() string { return l.who.tenant }

// May reports whether the login has a scope. If it has a tenant, the scope applies only to that tenant.
func (l *Login) May(scope apitypes.Scope) bool { return l.who.may(scope) }

// Valid reports whether the login is still valid. The login of an API key becomes invalid when the key is
// revoked or expires, and that of an ExternalUser when it expires. A login with a tenant is invalid while that
// is suspended, and after it is deleted. See also Handler.SetAccounts.
func (l *Login) Valid() bool { return l.keys.stillValid(l.who) }

// errWrongLogin is returned by LogIn for a wrong username, password or API key.
var errWrongLogin = errors.New("incorrect username or password")

// ThrottledError is the error of LogIn after too many failures.
type ThrottledError struct {
	Wait time.Duration // until the next attempt is allowed
}

// Error returns the error message.
func (e *ThrottledError) Error() string {
	return fmt.Sprintf("too many login attempts for this username from this address; try again in %d s", retryAfter(e.Wait))
}

// LogIn checks a username and password, or an API key in place of the password. Failures count against
// the address that r comes from, as in requests with basic auth, and the outcome is written to the audit
// log.
func (h *Handler) LogIn(r *http.Request, username, password string) (*Login, error) {
	request := (&http.Request{Header: r.Header.Clone(), Host: r.Host, RemoteAddr: r.RemoteAddr}).WithContext(r.Context())
	request.SetBasicAuth(username, password)
	who, wait := h.identify(request)
	switch {
	case wait > 0:
		h.auditor.recordFailedLogin(r, username, http.StatusTooManyRequests)
		return nil, &ThrottledError{wait}
	case who == nil:
		h.auditor.recordFailedLogin(r, username, http.StatusUnauthorized)
		return nil, errWrongLogin
	}
	if err := h.bindTenant(who); err != nil {
		h.auditor.recordFailedLogin(r, who.name, http.StatusForbidden)
		return nil, err
	}
	return h.newLogin(r, who), nil
}

// newLogin writes a successful login to the audit log, and returns it.
func (h *Handler) newLogin(r *http.Request, who *identity) *Login {
	if attrs, ok := h.auditor.limit(who, true, append(who.auditAttrs(), slog.String("from", h.remoteAddr(r)), slog.Bool("ok", true))); ok {
		h.auditor.log.LogAttrs(r.Context(), slog.LevelInfo, "login", attrs...)
	}
	return &Login{who: who, keys: h.options.Keys}
}

// As returns a copy of the request that is authenticated with this login. The caller must protect against
// cross-site request forgery.
func (l *Login) As(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), loginKey, l))
}

// attachedLogin returns the login that As attached to a request, or nil.
func attachedLogin(r *http.Request) *Login {
	l, _ := r.Context().Value(loginKey).(*Login) // nil if there is none
	return l
}

// sealedLogin is a login as Seal writes it.
type sealedLogin struct {
	User string `json:"user,omitzero"`
	Key  string `json:"key,omitzero"` // the key's ID
	MAC  []byte `json:"mac"`

	External *ExternalUser `json:"external,omitzero"`
}

// Seal returns the login in a form that can be stored and passed to Unseal. The token is a random secret that
// is not stored with it, such as a browser's cookie. Without the token, the result reveals nothing about the
// password.
func (l *Login) Seal(token string) []byte {
	sealed := sealedLogin{Key: l.who.key, MAC: l.who.mac(token), External: l.who.external}
	if sealed.Key == "" && sealed.External == nil {
		sealed.User = l.who.name
	}
	text, _ := json.Marshal(sealed) // strings and bytes always encode
	return text
}

// Unseal returns the login that was sealed with a token, even by an earlier handler. It returns nil if the
// user or API key no longer exists, or if the password or its restriction to localhost has changed.
func (h *Handler) Unseal(token string, sealed []byte) *Login {
	var s sealedLogin
	if json.Unmarshal(sealed, &s) != nil {
		return nil
	}
	candidates := h.credentials.all(s.User, s.Key)
	if who := h.externalIdentity(s.External); who != nil {
		candidates = []*identity{who}
	}
	for _, who := range candidates {
		if l := (&Login{who: who, keys: h.options.Keys}); h.bindTenant(who) == nil && hmac.Equal(who.mac(token), s.MAC) && l.Valid() {
			return l
		}
	}
	return nil
}

// mac binds a token to the identity's name and credential.
func (i *identity) mac(token string) []byte {
	m := hmac.New(sha256.New, []byte(token))
	m.Write([]byte(i.proof + i.name))
	return m.Sum(nil)
}
