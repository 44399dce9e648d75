package access

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// tenantLogins is the hook that derives a client's tenant from its listener and its credentials.
type tenantLogins struct{ a *Access }

func (a *Access) addTenants() error {
	switch {
	case a.server.Tenants() != nil:
		return a.server.AddHook(tenantLogins{a}, nil)
	case a.userDB != nil:
		return a.server.AddHook(tenantsDisabled{a.userDB}, nil)
	}
	return nil
}

// tenantsDisabled is the hook that refuses tenants' users while tenants are off. Their rules, which a customer may
// have written, would apply to all topics.
type tenantsDisabled struct{ users *userdb.Backend }

func (h tenantsDisabled) check(cl *mqtt.Client) error {
	if isDashboardClient(cl) || cl.Username() == "" {
		return nil
	}
	user, err := h.users.MembershipOf(cl)
	if user.Tenant != "" {
		return fmt.Errorf("%w: the user belongs to tenant %s, but tenants.enabled is false", packets.ErrNotAuthorized, user.Tenant)
	}
	return err
}

// OnReadmit disconnects a client whose user has a tenant. Clients stay connected while the store is down.
func (h tenantsDisabled) OnReadmit(cl *mqtt.Client) error {
	if err := h.check(cl); !errors.Is(err, packets.ErrServerUnavailable) {
		return err
	}
	return nil
}

// OnSessionEstablish makes the same check at login.
func (h tenantsDisabled) OnSessionEstablish(cl *mqtt.Client, _ *packets.Connect) {
	if err := h.check(cl); err != nil {
		cl.HoldBack(err)
	}
}

// applyTenants applies the current default quota, and creates the tenants that listeners name.
func (a *Access) applyTenants() {
	cfg, tenants := a.live.Load(), a.server.Tenants()
	if tenants == nil {
		return
	}
	tenants.SetDefaultQuota(cfg.Tenants.Quota)
	for _, warning := range cfg.TenantWarnings() {
		a.log.Warn("tenants are not isolated", "why", warning)
	}
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if err := a.ensureTenant(context.Background(), l.Tenant); err != nil {
			fix := "linnet tenants create " + l.Tenant
			if errors.Is(err, mqtt.ErrTopicsInUse) {
				fix += " --adopt"
			}
			a.log.Warn("cannot create the tenant of a listener; its clients are refused", "listener", l.ID, "err", err, "cure", fix)
		}
	}
}

// ensureTenant creates a tenant unless it exists or name is "".
func (a *Access) ensureTenant(ctx context.Context, name string) error {
	if name == "" || a.server.Tenants().Get(name) != nil {
		return nil
	}
	if _, err := a.server.Tenants().Create(ctx, name, mqtt.TenantSettings{}, false); !errors.Is(err, mqtt.ErrTenantExists) {
		return err
	}
	return nil
}

// ID names the hook.
func (tenantLogins) ID() string { return "tenant-logins" }

// OnStarting is called once the stored tenants are loaded.
func (h tenantLogins) OnStarting() { h.a.applyTenants() }

// ResolveTenant returns the tenant of an authenticated client.
func (h tenantLogins) ResolveTenant(cl *mqtt.Client) (string, error) {
	name, err := h.tenantOf(cl)
	if errors.Is(err, packets.ErrServerUnavailable) {
		return "", err
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", packets.ErrNotAuthorized, err)
	}
	if h.a.live.Load().Tenants.CreateOnLogin {
		err = h.a.ensureTenant(cl.Context(), name)
	}
	switch {
	case errors.Is(err, mqtt.ErrTopicsInUse), errors.Is(err, mqtt.ErrTooManyTenants):
		return "", fmt.Errorf("%w: %w", packets.ErrNotAuthorized, err)
	case err != nil:
		return "", fmt.Errorf("%w: %w", packets.ErrServerUnavailable, err)
	}
	return name, nil
}

// OnReadmit disconnects a client that would now get another tenant, or none. Clients stay connected while the store is down.
func (h tenantLogins) OnReadmit(cl *mqtt.Client) error {
	if cl.Inline() {
		return nil
	}
	if name, err := h.tenantOf(cl); (err != nil || name != cl.Tenant()) && !errors.Is(err, packets.ErrServerUnavailable) {
		return fmt.Errorf("%w: the tenant of this login has changed", packets.ErrNotAuthorized)
	}
	return nil
}

// tenantClaim is the tenant that one source gives a login. The name may be empty or malformed.
type tenantClaim struct{ source, name string }

// tenantOf returns a client's tenant, or "" for an operator. All sources that apply to the client must agree.
func (h tenantLogins) tenantOf(cl *mqtt.Client) (string, error) {
	if isDashboardClient(cl) {
		return "", nil
	}
	l := h.a.live.listener(cl.Listener())
	user, err := h.membershipOf(cl)
	if err != nil {
		return "", err
	}
	claims, operator := h.claimsOf(cl, l, user)
	var first tenantClaim
	for _, c := range claims {
		switch err := mqtt.ValidTenantName(c.name); {
		case c.name == "" && operator:
		case c.name == "":
			return "", fmt.Errorf("found no tenant in %s; assign one, or mark the user as an operator", c.source)
		case err != nil:
			return "", fmt.Errorf("%s: %w", c.source, err)
		case first.name == "":
			first = c
		case c.name != first.name:
			return "", fmt.Errorf("%s has the tenant %s, but %s has %s", first.source, first.name, c.source, c.name)
		}
	}
	if user.Tenant != "" && first.name != user.Tenant { // its rules apply by username, and were written for that tenant
		return "", fmt.Errorf("this username belongs to tenant %s in the user database; log in with that user's password or certificate", user.Tenant)
	}
	if first.name == "" && !operator && !l.Operators {
		return "", errors.New("the login has no tenant; set tenant or operators on the listener, or list the backend in tenants.from or the user in tenants.operators")
	}
	return first.name, nil
}

func (h tenantLogins) membershipOf(cl *mqtt.Client) (userdb.Membership, error) {
	if h.a.userDB == nil || cl.Username() == "" {
		return userdb.Membership{}, nil
	}
	return h.a.userDB.MembershipOf(cl)
}

// tenantBackend is an authentication backend that tenants.from can list.
type tenantBackend interface {
	Name() string
	Tenant(cl *mqtt.Client) (name string, authenticated bool)
}

// claimsOf asks the sources that apply to a client. operator reports whether its user is marked as an operator.
func (h tenantLogins) claimsOf(cl *mqtt.Client, l *config.Listener, user userdb.Membership) (claims []tenantClaim, operator bool) {
	a, cfg := h.a, &h.a.live.Load().Tenants
	operator = cl.Username() != "" && slices.Contains(cfg.Operators, cl.Username())
	if l.Tenant != "" {
		claims = append(claims, tenantClaim{"listener " + l.ID, l.Tenant})
	}
	cert := auth.RequestOf(cl).Certificate
	if l.TLS.TenantFrom != "" && cert != nil {
		claims = append(claims, tenantClaim{"the certificate's " + l.TLS.TenantFrom, certificateTenant(cert, l.TLS.TenantFrom)})
	}
	// A certificate outlives its user, so on an operators' listener a missing user counts as a missing tenant.
	byCertificate := a.userDB != nil && l.TLS.Identity != "" && cert != nil
	if user.Authenticated || byCertificate && (user.Tenant != "" || l.Operators && l.TLS.TenantFrom == "") {
		claims, operator = append(claims, tenantClaim{"the user database", user.Tenant}), operator || user.Operator
	}
	ask := func(backend tenantBackend) {
		if name, ok := backend.Tenant(cl); ok && slices.Contains(cfg.From, backend.Name()) {
			claims = append(claims, tenantClaim{"access." + backend.Name(), name})
		}
	}
	if a.tokens != nil {
		ask(a.tokens)
	}
	for _, d := range a.databases {
		ask(d)
	}
	return claims, operator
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

var (
	_ mqtt.TenantResolver = tenantLogins{}
	_ mqtt.OnReadmit      = tenantLogins{}
	_ mqtt.OnStarting     = tenantLogins{}
)
