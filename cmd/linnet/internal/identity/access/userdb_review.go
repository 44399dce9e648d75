package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
)

// userReviewer tells the user database how the listeners and the other backends affect a change to a user.
type userReviewer struct{ *policy }

// lookupTimeout bounds a query to an external backend, during which other changes to the user database wait.
const lookupTimeout = 2 * time.Second

// nameSelectsTenant reports whether, on some listener, a certificate gets a user's tenant or operator grant by its name
// alone. A former customer may still have a certificate with that name.
func (a userReviewer) nameSelectsTenant(u *userdb.User) bool {
	return a.config.Tenants.Enabled && a.anyListener(func(l *config.Listener) bool {
		return l.TLS.HasForeignIdentities() && l.TLS.TenantFrom == "" && l.Tenant == "" && (u.Tenant != "" || u.Operator && l.Operators)
	})
}

// RefusesOlderCertificates keeps existing certificates from logging in as a new user who has a password.
func (a userReviewer) RefusesOlderCertificates(u *userdb.User) bool {
	return u.PasswordHash != "" && a.nameSelectsTenant(u)
}

// MustStayDisabled keeps a tenant's user whose name would log in outside the tenant once the database no longer has it.
func (a userReviewer) MustStayDisabled(u *userdb.User) string {
	if u.Tenant == "" {
		return ""
	}
	listed := slices.Contains(a.config.Tenants.Operators, u.Name)
	backend := a.backendWithUser(u.Name, true, func(key string, l *config.Listener) bool {
		return (l.Operators || listed || l.Tenant != "" && l.Tenant != u.Tenant) && !slices.Contains(a.config.Tenants.From, key)
	})
	if backend == "" {
		return ""
	}
	return backend + " may accept this name outside the tenant; an operator must remove it there, and then delete this user again"
}

// Review returns the ways in which a change does not have the effect that it seems to have.
func (a userReviewer) Review(previous, next *userdb.User, bulk bool) (warnings []string) {
	if next == nil {
		return a.reviewDeletion(previous, bulk)
	}
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	old := cmp.Or(previous, new(userdb.User))
	if next.PasswordHash != old.PasswordHash || next.PasswordHash != "" && (next.Tenant != old.Tenant || next.Operator != old.Operator) {
		if backend := a.backendWithUser(next.Name, !bulk, func(key string, _ *config.Listener) bool { return a.precedes(key, config.UserDatabase) }); backend != "" {
			warn("is also in %s, which is consulted first, so only the password there is valid; remove the user there, or list user_database first in access.order.users", backend)
		} else if next.LoginMethod == userdb.ByCertificate && next.PasswordHash != "" {
			warn("cannot use this password, because its login_method is certificate")
		}
	}
	if previous == nil && a.nameSelectsTenant(next) {
		switch {
		case !next.CertificatesFrom.IsZero():
			warn("refuses certificates from before %s; to accept those too, set its login_method to any", next.CertificatesFrom.Format(time.RFC3339))
		case next.LoginMethod != userdb.ByPassword:
			warn("accepts any valid certificate with this name, unless it predates the recorded deletion of such a user from another tenant; revoke any others")
		default:
			warn("can log in only with its password; to accept certificates too, set its login_method to any")
		}
	}
	hasLeftTenant := old.Tenant != "" && next.Tenant != old.Tenant
	if hasLeftTenant && slices.ContainsFunc(next.Certificates, func(c userdb.Certificate) bool { return c.ByTenant }) {
		warn("still has certificates that tenant %s has issued; if it must lose access, revoke them with linnet certs revoke", old.Tenant)
	}
	if why := a.tenantProblem(next); why != "" && (previous == nil || next.Tenant != old.Tenant || next.Operator != old.Operator) {
		warn("cannot log in, because %s", why)
	}
	return warnings
}

func (a userReviewer) reviewDeletion(u *userdb.User, bulk bool) (warnings []string) {
	if n := len(u.Certificates); n > 0 && !bulk {
		warnings = append(warnings, "had device certificates, which are now revoked; to readmit the latest, run linnet certs add NAME --serial "+u.Certificates[n-1].Serial)
	}
	if backend := a.backendWithUser(u.Name, !bulk, func(string, *config.Listener) bool { return true }); backend != "" {
		warnings = append(warnings, "can still log in through "+backend+"; remove the user there too")
	}
	if u.PasswordHash == "" && a.tokens != nil {
		warnings = append(warnings, "can still log in if it has a token; to lock it out, use linnet bans add --username")
	}
	if hasTenantSuffix(u) && a.acceptsUnlistedCertificates() {
		warnings = append(warnings, "can still log in if it has a certificate; revoke that, or set tls.require_user on the listener")
	}
	return warnings
}

// acceptsUnlistedCertificates reports whether a certificate from another CA can log in with a name that the database does not have.
func (a *policy) acceptsUnlistedCertificates() bool {
	return a.anyListener(func(l *config.Listener) bool {
		return l.TLS.HasForeignIdentities() && !l.TLS.RequireUser && (!a.config.Tenants.Enabled || l.Tenant != "" || l.TLS.TenantFrom != "")
	})
}

// tenantProblem returns why a user's tenant, or the lack of one, keeps it from logging in, or "".
func (a userReviewer) tenantProblem(u *userdb.User) string {
	switch cfg := &a.config.Tenants; {
	case u.Tenant == "":
		if cfg.Enabled && !u.Operator && u.PasswordHash != "" && !slices.Contains(cfg.Operators, u.Name) {
			return "it has no tenant; assign one, or mark the user as an operator"
		}
	case !a.config.Tenants.Enabled:
		return "it has a tenant, but tenants.enabled is false"
	case a.started.Load() && !cfg.CreateOnLogin && a.server.Tenants().Get(u.Tenant) == nil:
		return "tenant " + u.Tenant + " does not exist; check its spelling, or create it"
	}
	return ""
}

// reviewFileChange returns the warnings after a user of the general password file was set or deleted.
func (a *policy) reviewFileChange(username string) []string {
	if a.userDB == nil || a.generalFile() == nil {
		return nil
	}
	status, _ := a.userDB.Status(&auth.Request{Username: username}) // the change is made even if the store is down
	users, _ := a.config.Access.Order.Asked()
	if !status.HasPassword || !slices.Contains(users, config.UserDatabase) ||
		a.passwords.general.file.Knows(username) && a.precedes("password_file", config.UserDatabase) {
		return nil
	}
	return []string{fmt.Sprintf("user %.200q logs in with its password in the user database, which has not changed; use linnet users", username)}
}

// precedes reports whether an authentication backend is consulted before another, or instead of it.
func (a *policy) precedes(first, second string) bool {
	users, _ := a.config.Access.Order.Asked()
	i, j := slices.Index(users, first), slices.Index(users, second)
	return i >= 0 && (j < 0 || i < j)
}

// fileWithUser returns the key of a file that authenticates a user on a listener, or "".
func (a *policy) fileWithUser(l *config.Listener, username string) string {
	if a.passwords != nil && a.config.Authenticates("password_file", l) {
		if u := a.passwords.of(l.ID); u != nil && u.file.Knows(username) {
			return "password_file"
		}
	}
	if a.ledger != nil && a.config.Authenticates("ledger_file", l) && a.ledger.Knows(username) {
		return "ledger_file"
	}
	return ""
}

// backendWithUser names a backend other than the user database that has a user, or returns "". It considers the
// backends and listeners that relevant selects. External backends are queried only if external is set.
func (a *policy) backendWithUser(username string, external bool, relevant func(key string, l *config.Listener) bool) (backend string) {
	if a.anyListener(func(l *config.Listener) bool {
		backend = a.fileWithUser(l, username)
		return backend != "" && relevant(backend, l)
	}) {
		return "the " + backend
	}
	for _, d := range a.databases {
		if !external || !a.anyListener(func(l *config.Listener) bool { return a.config.Authenticates(d.Name(), l) && relevant(d.Name(), l) }) {
			continue
		}
		found, err := false, d.Stats().Err
		if err == nil {
			ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
			found, err = d.CheckUser(ctx, &auth.Request{Username: username})
			cancel()
		}
		if found {
			return "access." + d.Name()
		} else if err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return "access." + d.Name() + " (unverified, because it is unreachable)"
		}
	}
	return ""
}

// fileUsersWarning applies if the user database is all that grants permissions to the users of a password file.
const fileUsersWarning = "with the user database enabled, the users of the password file can neither publish nor subscribe until it gives them permissions; " +
	"to allow everything as before, set access.order.otherwise to allow, or if they have permissions, set access.order.rights to [user_database]"

func deniesFileUsers(cfg *config.Config) bool {
	a := &cfg.Access
	return a.UserDatabase && !a.DynamicSecurity.Enabled && len(cfg.UserFiles()) > 0 && len(a.Order.Rights) == 0 && databaseDecidesAlone(cfg)
}

// currentReviewer is the userReviewer of the current policy.
type currentReviewer struct{ a *Access }

func (c currentReviewer) get() userReviewer {
	return userReviewer{cmp.Or(c.a.importing.Load(), c.a.current.Load())}
}

func (c currentReviewer) RefusesOlderCertificates(u *userdb.User) bool {
	return c.get().RefusesOlderCertificates(u)
}

func (c currentReviewer) MustStayDisabled(u *userdb.User) string { return c.get().MustStayDisabled(u) }

func (c currentReviewer) Review(previous, next *userdb.User, bulk bool) []string {
	if next != nil && !next.Disabled {
		c.a.setUserRemoved(next.Name, false)
	}
	return c.get().Review(previous, next, bulk)
}

func (c currentReviewer) BeforeRemoval(ctx context.Context, deleted, moved []*userdb.User) (func(committed bool), error) {
	p := c.get()
	if err := errors.Join(p.recordTenantUsers(ctx, deleted), p.recordCertificateUsers(ctx, deleted)); err != nil {
		return nil, err
	}
	finish, err := p.prepareDeletion(ctx, slices.Concat(deleted, moved))
	if err != nil {
		return nil, err
	}
	for _, u := range deleted {
		c.a.setUserRemoved(u.Name, true)
	}
	return func(committed bool) {
		finish(committed)
		c.a.usersDeleted.Store(true)
	}, nil
}

var _ userdb.Reviewer = currentReviewer{}
