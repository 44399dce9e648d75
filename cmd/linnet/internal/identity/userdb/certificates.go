package userdb

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// MaximumCertificates is how many certificates from the broker's CA a user can have.
const MaximumCertificates = 16

// Certificate identifies a certificate that the broker's CA has issued to a user. It is valid only while the user's record
// lists it, so revoking it and deleting the user are ordinary changes, and there is no revocation list.
type Certificate struct {
	Serial  string    `json:"serial"`
	Issued  time.Time `json:"issued"`
	Expires time.Time `json:"expires"`
}

// HasCertificate reports whether the user has a certificate with a serial number.
func (s *Status) HasCertificate(serial string) bool {
	return slices.ContainsFunc(s.Certificates, func(c Certificate) bool { return c.Serial == serial })
}

// SetCertificates replaces the certificates of a user, or returns ErrNotFound.
func (tx *Tx) SetCertificates(username string, all []Certificate) error {
	if len(all) > MaximumCertificates {
		return invalid("username", "the user already has %d certificates; revoke those that are no longer in use", MaximumCertificates)
	}
	key := userPrefix + username
	current, err := tx.get(key)
	if err != nil {
		return err
	}
	r, err := getter(tx.get).resolve(key, current)
	if err != nil {
		return err
	}
	r.Certificates = all
	return tx.store(key, current, r)
}

// issuedMarker begins the names of the markers that count a username's certificates, including the revoked ones. They
// outlast the user. They are written when a certificate is issued, so that revoking needs no space.
const issuedMarker = "certificates:"

// AddCertificate adds a certificate to those of a user, and drops the obsolete ones without revoking them.
func (tx *Tx) AddCertificate(u *User, c Certificate, isObsolete func(Certificate) bool) error {
	issued, _, err := tx.Marker(issuedMarker + u.Name)
	if err != nil {
		return err
	}
	all := append(slices.DeleteFunc(slices.Clone(u.Certificates), isObsolete), c)
	if err := tx.SetCertificates(u.Name, all); err != nil {
		return err
	}
	return tx.SetMarker(issuedMarker+u.Name, issued+int64(len(all)-len(u.Certificates)))
}

// HasRevokedCertificate reports whether a certificate for a username was ever revoked, or deleted with its user.
func (db *DB) HasRevokedCertificate(username string) (bool, error) {
	db.view.RLock()
	defer db.view.RUnlock()
	issued, found, err := readMarker(db.getLocked, issuedMarker+username)
	if !found || err != nil {
		return false, err
	}
	raw, err := db.getLocked(userPrefix + username)
	if raw == nil || err != nil {
		return true, err
	}
	r, err := decode(userPrefix+username, raw)
	return err != nil || issued > int64(len(r.Certificates)), err
}

// EachCertificateUser calls visit for the users that a query selects and that have certificates, until it returns false. The
// query's Limit and Offset count all users. Only Name, Tenant, Disabled and Certificates are set.
func (db *DB) EachCertificateUser(ctx context.Context, q Query, visit func(*User) bool) error {
	return db.scan(ctx, KindUser, q, func(_ getter, n mqtt.Note) (bool, error) {
		if !bytes.Contains(n.Value, []byte(`"certificates":`)) { // much faster than decoding
			return true, nil
		}
		r, err := decode(n.Key, n.Value)
		if err != nil {
			return false, err
		}
		return len(r.Certificates) == 0 || visit(&User{Name: n.Key[1:], Tenant: r.Tenant, Disabled: r.Disabled, Certificates: r.Certificates}), nil
	})
}

// UsesCertificatesFrom reports whether any user has that field set.
func (db *DB) UsesCertificatesFrom(ctx context.Context) (found bool, err error) {
	err = db.scan(ctx, KindUser, Query{}, func(_ getter, n mqtt.Note) (bool, error) {
		found = bytes.Contains(n.Value, []byte(`"certificates_from":`)) // much faster than decoding
		return !found, nil
	})
	return found, err
}
