package access

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/mqtt"
)

var _ mqtt.OwnerChecker = lifecycle{}

// MayReplaceSession lets a device change its username if the old one protects nobody: no name is verified, or that
// user does not exist. Otherwise it logs why, because the client is told nothing about the owner.
func (h lifecycle) MayReplaceSession(cl *mqtt.Client, owner string) bool {
	if isDashboardClient(cl) {
		return false
	}
	reason := h.a.current.Load().protectionOf(owner, cl)
	if reason != "" && h.a.lockouts.allows() {
		h.a.log.Warn("another user's session is not replaced", "client_id", cl.ID(), "username", cl.Username(), "owner", owner,
			"reason", reason, "cure", "if the device has a new username, run linnet sessions delete with its client ID, or set sessions.open_to_any_user")
	}
	return reason == ""
}

// protectionOf returns why a client may not discard the session of another username, or "" if it may.
func (a *policy) protectionOf(owner string, cl *mqtt.Client) string {
	if !a.config.DefinesUsers() {
		if cli.Custom.Hooks != nil {
			return "a custom hook may know the owner"
		}
		return ""
	}
	r := a.requestOf(cl)
	switch by := r.AuthenticatedBy(); {
	case a.config.HasCertificateUsers():
		return "the owner may have a client certificate"
	case a.tokens != nil:
		return "the owner may have a token"
	case by == nil || keyOf(by) == anonymousBackend:
		return "the client is anonymous"
	case a.config.Sessions.ReplaceableWithoutACL && !a.mayRestrictUsers():
		return ""
	case a.passwords != nil && a.passwords.has(owner):
		return "the owner is in a password file"
	case a.ledger != nil && a.ledger.MayAccept(owner):
		return "access.ledger_file lists the owner, or has a rule that accepts its name"
	}
	if a.userDB != nil {
		if _, err := a.userDB.User(owner); !errors.Is(err, userdb.ErrNotFound) {
			return "the owner is in the user database, or that database cannot be read"
		}
	}
	for _, d := range a.databases {
		if reason := mayHaveUser(d, &auth.Request{ClientID: r.ClientID, Username: owner}); reason != "" {
			return "access." + d.Name() + ": " + reason
		}
	}
	return ""
}

// mayRestrictUsers reports whether anything can give one user other permissions than another.
func (a *policy) mayRestrictUsers() bool {
	hasACL := a.aclFiles != nil || a.ledger != nil || a.userDB != nil || a.config.Access.HTTP.Rights != ""
	hasOtherBackend := slices.ContainsFunc(a.databases, func(d *directory.Source) bool { return d.Name() != "http" })
	return hasACL || hasOtherBackend || a.config.Tenants.Enabled || cli.Custom.Hooks != nil
}

// mayHaveUser returns why a database may have the user of a request without a connection, or "" if it does not.
func mayHaveUser(d *directory.Source, r *auth.Request) string {
	if slices.Contains(strings.Split(d.Backend().Key(r), "\x00"), "") { // the key has a field for each value in a query
		return "its answer depends on the owner's address, listener or certificate"
	}
	switch step, byPassword := d.Foretell(r); {
	case step.Decision != mqtt.Pass: // the user is disabled, or the database is unreachable
		return step.Why
	case byPassword:
		return "it has the owner, or cannot look up a user without the password"
	}
	return ""
}

// lockoutLog limits the log lines about clients that another user's session keeps out, since they keep reconnecting.
type lockoutLog struct {
	mu     sync.Mutex
	bucket ratelimit.Bucket
}

func (l *lockoutLog) allows() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bucket.Take(ratelimit.Rate{PerSecond: 0.1, Burst: 5}, 1, time.Now())
}
