package brokerca

import (
	"errors"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/mqtt"
)

// maximumByTenant is how many certificates a tenant can issue or readmit in its lifetime. Their records outlast their users.
const maximumByTenant = 100_000

var errConfined = errors.New("a login that is confined to a tenant")

// caller is who sends a request. The zero value is an operator.
type caller struct {
	tenant, tenantID string
	isFactory        bool // it has only the scope certificates
}

var errNotADevice = errors.New("without the admin scope, a certificate can be issued only to a user whose login method is certificate, " +
	"who is not an operator, and whom no other backend has")

// checkDevice keeps a factory from logging in as a person or a service.
func (s *Service) checkDevice(by caller, u *userdb.User) error {
	if !by.isFactory {
		return nil
	}
	isOperator := u.Operator || slices.Contains(s.config.Load().Tenants.Operators, u.Name)
	if u.LoginMethod != userdb.ByCertificate || isOperator || s.IsShadowed(u.Name) {
		return errNotADevice
	}
	return nil
}

func (c caller) isConfined() bool { return c.tenant != "" }

func (c caller) sees(u *userdb.User) bool { return !c.isConfined() || u.Tenant == c.tenant }

// owns reports whether a certificate was issued in the caller's tenant, as opposed to an earlier one with that name.
func (c caller) owns(cert userdb.Certificate) bool {
	return !c.isConfined() || (cert.Tenant == c.tenant && cert.TenantID != "" && cert.TenantID == c.tenantID)
}

func (c caller) seesLockout(l *lockout) bool {
	return c.owns(l.Certificate) && (l.user == nil || c.sees(l.user))
}

func (c caller) seesListener(l *config.Listener) bool {
	return !c.isConfined() || l.Tenant == "" || l.Tenant == c.tenant
}

// user reads a user. One that the caller may not see gives the same error as one that does not exist.
func (c caller) user(read func(string) (*userdb.User, error), name string) (*userdb.User, error) {
	u, err := read(name)
	if errors.Is(err, userdb.ErrNotFound) || (err == nil && !c.sees(u)) {
		return nil, fmt.Errorf("user %.200q %w", name, userdb.ErrNotFound)
	}
	return u, err
}

// charge counts a certificate against the limit of the caller's tenant.
func (c caller) charge(tx *userdb.Tx) error {
	if !c.isConfined() {
		return nil
	}
	marker := "certificates-by:" + c.tenantID
	n, _, err := tx.Marker(marker)
	if err != nil {
		return err
	}
	if n >= maximumByTenant {
		return fmt.Errorf("%w cannot issue more than %d certificates; contact the broker's operator", errConfined, maximumByTenant)
	}
	return tx.SetMarker(marker, n+1)
}

// tenant returns nil if there is none with a name.
func (s *Service) tenant(name string) *mqtt.Tenant {
	if s.tenants == nil {
		return nil
	}
	return s.tenants.Get(name)
}
