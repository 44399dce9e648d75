package auth

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt"
)

// UserList is a list of users with passwords that may change, such as a
// passwd.File.
type UserList interface {
	// Knows reports, without hashing, whether the user exists.
	Knows(username string) bool
	// Generation changes whenever the list does.
	Generation() uint64
}

// FromPasswords creates a Source from a hook that verifies passwords, and the list it checks them against. It
// authenticates the clients that the hook does. If the hook is a LoginGuard, such as a guard.Guard, it
// protects all sources, unless Options.Guard names another.
//
// When the list changes, clients of removed users are disconnected. If the list has a method Reload() error,
// Hook.Reload calls it. If it has ReadOnly(username string) bool, as passwd.File does, those users may not
// publish.
func FromPasswords(name string, login mqtt.ConnectAuthenticator, users UserList) Source {
	p := &passwords{users: users}
	verify := login.OnConnectAuthenticate
	if guard, ok := login.(LoginGuard); ok {
		p.guard, verify = guard, guard.Verify
	}
	p.authSource = authSource{&hookSource{name: name, hook: login, authenticate: verify}}
	p.generation.Store(users.Generation())
	return p
}

type passwords struct {
	authSource
	users      UserList
	guard      LoginGuard    // nil if the hook is not a LoginGuard
	generation atomic.Uint64 // the one that clients were last rechecked against
}

// Recheck allows users that are still in the list.
func (p *passwords) Recheck(r *Request) (mqtt.Decision, string, error) {
	if r.Username != "" && p.users.Knows(r.Username) {
		return mqtt.Allow, p.Name(), nil
	}
	return mqtt.Pass, "", nil
}

// CheckUser reports whether the user is in the list. The hook alone knows about clients without a username.
func (p *passwords) CheckUser(_ context.Context, r *Request) (bool, error) {
	if r.Username == "" {
		return false, errors.ErrUnsupported
	}
	return p.users.Knows(r.Username), nil
}

// Authorize refuses publishing by read-only users.
func (p *passwords) Authorize(_ context.Context, r *Request) (Verdict, error) {
	list, ok := p.users.(ReadOnlyUsers)
	return OfReader(p.Name(), r.Action, ok && list.ReadOnly(r.Username)), nil
}

// OfReader returns the verdict of a user list that has no rules, but knows whether a user is read-only.
func OfReader(list string, action Action, reader bool) Verdict {
	if reader && action == Publish {
		return Verdict{Decision: mqtt.Deny, Rule: list + ": the user is read-only"}
	}
	return Verdict{NoRules: true}
}

// Prepare reloads the list. A list that reloads itself takes effect immediately.
func (p *passwords) Prepare() (apply func(), err error) {
	if list, ok := p.users.(UserReloader); ok {
		if err := list.Reload(); err != nil {
			return nil, fmt.Errorf("reload %s: %w", p.Name(), err)
		}
	}
	now := p.users.Generation()
	if now == p.generation.Load() {
		return nil, nil
	}
	return func() { p.generation.Store(now) }, nil
}

// Changed reports whether the list has changed.
func (p *passwords) Changed() bool { return p.users.Generation() != p.generation.Load() }

// Foretell reports whether the user exists, without hashing.
func (p *passwords) Foretell(r *Request) (s Step, byPassword bool) {
	if p.users.Knows(r.Username) {
		return Step{Rule: p.Name(), Why: "user found; the result depends on the password"}, true
	}
	return Step{Rule: p.Name(), Why: "user not found"}, false
}

var (
	_ Authenticator = (*passwords)(nil)
	_ Authorizer    = (*passwords)(nil)
	_ Rechecker     = (*passwords)(nil)
	_ Reloader      = (*passwords)(nil)
	_ Foreteller    = (*passwords)(nil)
)

// ReadOnlyUsers is a user list that can prohibit users from publishing.
type ReadOnlyUsers interface{ ReadOnly(username string) bool }

// UserReloader is a user list that can read its file again.
type UserReloader interface{ Reload() error }
