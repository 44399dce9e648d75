package brokerca

import (
	"cmp"
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/rest/apitypes"
)

var (
	errNoDatabase    = errors.New("device certificates belong to users of the user database, which is not enabled; see linnet users add and linnet users convert")
	errNoCertificate = errors.New("the broker's CA has no such certificate, or it is revoked already; see linnet certs list")
)

func invalid(field string, format string, args ...any) error {
	return &userdb.InvalidError{Field: field, Reason: fmt.Sprintf(format, args...)}
}

func hasSerial(serial string) func(userdb.Certificate) bool {
	return func(c userdb.Certificate) bool { return c.Serial == serial }
}

func normalSerial(text string) (string, error) {
	number, ok := authority.ParseSerial(text)
	if !ok || number.Sign() == 0 {
		return "", invalid("serial", "must be a positive hexadecimal number")
	}
	return authority.SerialText(number), nil
}

func entryOf(cert *x509.Certificate) userdb.Certificate {
	o := authority.OwnerOf(cert)
	return userdb.Certificate{
		Serial: authority.SerialText(cert.SerialNumber), Issued: authority.Issued(cert), Expires: cert.NotAfter,
		Tenant: o.Tenant, TenantID: o.TenantID, ByTenant: o.ByTenant,
	}
}

func viewOf(u *userdb.User, c userdb.Certificate, last use) apitypes.DeviceCertificate {
	view := apitypes.DeviceCertificate{Username: u.Name, Tenant: u.Tenant, Serial: c.Serial, Issued: c.Issued, Expires: c.Expires, Replaced: isReplaced(u, c, last)}
	if c.Serial == last.Serial {
		view.LastUsed = last.At
	}
	return view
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

// recipient returns the user to whom a caller wants to give a certificate.
func (s *Service) recipient(by caller, username string) (*userdb.User, error) {
	db := s.Users()
	if db == nil {
		return nil, errNoDatabase
	}
	if !authority.ValidSubjectField(username) {
		return nil, invalid("username", "a certificate's name can have at most %d printable characters", authority.MaxNameLength)
	}
	u, err := by.user(db.User, username)
	if err == nil && by.isConfined() && s.IsShadowed(username) {
		return nil, fmt.Errorf("%w cannot give this user a certificate, because another backend decides on its password; contact the broker's operator", errConfined)
	}
	return u, err
}

// issue signs a certificate for an existing user.
func (s *Service) issue(ctx context.Context, by caller, r *apitypes.CertificateRequest) (out apitypes.IssuedCertificate, warnings []string, err error) {
	u, err := s.recipient(by, r.Username)
	if err == nil {
		err = s.checkDevice(by, u)
	}
	if err != nil {
		return out, nil, err
	}
	cert, private, err := s.sign(ctx, by, u, r)
	if err != nil {
		return out, nil, err
	}
	s.compareCAs()
	entry := entryOf(cert)
	u, err = s.record(ctx, by, r.Username, entry, func(current *userdb.User) error {
		if current.Tenant != entry.Tenant {
			return invalid("username", "the user has just moved to another tenant; try again")
		}
		return nil
	})
	if err != nil {
		return out, nil, err
	}
	s.issued.Add(1)
	s.Log.Info("issued a device certificate", "username", u.Name, "serial", entry.Serial, "not_after", entry.Expires)
	root, err := s.CA.Certificate()
	if err != nil {
		return out, nil, err
	}
	return apitypes.IssuedCertificate{DeviceCertificate: viewOf(u, entry, use{}), Certificate: authority.PEM(cert), PrivateKey: private, CACertificate: authority.PEM(root)},
		slices.Concat(s.LostCAWarnings(), s.userWarnings(u), s.listenerWarnings(by, cert), s.proxyWarnings(by)), nil
}

func (s *Service) sign(ctx context.Context, by caller, u *userdb.User, r *apitypes.CertificateRequest) (cert *x509.Certificate, private string, err error) {
	if by.isConfined() {
		s.tenantSigning.Lock()
		defer s.tenantSigning.Unlock()
	}
	key, private, err := keyFor(r)
	if err != nil {
		return nil, "", err
	}
	owner := authority.Owner{Tenant: u.Tenant, TenantID: s.tenant(u.Tenant).ID(), ByTenant: by.isConfined()}
	// The check of certificates_from takes the start of the validity for the date of issue.
	validity := authority.Validity{Days: r.Days, MayBegin: func(start time.Time) bool { return s.AcceptsDate(u, start) }}
	cert, err = s.CA.IssueDevice(ctx, u.Name, owner, key, validity)
	return cert, private, err
}

func checkLoginMethod(u *userdb.User) error {
	if u.LoginMethod == userdb.ByPassword {
		return invalid("username", "the user may log in only with a password; change its login method first")
	}
	return nil
}

// record adds a certificate to those of a user who passes a check, unless it is there already.
func (s *Service) record(ctx context.Context, by caller, username string, c userdb.Certificate, check func(*userdb.User) error) (u *userdb.User, err error) {
	db, last := s.Users(), s.logins.lastUse(username)
	if db == nil {
		return nil, errNoDatabase
	}
	defer s.monitor.rescan()
	err = db.Update(ctx, func(tx *userdb.Tx) error {
		if u, err = by.user(tx.User, username); err != nil {
			return err
		}
		if err := cmp.Or(check(u), checkLoginMethod(u)); err != nil || slices.ContainsFunc(u.Certificates, hasSerial(c.Serial)) {
			return err
		}
		return cmp.Or(by.charge(tx), tx.SetCertificates(username, append(stillNeeded(u, last), c)), tx.RecordIssued(username, c))
	})
	return u, err
}

const noListenerWarning = "no listener accepts device certificates yet; add one with: linnet listeners add secure protocol=tls"

// userWarnings returns what keeps a user from logging in with any certificate.
func (s *Service) userWarnings(u *userdb.User) (warnings []string) {
	if u.Disabled {
		warnings = append(warnings, "the user is disabled; enable it before the device connects")
	}
	if !u.Expires.IsZero() && time.Now().After(u.Expires) {
		warnings = append(warnings, "the user has expired; change that before the device connects")
	}
	cfg := s.config.Load()
	if cfg.Tenants.Enabled && u.Tenant == "" && !u.Operator && !slices.Contains(cfg.Tenants.Operators, u.Name) {
		warnings = append(warnings, "the user has no tenant; unless its listener has one, assign one, or mark the user as an operator")
	}
	return warnings
}

// listenerWarnings returns what may keep a device from connecting with a new certificate.
func (s *Service) listenerWarnings(by caller, cert *x509.Certificate) (warnings []string) {
	cfg := s.config.Load()
	accepting := slices.DeleteFunc(s.Accepting(cert), func(id string) bool {
		l := cfg.Listener(id)
		return l == nil || l.TLS.Identity != config.CommonName || !by.seesListener(l) || (by.isConfined() && !cfg.Authenticates(config.UserDatabase, l))
	})
	if len(accepting) == 0 {
		return []string{noListenerWarning}
	}
	for _, id := range accepting {
		if !cfg.Listener(id).TLS.IsInternal() {
			warnings = append(warnings, "listener "+id+" has a server certificate from another CA; to connect there, the device must trust that CA instead of ca.pem")
		}
	}
	if len(warnings) == 0 && cert.PublicKeyAlgorithm == x509.RSA {
		return []string{"the broker's own certificates use ECDSA; a device that supports only RSA also needs a listener with an RSA certificate, see docs/guides/tls.md#support-legacy-devices"}
	}
	return warnings
}

// proxyWarnings names the listeners that get only a certificate's name from a proxy, and so cannot tell a user's certificates apart.
func (s *Service) proxyWarnings(by caller) (warnings []string) {
	cfg := s.config.Load()
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; !l.Secure() && l.TLS.Identity != "" && by.seesListener(l) {
			warnings = append(warnings, "listener "+l.ID+" gets only a name from its proxy, so it refuses all certificates of a user until the revoked ones have expired; "+
				"issue them with --days and let old ones expire, or pass TLS through to the broker")
		}
	}
	return warnings
}

// list returns the certificates of the users after a cursor, until it has at least limit.
func (s *Service) list(ctx context.Context, by caller, in *listInput) (page apitypes.DeviceCertificateList, err error) {
	page.Certificates = []apitypes.DeviceCertificate{}
	db := s.Users()
	if db == nil {
		return page, nil
	}
	q, last := userdb.Query{After: in.Cursor, Tenant: by.tenant}, ""
	if in.Username != "" {
		q.Prefix, q.Limit = in.Username, 1 // the name itself sorts first
	}
	err = db.EachCertificateUser(ctx, q, func(u *userdb.User) bool {
		if len(page.Certificates) >= in.Limit {
			page.Next = last
			return false
		}
		used := s.logins.lastUse(u.Name)
		for _, c := range u.Certificates {
			if (in.Username == "" || u.Name == in.Username) && (!in.Expiring || isExpiring(c)) {
				page.Certificates = append(page.Certificates, viewOf(u, c, used))
			}
		}
		last = u.Name
		return true
	})
	return page, err
}
