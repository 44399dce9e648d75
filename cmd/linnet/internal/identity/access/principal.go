package access

import (
	"context"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// The login methods, and the backends that are not keys of the configuration.
const (
	byPassword    = string(userdb.ByPassword)
	byCertificate = string(userdb.ByCertificate)
	byToken       = "token"
	noCredentials = "none"

	certificateBackend = "tls"
	anonymousBackend   = "anonymous"
	dashboardBackend   = "dashboard"
)

// principal is who a login is. It is derived from what the client and the auth hook have recorded at the login, so
// it takes no memory while the client is idle.
type principal struct {
	apitypes.Principal // admit sets Tenant and OperatorGrant

	request  *auth.Request // its Client is nil for a login that is only explained
	listener *config.Listener
	user     userdb.Status // of the user database's user with this name
}

// requestOf describes a client and what has authenticated it.
func (a *policy) requestOf(cl *mqtt.Client) *auth.Request {
	return new(a.explainer.RequestOf(cl))
}

// identify returns the principal of a login. by is the backend that has authenticated it, or nil. An error means
// that the user database cannot be read; the principal is still set.
func (a *policy) identify(r *auth.Request, by auth.Source) (p *principal, err error) {
	p = &principal{request: r, listener: a.listener(r.Listener)}
	p.Name, p.Backend, p.Method = r.Username, anonymousBackend, noCredentials
	switch {
	case r.Listener == config.TryID:
		p.Backend = dashboardBackend
		return p, nil
	case by != nil:
		if p.Backend = keyOf(by); p.Backend == "jwt" {
			p.Method = byToken
		} else if p.Backend != anonymousBackend && r.Secret != (auth.Secret{}) {
			p.Method = byPassword
		}
	case p.listener.TLS.Identity != "" && (r.Certificate != nil || r.Client == nil):
		p.Backend, p.Method = certificateBackend, byCertificate
	}
	if a.userDB != nil {
		p.user, err = a.userDB.Status(r)
	}
	return p, err
}

// Principal returns who a connected client is, for the management API.
func (a *policy) Principal(cl *mqtt.Client) apitypes.Principal {
	p, _ := a.admitClient(cl) // after an error, the client is about to be disconnected
	p.Tenant = cl.Tenant()
	if cert := p.request.Certificate; cert != nil && cert.SerialNumber != nil {
		p.CertificateSerial = authority.SerialText(cert.SerialNumber)
	}
	return p.Principal
}

// isOtherUser reports whether a backend's user with the client's name is a different principal. That is so if it
// belongs to another tenant, or if it is an operator and the client's credentials are for one tenant.
func (a *policy) isOtherUser(ctx context.Context, s auth.Source, r *auth.Request) bool {
	by := r.AuthenticatedBy()
	if r.Client == nil || r.Client.Tenant() == "" || by != nil && keyOf(by) == keyOf(s) {
		return false
	}
	key := keyOf(s)
	if key == "jwt" || key == "http" { // they decide on the client, and have no list of users
		return false
	}
	if d, ok := s.(*directory.Source); ok && slices.Contains(a.config.Tenants.From, key) {
		_, _ = d.Authorize(ctx, r) // this caches the user; the chain gets any error next
		if tenant := d.UserTenant(r); tenant != "" {
			name, _ := a.resolveTenantID(tenant)
			return name != r.Client.Tenant()
		}
	}
	p, err := a.identify(r, by)
	if err != nil || !a.hasTenantCredentials(p) { // after an error, the user database denies the request
		return false
	}
	users, _ := a.config.Access.Order.Asked()
	return key == "ldap" && slices.Contains(users, key) || a.nameIsOperators(p) // LDAP users have no tenant
}

// hasTenantCredentials reports whether a login's credentials are valid for only one tenant, which may therefore use
// the same names as others.
func (a *policy) hasTenantCredentials(p *principal) bool {
	l := p.listener
	switch p.Backend {
	case certificateBackend:
		return l.TLS.TenantFrom != ""
	case "password_file":
		return l.Tenant != "" && l.PasswordFile != "" && !a.anyListener(func(other *config.Listener) bool {
			return other.Tenant != l.Tenant && a.passwords.of(other.ID) == a.passwords.of(l.ID)
		})
	}
	return slices.Contains(a.config.Tenants.From, p.Backend) && slices.ContainsFunc(a.backendClaims(p), func(c tenantClaim) bool { return c.name != "" })
}

// nameIsOperators reports whether an operator has the principal's name.
func (a *policy) nameIsOperators(p *principal) bool {
	if p.user.Tenant != "" {
		return false
	}
	return p.user.Operator || slices.Contains(a.config.Tenants.Operators, p.Name) ||
		a.anyListener(func(l *config.Listener) bool { return l.Operators && a.fileWithUser(l, p.Name) != "" })
}

// sharesOperatorName reports whether a tenant's login has the name of an operator, without being that operator.
func (a *policy) sharesOperatorName(p *principal) bool {
	return a.hasTenantCredentials(p) && a.nameIsOperators(p)
}
