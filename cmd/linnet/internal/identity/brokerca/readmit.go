package brokerca

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

var errUnknownSerial = errors.New("the broker has no record of a certificate with this name and serial number; " +
	"pass the certificate itself, or wait until the device tries to connect, and see linnet certs refused")

// readmit lists an existing certificate for its user again.
func (s *Service) readmit(ctx context.Context, by caller, r *apitypes.ReadmitRequest) (out apitypes.DeviceCertificate, warnings []string, err error) {
	c, err := s.requestedCertificate(by, r)
	if err != nil {
		return out, nil, err
	}
	if time.Now().After(c.Expires) {
		return out, nil, invalid("certificate", "it expired on %s; check the system clock, or issue a new one", c.Expires.Format(time.DateOnly))
	}
	c.ByTenant = c.ByTenant || by.isConfined()
	check := func(u *userdb.User) error { return s.checkSameTenant(u, c) }
	if r.DryRun {
		u, _, err := s.recordsOf(r.Username)
		if u == nil || !by.sees(u) {
			u = &userdb.User{Name: r.Username, Tenant: c.Tenant}
		}
		return viewOf(u, c, use{}), nil, cmp.Or(err, check(u), checkLoginMethod(u))
	}
	if _, err := s.recipient(by, r.Username); err != nil {
		return out, nil, err
	}
	u, err := s.record(ctx, by, r.Username, c, check)
	if err != nil {
		return out, nil, err
	}
	s.readmitted.Add(1)
	s.Log.Info("readmitted a device certificate", "username", u.Name, "serial", c.Serial, "not_after", c.Expires)
	warnings = append(s.userWarnings(u), s.proxyWarnings(by)...)
	if !slices.ContainsFunc(s.config.Load().Listeners, func(l config.Listener) bool { return l.TLS.VerifyClient != "" || l.TLS.Identity != "" }) {
		warnings = append(warnings, noListenerWarning)
	}
	return viewOf(u, c, s.logins.lastUse(u.Name)), warnings, nil
}

// requestedCertificate returns the certificate of a request, if the CA has issued it to that name, and the caller owns it.
func (s *Service) requestedCertificate(by caller, r *apitypes.ReadmitRequest) (c userdb.Certificate, err error) {
	if (r.Certificate == "") == (r.Serial == "") {
		return c, invalid("certificate", "set either this or serial")
	}
	if r.Serial != "" {
		return s.recordedCertificate(by, r.Username, r.Serial)
	}
	chain := pemfile.CertificatesIn([]byte(r.Certificate))
	switch {
	case len(chain) == 0:
		return c, invalid("certificate", "expected a certificate in PEM")
	case !s.CA.HasSignedDevice(chain[0]):
		return c, invalid("certificate", "it is not a device certificate from this broker's CA; its issuer is %.100q", chain[0].Issuer.CommonName)
	case chain[0].Subject.CommonName != r.Username:
		return c, invalid("certificate", "it was issued to %q, and is valid only for that user", chain[0].Subject.CommonName)
	case !by.owns(entryOf(chain[0])):
		return c, fmt.Errorf("%w can readmit only certificates that name that tenant; contact the broker's operator", errConfined)
	}
	return entryOf(chain[0]), checkBegun(chain[0].NotBefore)
}

// recordedCertificate finds a certificate among those that were refused or issued.
func (s *Service) recordedCertificate(by caller, username, serial string) (c userdb.Certificate, err error) {
	if serial, err = normalSerial(serial); err != nil {
		return c, err
	}
	var r refusal
	_, issued, err := s.recordsOf(username)
	if err := cmp.Or(err, s.logins.get(refusalKey(username, serial), &r)); err != nil {
		return c, err
	}
	known := append(userdb.Issued{r.Certificate}, issued...)
	i := slices.IndexFunc(known, hasSerial(serial))
	if i < 0 || !by.owns(known[i]) {
		return c, errUnknownSerial
	}
	return known[i], checkBegun(r.NotBefore)
}

func checkBegun(notBefore time.Time) error {
	if time.Now().Before(notBefore) {
		return invalid("certificate", "it is not valid before %s; check the system clock, or issue a new one", notBefore.Format(time.DateOnly))
	}
	return nil
}

// checkSameTenant keeps a readmission from letting one customer's device into another's tenant, or in as an operator.
func (s *Service) checkSameTenant(u *userdb.User, c userdb.Certificate) error {
	if c.Tenant != "" && c.Tenant != u.Tenant {
		return invalid("certificate", "it was issued in tenant %s, to which the user does not belong; move the user there first", c.Tenant)
	}
	if u.Tenant == "" || slices.Contains(s.config.Load().Tenants.AcceptOld, u.Tenant) {
		return nil
	}
	t := s.tenant(u.Tenant)
	hasOtherID := c.TenantID != "" && c.TenantID != t.ID()
	predatesTenant := c.TenantID == "" && t != nil && c.Issued.Before(t.CreatedAt().Truncate(time.Second))
	if hasOtherID || predatesTenant {
		return invalid("certificate", "it was not issued in the current tenant %s, and may belong to an earlier customer; for the same customer, list the tenant in tenants.accept_old_credentials", u.Tenant)
	}
	return nil
}
