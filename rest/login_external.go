package rest

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// SingleSignOn identifies users whom another system has authenticated, such as an identity provider or a
// reverse proxy. It must be safe for concurrent use.
type SingleSignOn interface {
	// Identify returns the user that a request's token or headers name, or nil if they name none. An error
	// means that they are invalid, and its text is sent to the client. Requests with an API key are not passed
	// to it.
	Identify(r *http.Request) (*ExternalUser, error)
	// Fingerprint identifies the settings that grant scopes. When it changes, the logins that LogInExternal has
	// returned become invalid.
	Fingerprint() string
}

// ExternalUser is a user whom another system has authenticated.
type ExternalUser struct {
	Name    string           `json:"name"`             // for the audit log; required
	Subject string           `json:"subject,omitzero"` // a permanent ID for the audit log, if names can change
	Scopes  []apitypes.Scope `json:"scopes"`           // a user without scopes is refused
	Expires time.Time        `json:"expires,omitzero"` // when the login expires; zero for never
}

var errNoScopes = errors.New("your account is not in any group that has access to this broker; ask its administrator")

// LogInExternal returns a login for a user whom the caller has authenticated, or an error if the user has no
// scopes. The outcome is written to the audit log.
func (h *Handler) LogInExternal(r *http.Request, user ExternalUser) (*Login, error) {
	who := h.externalIdentity(&user)
	if who == nil {
		h.auditor.recordFailedLogin(r, user.Name, http.StatusForbidden)
		return nil, errNoScopes
	}
	return h.newLogin(r, who), nil
}

// IdentifyExternal returns the login that Options.SingleSignOn finds in a request, or nil if there is none. The
// error explains why the request's token or headers were refused.
func (h *Handler) IdentifyExternal(r *http.Request) (*Login, error) {
	user, err := h.externalUser(r)
	if user == nil {
		return nil, err
	}
	who := h.externalIdentity(user)
	if who == nil {
		return nil, errNoScopes
	}
	return &Login{who: who}, nil
}

func (h *Handler) externalUser(r *http.Request) (*ExternalUser, error) {
	if h.options.SingleSignOn == nil || attachedLogin(r) != nil || hasAPIKey(r) {
		return nil, nil
	}
	user, err := h.options.SingleSignOn.Identify(r)
	if err != nil {
		return nil, err
	}
	return user, nil
}

// externalIdentity returns the identity of a user, or nil if there is no user or the user has no access.
func (h *Handler) externalIdentity(user *ExternalUser) *identity {
	if user == nil || user.Name == "" || len(user.Scopes) == 0 || h.options.SingleSignOn == nil {
		return nil
	}
	fingerprint := h.options.SingleSignOn.Fingerprint()
	revoked := func() bool { return h.options.SingleSignOn.Fingerprint() != fingerprint }
	// The secret keeps someone who can write to the store from creating a sealed login.
	proof, _ := json.Marshal([]any{ // strings and numbers always encode
		h.options.Secret, fingerprint, user.Subject, user.Scopes, user.Expires.Unix(),
	})
	return &identity{name: user.Name, scopes: user.Scopes, proof: string(proof), external: user, revoked: revoked}
}

func hasAPIKey(r *http.Request) bool {
	text, ok := bearer(r)
	if !ok {
		_, text, _ = r.BasicAuth()
	}
	return strings.HasPrefix(text, tokenPrefix)
}
