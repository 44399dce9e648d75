package access

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/clientcert"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// refusal is why an authenticated login may not connect. The client gets only the Reason Code.
type refusal string

func refuse(format string, args ...any) error { return refusal(fmt.Sprintf(format, args...)) }

func (r refusal) Error() string { return packets.ErrNotAuthorized.Error() + ": " + string(r) }

func (refusal) Unwrap() error { return packets.ErrNotAuthorized }

// admit runs the checks that follow authentication, in order. Logins, rechecks and explanations all use it.
func (a *policy) admit(p *principal) error {
	if p.Backend == dashboardBackend { // the management API has authorized it
		if a.config.Tenants.Enabled {
			p.OperatorGrant = "the management API"
		}
		return nil
	}
	if err := cmp.Or(checkDeviceCertificate(p), a.checkStatus(p), a.checkMethod(p), a.checkProxiedName(p), a.checkIssuedByTenant(p)); err != nil {
		return err
	}
	if err := a.assignTenant(p); err != nil {
		return err
	}
	return a.checkDeletedUser(p)
}

// admitClient identifies an authenticated client and checks it. The principal is never nil.
func (a *policy) admitClient(cl *mqtt.Client) (*principal, error) {
	r := a.requestOf(cl)
	p, err := a.identify(r, r.AuthenticatedBy())
	if err != nil {
		return p, err
	}
	return p, a.admit(p)
}

// checkStatus refuses the database's disabled and expired users, and those with the wrong client ID. That applies to
// any certificate with the name, because disabling the user is how a certificate is locked out.
func (a *policy) checkStatus(p *principal) error {
	if p.user.Refusal != "" && (p.Method == byCertificate || !a.sharesOperatorName(p)) {
		return refusal(p.user.Refusal)
	}
	return nil
}

// checkMethod refuses a login whose kind of credentials the user or the listener does not allow.
func (a *policy) checkMethod(p *principal) error {
	if m := p.user.LoginMethod; m.Limited() && string(m) != p.Method && !a.sharesOperatorName(p) {
		return refuse("user %.200q may log in only with a %s; see its login_method", p.Name, m)
	}
	cert, from := p.request.Certificate, p.user.CertificatesFrom
	olderThanUser := p.Method == byCertificate && cert != nil && !from.IsZero() && clientcert.Issued(cert).Before(from)
	if olderThanUser && !p.hasDeviceCertificate() && !a.sharesOperatorName(p) { // this user lists its device certificates
		return refuseOlder(cert, from, fmt.Sprintf("user %.200q was added", p.Name))
	}
	if p.Method == byCertificate && p.listener.TLS.RequireUser && !p.user.Exists {
		return refuse("the user database has no user %.200q, and the listener has tls.require_user", p.Name)
	}
	return nil
}

// logins is the hook that gives the server each principal's tenant, and checks principals again after a change.
type logins struct{ a *policy }

// checksPrincipals reports whether admit can refuse anybody.
func (a *policy) checksPrincipals() bool {
	return a.userDB != nil || a.config.Tenants.Enabled || a.verifiesClients()
}

// ID names the hook.
func (logins) ID() string { return "logins" }

// ResolveTenant returns the tenant of an authenticated client.
func (h logins) ResolveTenant(cl *mqtt.Client) (string, error) {
	p, err := h.a.admitClient(cl)
	if err == nil {
		err = h.a.checkReusedNames(p)
	}
	if err != nil {
		return "", err
	}
	if h.a.config.Tenants.CreateOnLogin {
		err = h.a.ensureTenant(cl.Context(), p.Tenant)
	}
	switch {
	case errors.Is(err, mqtt.ErrTopicsInUse), errors.Is(err, mqtt.ErrTooManyTenants):
		return "", fmt.Errorf("%w: %w", packets.ErrNotAuthorized, err)
	case err != nil:
		return "", fmt.Errorf("%w: %w", packets.ErrServerUnavailable, err)
	}
	return p.Tenant, nil
}

const errTenantChanged = refusal("the tenant of this login has changed")

// OnReadmit disconnects a client that would now be refused, or get another tenant. While the store is down, clients
// stay connected and are denied their requests.
func (h logins) OnReadmit(cl *mqtt.Client) error {
	if cl.Inline() {
		return nil
	}
	p, err := h.a.admitClient(cl)
	switch {
	case errors.Is(err, packets.ErrServerUnavailable):
		return nil
	case err == nil && p.Tenant != cl.Tenant():
		return errTenantChanged
	}
	return err
}

// OnRevocationCheck checks the publisher of a delayed message, or the holder of an exclusive subscription. After a
// restart its credentials are unknown, so it is refused only if no login could have its name and tenant.
func (h logins) OnRevocationCheck(cl *mqtt.Client) error {
	a, r := h.a, h.a.requestOf(cl)
	p, err := a.identify(r, r.AuthenticatedBy())
	if err != nil {
		return err
	}
	l := p.listener
	if !p.user.Exists {
		if l.TLS.VerifyClient == config.Required && l.TLS.Identity != "" {
			p.Method = byCertificate
		}
		return a.checkMethod(p)
	}
	otherSource := l == &unconfigured || l.Tenant != "" || l.TLS.TenantFrom != "" || p.Backend != config.UserDatabase && len(a.config.Tenants.From) > 0
	if p.user.Tenant != cl.Tenant() && (p.user.Tenant != "" || !otherSource) {
		return errTenantChanged
	}
	return a.checkStatus(p)
}

var (
	_ mqtt.TenantResolver    = logins{}
	_ mqtt.OnReadmit         = logins{}
	_ mqtt.RevocationChecker = logins{}
)
