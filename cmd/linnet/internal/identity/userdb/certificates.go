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
