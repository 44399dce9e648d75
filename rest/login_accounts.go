package rest

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Account is a user of the API who has specific scopes or a hashed password.
type Account struct {
	Name string
	// Password is the password or, if Verify is set, its hash. Changing it invalidates sealed logins.
	Password string
	// Verify, if not nil, reports whether a password matches the hash. It may be slow: the handler makes one
	// call at a time for each account, until a password matches.
	Verify func(password []byte) bool
	// Scopes are the user's permissions. At least one is required.
	Scopes []apitypes.Scope
	// Local restricts the user to localhost, like Options.LocalUsers.
	Local bool
	// Tenant, if set, confines the user to that tenant.
	Tenant string
}

func (a *Account) validate(o *Options) error {
	switch {
	case a.Name == "" || a.Password == "" || len(a.Scopes) == 0:
		return errors.New("name, password and scopes must not be empty")
	case a.Local && o.Local == nil:
		return errors.New("a local account requires Options.Local")
	}
	for _, scope := range a.Scopes {
		if !slices.Contains(apitypes.Scopes(), scope) {
			return fmt.Errorf("unknown scope %q; use one of %v", scope, apitypes.Scopes())
		}
	}
	return nil
}

// SetAccounts replaces Options.Accounts. The logins and streams of removed or changed accounts end, and the API keys of
// removed accounts are revoked, as they are by New. After an error nothing has changed. Calls must not overlap.
func (h *Handler) SetAccounts(accounts []Account) error {
	for _, a := range accounts {
		if err := a.validate(&h.options); err != nil {
			return fmt.Errorf("rest: account %q: %w", a.Name, err)
		}
	}
	h.tenantLogins.setAccounts(accounts)
	h.credentials.setAccounts(accounts)
	h.reconcileKeys()
	if h.tenantLogins.tenants != nil {
		h.tenantLogins.bindExisting()
	}
	return nil
}

func (l *credentials) setAccounts(accounts []Account) {
	before, next := *l.accounts.Load(), map[string][]*password{}
	for _, a := range accounts {
		p := a.password()
		if i := slices.IndexFunc(before[a.Name], p.equal); i >= 0 {
			p = before[a.Name][i]
		}
		next[a.Name] = append(next[a.Name], p)
	}
	l.accounts.Store(&next)
	for name, passwords := range before {
		for _, p := range passwords {
			p.revoked.Store(!slices.Contains(next[name], p))
		}
	}
}

func (p *password) equal(other *password) bool {
	return p.hash == other.hash && (p.slow == nil) == (other.slow == nil) && p.local == other.local && p.tenant == other.tenant && slices.Equal(p.scopes, other.scopes)
}

func (a *Account) password() *password {
	p := newPassword(a.Password)
	p.local, p.scopes, p.tenant = a.Local, slices.Clone(a.Scopes), a.Tenant
	p.account = true
	if a.Verify != nil {
		p.random, p.slow = false, &slowHash{verify: a.Verify, running: make(chan struct{}, 1)}
	}
	return p
}

// slowHash verifies passwords against a hash that costs milliseconds and megabytes.
type slowHash struct {
	verify  func(password []byte) bool
	running chan struct{}                     // capacity 1: a lock that a canceled request stops waiting for
	matched atomic.Pointer[[sha256.Size]byte] // basic auth repeats the password in every request
}

// matches reports whether a password is correct. It computes no hash for a caller who is throttled, and none
// once the correct password is known.
func (s *slowHash) matches(ctx context.Context, text string, throttled func() bool) bool {
	sum := sha256.Sum256([]byte(text))
	if s.matched.Load() == nil {
		select {
		case s.running <- struct{}{}:
			defer func() { <-s.running }()
		case <-ctx.Done():
			return false
		}
		if s.matched.Load() == nil && !throttled() && s.verify([]byte(text)) {
			s.matched.Store(&sum)
		}
	}
	matched := s.matched.Load()
	return matched != nil && subtle.ConstantTimeCompare(matched[:], sum[:]) == 1
}
