package brokerca

import (
	"context"
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/apitypes"
	"github.com/linnetmq/linnet/internal/clientcert"
)

var (
	errNoDatabase    = errors.New("device certificates belong to users of the user database, which is not enabled; see linnet users add and linnet users convert")
	errNoCertificate = errors.New("the broker's CA has no such certificate, or it is revoked already; see linnet certs list")
)

func invalid(field string, format string, args ...any) error {
	return &userdb.InvalidError{Field: field, Reason: fmt.Sprintf(format, args...)}
}

func viewOf(u *userdb.User, c userdb.Certificate) apitypes.DeviceCertificate {
	return apitypes.DeviceCertificate{Username: u.Name, Tenant: u.Tenant, Serial: c.Serial, Issued: c.Issued, Expires: c.Expires}
}

// keyFor returns the public key of a request, and the private key in PEM if it has generated one.
func keyFor(r *apitypes.CertificateRequest) (public crypto.PublicKey, private string, err error) {
	if r.CSR != "" && r.RSA {
		return nil, "", invalid("rsa", "cannot be combined with csr, which has its own key")
	}
	if r.CSR != "" {
		if public, err = authority.RequestedKey("the request", []byte(r.CSR)); err != nil {
			err = invalid("csr", "%v", err)
		}
		return public, "", err
	}
	key, err := authority.NewKey(r.RSA)
	if err != nil {
		return nil, "", err
	}
	private, err = authority.KeyPEM(key)
	return key.Public(), private, err
}

// issue signs a certificate for an existing user.
func (s *Service) issue(ctx context.Context, r *apitypes.CertificateRequest) (out apitypes.IssuedCertificate, warnings []string, err error) {
	db := s.Users()
	if db == nil {
		return out, nil, errNoDatabase
	}
	if !authority.ValidSubjectField(r.Username) {
		return out, nil, invalid("username", "a certificate's name can have at most %d printable characters", authority.MaxNameLength)
	}
	key, private, err := keyFor(r)
	if err != nil {
		return out, nil, err
	}
	template := authority.ClientTemplate(r.Username)
	if _, isRSA := key.(*rsa.PublicKey); isRSA {
		template.KeyUsage |= x509.KeyUsageKeyEncipherment
	}
	cert, err := s.CA.Issue(ctx, template, key, time.Now().AddDate(0, 0, r.Days))
	if err != nil {
		return out, nil, err
	}
	entry := userdb.Certificate{Serial: authority.SerialText(cert.SerialNumber), Issued: clientcert.Issued(cert), Expires: cert.NotAfter}
	u, err := record(ctx, db, r.Username, entry)
	if err != nil {
		return out, nil, err
	}
	s.issued.Add(1)
	s.expiry.stale.Store(true)
	s.Log.Info("issued a device certificate", "username", u.Name, "serial", entry.Serial, "not_after", entry.Expires)
	root, err := s.CA.Certificate()
	if err != nil {
		return out, nil, err
	}
	return apitypes.IssuedCertificate{DeviceCertificate: viewOf(u, entry), Certificate: authority.PEM(cert), PrivateKey: private, CACertificate: authority.PEM(root)},
		s.whyUnusable(u, cert), nil
}

// record adds a certificate to those of a user, and drops those that expired long ago.
func record(ctx context.Context, db *userdb.DB, username string, c userdb.Certificate) (u *userdb.User, err error) {
	err = db.Update(ctx, func(tx *userdb.Tx) error {
		if u, err = tx.User(username); err != nil {
			return err
		}
		if u.LoginMethod == userdb.ByPassword {
			return invalid("username", "the user may log in only with a password; change its login method first")
		}
		if err := tx.SetCertificates(username, append(slices.DeleteFunc(u.Certificates, isLongExpired), c)); err != nil {
			return err
		}
		return tx.RecordIssued(username)
	})
	return u, err
}

// whyUnusable returns what keeps a device from logging in with a new certificate.
func (s *Service) whyUnusable(u *userdb.User, cert *x509.Certificate) (warnings []string) {
	if u.Disabled {
		warnings = append(warnings, "the user is disabled; enable it before the device connects")
	}
	cfg := s.config.Load()
	if cfg.Tenants.Enabled && u.Tenant == "" && !u.Operator && !slices.Contains(cfg.Tenants.Operators, u.Name) {
		warnings = append(warnings, "the user has no tenant; unless its listener has one, assign one, or mark the user as an operator")
	}
	ignoresName := func(id string) bool { l := cfg.Listener(id); return l == nil || l.TLS.Identity != config.CommonName }
	accepting := slices.DeleteFunc(s.Accepting(cert), ignoresName)
	if len(accepting) == 0 {
		warnings = append(warnings, "no listener accepts device certificates yet; add one with: linnet listeners add secure protocol=tls")
	}
	for _, id := range accepting {
		if !cfg.Listener(id).TLS.IsInternal() {
			warnings = append(warnings, "listener "+id+" has a server certificate from another CA; to connect there, the device must trust that CA instead of ca.pem")
		}
	}
	return append(warnings, s.proxyWarnings()...)
}

// proxyWarnings names the listeners that get only a certificate's name from a proxy, and so cannot tell a user's certificates apart.
func (s *Service) proxyWarnings() (warnings []string) {
	cfg := s.config.Load()
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; !l.Secure() && l.TLS.Identity != "" {
			warnings = append(warnings, "listener "+l.ID+" gets only a name from its proxy, so it refuses all certificates of a user until the revoked ones have expired; "+
				"when you renew one, let the old one expire, or pass TLS through to the broker")
		}
	}
	return warnings
}

// revoke revokes the certificates of a user, or one with a serial number, and disconnects the clients that have used them.
func (s *Service) revoke(ctx context.Context, username, serial string) (revoked []apitypes.DeviceCertificate, err error) {
	db := s.Users()
	if db == nil {
		return nil, errNoCertificate
	}
	matches := func(userdb.Certificate) bool { return true }
	if serial != "" {
		number, ok := authority.ParseSerial(serial)
		if !ok {
			return nil, invalid("serial", "must be a hexadecimal number")
		}
		serial = authority.SerialText(number)
		matches = func(c userdb.Certificate) bool { return c.Serial == serial }
	}
	if username == "" {
		if username, err = ownerOf(ctx, db, matches); err != nil {
			return nil, err
		}
	}
	if revoked, err = remove(ctx, db, username, matches); err != nil {
		return nil, err
	}
	s.revoked.Add(uint64(len(revoked)))
	s.expiry.stale.Store(true)
	for _, c := range revoked {
		s.Log.Info("revoked a device certificate", "username", c.Username, "serial", c.Serial)
	}
	return revoked, db.Applied(ctx)
}

// ownerOf returns the user who has a certificate that matches.
func ownerOf(ctx context.Context, db *userdb.DB, matches func(userdb.Certificate) bool) (username string, err error) {
	err = db.EachCertificateUser(ctx, userdb.Query{}, func(u *userdb.User) bool {
		if slices.ContainsFunc(u.Certificates, matches) {
			username = u.Name
		}
		return username == ""
	})
	if err == nil && username == "" {
		err = errNoCertificate
	}
	return username, err
}

func remove(ctx context.Context, db *userdb.DB, username string, matches func(userdb.Certificate) bool) (removed []apitypes.DeviceCertificate, err error) {
	err = db.Update(ctx, func(tx *userdb.Tx) error {
		u, err := tx.User(username)
		if errors.Is(err, userdb.ErrNotFound) || err == nil && !slices.ContainsFunc(u.Certificates, matches) {
			return errNoCertificate
		} else if err != nil {
			return err
		}
		for _, c := range u.Certificates {
			if matches(c) {
				removed = append(removed, viewOf(u, c))
			}
		}
		return tx.SetCertificates(username, slices.DeleteFunc(u.Certificates, matches))
	})
	return removed, err
}

// list returns the certificates of the users after a cursor, until it has at least limit.
func (s *Service) list(ctx context.Context, in *listInput) (page apitypes.DeviceCertificateList, err error) {
	page.Certificates = []apitypes.DeviceCertificate{}
	db := s.Users()
	if db == nil {
		return page, nil
	}
	q, last := userdb.Query{After: in.Cursor}, ""
	if in.Username != "" {
		q.Prefix, q.Limit = in.Username, 1 // the name itself sorts first
	}
	err = db.EachCertificateUser(ctx, q, func(u *userdb.User) bool {
		if len(page.Certificates) >= in.Limit {
			page.Next = last
			return false
		}
		for _, c := range u.Certificates {
			if (in.Username == "" || u.Name == in.Username) && (!in.Expiring || isExpiring(c)) {
				page.Certificates = append(page.Certificates, viewOf(u, c))
			}
		}
		last = u.Name
		return true
	})
	return page, err
}
