package rest

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// identity is an authenticated caller.
type identity struct {
	name      string // for the audit log
	scopes    []apitypes.Scope
	key       string      // ID of the API key; "" for a user
	isAccount bool        // it is one of Options.Accounts
	guessable bool        // authenticated by a human-chosen password
	proof     string      // the hash of the password or key
	revoked   func() bool // reports whether the account or the single sign-on settings have changed; may be nil

	tenant string     // that the identity is confined to; "" for an operator
	view   tenantView // set by bindTenant

	external *ExternalUser // nil for a local user or an API key
}

// may reports whether one of the identity's scopes includes this one.
func (i *identity) may(scope apitypes.Scope) bool {
	return slices.ContainsFunc(i.scopes, func(has apitypes.Scope) bool { return has.Includes(scope) })
}

// credentials authenticates requests by password or by API key.
type credentials struct {
	users    map[string][]*password // all but the accounts
	accounts atomic.Pointer[map[string][]*password]
	keys     *Keys
	local    func(r *http.Request) bool
}

type password struct {
	hash    [sha256.Size]byte
	random  bool
	local   bool // valid only for requests from localhost
	account bool // it belongs to one of Options.Accounts
	scopes  []apitypes.Scope
	tenant  string
	slow    *slowHash // nil unless the password is configured as a hash
	revoked atomic.Bool
}

func newCredentials(o *Options) *credentials {
	l := &credentials{users: make(map[string][]*password), keys: o.Keys, local: o.Local}
	add := func(name, text string, local bool) {
		p := newPassword(text)
		p.local, p.scopes = local, []apitypes.Scope{apitypes.ScopeAdmin}
		l.users[name] = append(l.users[name], p)
	}
	if o.Secret != "" {
		add(AdminUser, o.Secret, false)
	}
	for name, text := range o.Users {
		add(name, text, false)
	}
	for name, text := range o.LocalUsers {
		add(name, text, true)
	}
	l.accounts.Store(new(map[string][]*password))
	l.setAccounts(o.Accounts)
	return l
}

func (l *credentials) passwordsOf(user string) []*password {
	return slices.Concat(l.users[user], (*l.accounts.Load())[user])
}

// newPassword hashes a password, and notes whether it looks like the output of crypto/rand.Text, with 128
// random bits or more.
func newPassword(text string) *password {
	const base32Alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
	return &password{hash: sha256.Sum256([]byte(text)), random: len(text) >= 26 && strings.Trim(text, base32Alphabet) == ""}
}

// verify returns the caller's identity, or nil if the request has no valid credentials.
func (l *credentials) verify(r *http.Request, throttled func() bool) *identity {
	if token, ok := bearer(r); ok {
		return l.key(token)
	}
	name, text, ok := r.BasicAuth()
	if !ok {
		return nil
	}
	if strings.HasPrefix(text, tokenPrefix) { // for clients that support only basic auth
		return l.key(text)
	}
	for _, want := range l.passwordsOf(name) {
		if want.matches(r.Context(), text, throttled) && (!want.local || l.local(r)) {
			return want.identity(name)
		}
	}
	return nil
}

func (p *password) matches(ctx context.Context, text string, throttled func() bool) bool {
	if p.slow != nil {
		return p.slow.matches(ctx, text, throttled)
	}
	have := sha256.Sum256([]byte(text))
	return subtle.ConstantTimeCompare(p.hash[:], have[:]) == 1
}

func (p *password) identity(name string) *identity {
	proof := string(p.hash[:]) + strconv.FormatBool(p.local) // making a password local invalidates remote logins
	return &identity{name: name, scopes: p.scopes, isAccount: p.account, guessable: !p.random, proof: proof, tenant: p.tenant, revoked: p.revoked.Load}
}

func (l *credentials) key(token string) *identity {
	key, ok := l.keys.check(token)
	if !ok {
		return nil
	}
	return l.keys.identity(key.ID)
}

// identity returns the identity of the key with this ID, or nil if there is none.
func (k *Keys) identity(id string) *identity {
	if k == nil {
		return nil
	}
	k.mu.RLock()
	defer k.mu.RUnlock()
	key := k.list[id]
	if key == nil {
		return nil
	}
	return &identity{name: "key " + key.ID + " (" + key.Name + ")", scopes: key.Scopes, key: key.ID, proof: key.Hash, tenant: key.Tenant}
}

// all returns the identities of a user, one for each password, or the identity of a key.
func (l *credentials) all(user, keyID string) (all []*identity) {
	if who := l.keys.identity(keyID); who != nil {
		return []*identity{who}
	}
	for _, p := range l.passwordsOf(user) {
		all = append(all, p.identity(user))
	}
	return all
}

func bearer(r *http.Request) (token string, ok bool) {
	scheme, token, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.TrimSpace(token), ok && strings.EqualFold(scheme, "Bearer")
}

// hasCredentials reports whether the request attempts to log in.
func hasCredentials(r *http.Request) bool { return r.Header.Get("Authorization") != "" }

type contextKey int

const (
	identityKey contextKey = iota
	auditKey
	loginKey
)

func withIdentity(ctx context.Context, who *identity) context.Context {
	return context.WithValue(ctx, identityKey, who)
}

// identityOf returns the identity behind a request's context, or one without permissions if no login was
// checked.
func identityOf(ctx context.Context) *identity {
	if who, ok := ctx.Value(identityKey).(*identity); ok {
		return who
	}
	return &identity{}
}
