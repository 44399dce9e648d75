// Package directory turns a store of users and permissions, such as a database, into an authentication
// backend for package auth. A Backend looks up a user in a single query, and a Source does the rest. It
// verifies passwords, merges concurrent logins of a user into one query, caches and periodically refreshes
// the data of connected clients so that publishing and delivery never wait, and tracks when the Backend is
// unavailable. Packages postgresql, mysql, redis and httpauth provide Backends.
package directory

import (
	"context"
	"errors"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
)

// Backend is a store of users. It is called from many goroutines at once.
type Backend interface {
	// Key returns the client attributes that the answer depends on, such as its
	// username; "" if the client does not supply them, so there is nothing to look
	// up.
	Key(r *auth.Request) string
	// Lookup returns what is known of a client's user, nil if there is no such user.
	// The request has no password. An error means that the Backend is unavailable,
	// unless it is an ErrNoAnswer.
	Lookup(ctx context.Context, r *auth.Request) (*User, error)
	// Ping returns an error if the Backend cannot be queried. An outage ends only with a
	// successful Ping or an answer.
	Ping(ctx context.Context) error
	// Close closes its connections.
	Close() error
}

// ErrNoAnswer is wrapped by errors that affect a single query while the Backend
// is available.
var ErrNoAnswer = errors.New("no valid response")

// Judge is a Backend that verifies passwords itself, such as an HTTP service.
type Judge interface {
	Backend
	// Login returns the client's user if the password is correct, and otherwise nil. A Refused user is
	// neither passed on to other sources nor cached.
	Login(ctx context.Context, r *auth.Request) (*User, error)
}

// User is a Backend's record of a user. It must not be modified.
type User struct {
	// Password is the stored password, in Options.Format, and Salt is its salt. An empty Password never
	// matches.
	Password, Salt string
	// Refused disables the user, regardless of the password.
	Refused bool
	// Rights holds the user's permissions.
	Rights auth.Rights
	// Expires, if not zero, is when the login expires and the client's connection is closed.
	Expires time.Time
	// ByLogin reports whether a Judge returned this at a login. It then stays valid until the
	// next login and is not refreshed.
	ByLogin bool
	// Reason explains Refused in the log. It may be empty.
	Reason string
	// Roles names roles that are defined elsewhere. A Source only caches them; see Source.Roles.
	Roles []string
	// Tenant is the name of the user's tenant, or "". A Source only caches it; see Source.Tenant.
	Tenant string
}
