package access

import (
	"context"
	"crypto/x509"
	"errors"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/mqtt"
)

// applyTenants applies the current default quota, and creates the tenants that listeners name, other than those
// that the listeners in except name.
func (a *policy) applyTenants(except ...config.Listener) {
	cfg, tenants := a.config, a.server.Tenants()
	if tenants == nil {
		return
	}
	tenants.SetDefaultQuota(cfg.Tenants.Quota)
	for _, warning := range cfg.TenantWarnings() {
		a.log.Warn("tenants are not isolated", "why", warning)
	}
	skip := make(map[string]bool, len(except))
	for i := range except {
		skip[except[i].Tenant] = true
	}
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if skip[l.Tenant] {
			continue
		}
		if err := a.ensureTenant(context.Background(), l.Tenant); err != nil {
			fix := "linnet tenants create " + l.Tenant
			if errors.Is(err, mqtt.ErrTopicsInUse) {
				fix += " --adopt"
			}
			a.log.Warn("cannot create the tenant of a listener; its clients are refused", "listener", l.ID, "err", err, "cure", fix)
		}
	}
}

// ListenerTenant returns the tenant that a listener belongs to, or "".
func (a *Access) ListenerTenant(id string) string { return a.current.Load().listener(id).Tenant }

// ensureTenant creates a tenant unless it exists or name is "".
func (a *policy) ensureTenant(ctx context.Context, name string) error {
	if name == "" || a.server.Tenants().Get(name) != nil {
		return nil
	}
	ctx = context.WithValue(ctx, automaticCreation{}, true)
	if _, err := a.server.Tenants().Create(ctx, name, mqtt.TenantSettings{}, false); !errors.Is(err, mqtt.ErrTenantExists) {
		return err
	}
	return nil
}

// tenantClaim is the tenant that one source gives a login. The name may be empty or malformed.
type tenantClaim struct {
	source, name string
	hasID        bool // the source has named the tenant as NAME:ID
}

// resolveTenantID returns the name in NAME:ID if the tenant has that ID, and otherwise the unchanged text.
func (a *policy) resolveTenantID(text string) (name string, hasID bool) {
	name, id, hasID := strings.Cut(text, ":")
	if id != "" && a.server.Tenants().Get(name).ID() == id {
		return name, true
	}
	return text, hasID
}

// assignTenant gives a principal its tenant or its operator grant. All sources that apply to it must agree.
func (a *policy) assignTenant(p *principal) error {
	if !a.config.Tenants.Enabled {
		if p.user.Tenant != "" { // its rules, which a customer may have written, would apply to all topics
			return refuse("the user belongs to tenant %s, but tenants.enabled is false", p.user.Tenant)
		}
		return nil
	}
	if r := p.request; r.Client == nil && (p.listener.TLS.TenantFrom != "" && r.Certificate == nil || slices.Contains(a.config.Tenants.From, p.Backend)) {
		return nil // an explanation lacks the credentials that name the tenant
	}
	claims, grant := a.claimsOf(p)
	var first tenantClaim
	for _, c := range claims {
		switch err := mqtt.ValidTenantName(c.name); {
		case c.name == "" && grant != "":
		case c.name == "":
			return refuse("found no tenant in %s; assign one, or mark the user as an operator", c.source)
		case err != nil && c.hasID:
			return refuse("%s: no tenant has the name and ID %.100q; it may have been deleted", c.source, c.name)
		case err != nil:
			return refuse("%s: %v", c.source, err)
		case first.name == "":
			first = c
		case c.name != first.name:
			return refuse("%s has the tenant %s, but %s has %s", first.source, first.name, c.source, c.name)
		}
	}
	switch p.Tenant = first.name; {
	case p.user.Tenant != "" && p.Tenant != p.user.Tenant: // its rules were written for that tenant
		return refuse("this username belongs to tenant %s in the user database; log in with that user's password or certificate", p.user.Tenant)
	case p.Tenant != "":
	case grant != "":
		p.OperatorGrant = grant
	case p.listener.Operators && p.listener.TLS.TenantFrom != "": // a device could omit its certificate
		return refusal("the login has no certificate with a tenant; present one, or list the user in tenants.operators")
	case p.listener.Operators:
		p.OperatorGrant = "listener " + p.listener.ID
	default:
		return refusal("the login has no tenant; set tenant or operators on the listener, or list the backend in tenants.from or the user in tenants.operators")
	}
	return a.checkCertificateTenant(p, p.Tenant == "" && grant == "")
}

// claimsOf asks the sources that apply to a principal. grant, if set, is what marks its user as an operator.
func (a *policy) claimsOf(p *principal) (claims []tenantClaim, grant string) {
	l, cert := p.listener, p.request.Certificate
	if p.Name != "" && slices.Contains(a.config.Tenants.Operators, p.Name) {
		grant = "tenants.operators"
	}
	if l.Tenant != "" {
		claims = append(claims, tenantClaim{source: "listener " + l.ID, name: l.Tenant})
	}
	if l.TLS.TenantFrom != "" && cert != nil {
		claims = append(claims, tenantClaim{source: "the certificate's " + l.TLS.TenantFrom, name: certificateTenant(cert, l.TLS.TenantFrom)})
	}
	// A certificate outlives its user, so on an operators' listener a missing user counts as a missing tenant.
	byName := a.userDB != nil && p.Method == byCertificate && (p.user.Tenant != "" || l.Operators && l.TLS.TenantFrom == "")
	if p.Backend == config.UserDatabase || byName || p.hasDeviceCertificate() && (p.user.Tenant != "" || p.user.Operator) {
		if claims = append(claims, tenantClaim{source: "the user database", name: p.user.Tenant}); p.user.Operator {
			grant = "the user database"
		}
	}
	return append(claims, a.backendClaims(p)...), grant
}

// tenantBackend is an authentication backend that tenants.from can list.
type tenantBackend interface {
	Name() string
	Tenant(cl *mqtt.Client) (name string, authenticated bool)
}

// backendClaims asks the backends in tenants.from.
func (a *policy) backendClaims(p *principal) (claims []tenantClaim) {
	if p.request.Client == nil {
		return nil
	}
	ask := func(backend tenantBackend) {
		if name, ok := backend.Tenant(p.request.Client); ok && slices.Contains(a.config.Tenants.From, backend.Name()) {
			c := tenantClaim{source: "access." + backend.Name()}
			c.name, c.hasID = a.resolveTenantID(name)
			claims = append(claims, c)
		}
	}
	if a.tokens != nil {
		ask(a.tokens)
	}
	for _, d := range a.databases {
		ask(d)
	}
	return claims
}

// certificateTenant returns a field of the subject. Several values make an invalid name.
func certificateTenant(cert *x509.Certificate, field string) string {
	switch field {
	case config.Organization:
		return strings.Join(cert.Subject.Organization, ", ")
	case config.OrganizationalUnit:
		return strings.Join(cert.Subject.OrganizationalUnit, ", ")
	}
	return cert.Subject.CommonName
}
