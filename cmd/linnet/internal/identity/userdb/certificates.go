package userdb

import (
	"bytes"
	"cmp"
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

	// Tenant and TenantID identify the tenant that it was issued in. Release 0.6 did not record them.
	Tenant   string `json:"tenant,omitempty"`
	TenantID string `json:"tenant_id,omitempty"`
	// ByTenant is set if a login that is confined to a tenant has issued or readmitted it.
	ByTenant bool `json:"by_tenant,omitempty"`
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

// issuedPrefix begins the keys of the markers that repeat a username's certificates, along with the revoked ones. They outlast
// the user. They are written when a certificate is issued, so that revoking needs no space.
const issuedPrefix = markerPrefix + "certificates:"

const (
	// maximumRevoked is how many revoked certificates a marker lists.
	maximumRevoked = 32
	// omittedSerial marks an entry that stands for any others, and has the latest of their dates.
	omittedSerial = "omitted"
	// completeMarker is the value of a marker that accounts for all revoked certificates. Release 0.6 kept only the one that expires last.
	completeMarker = 1
)

// Issued lists the certificates that were issued to a username, including the revoked ones.
type Issued []Certificate

// MayInclude reports whether a certificate is in the list, or may have been omitted from it.
func (all Issued) MayInclude(c Certificate) bool {
	return slices.ContainsFunc(all, func(known Certificate) bool {
		return known.Serial == c.Serial || (known.Serial == omittedSerial && !c.Issued.After(known.Issued))
	})
}

// Issued returns what RecordIssued has recorded.
func (db *DB) Issued(username string) (Issued, error) { return issuedTo(db.get, username) }

func issuedTo(get getter, username string) (Issued, error) {
	raw, err := get(issuedPrefix + username)
	if raw == nil || err != nil {
		return nil, err
	}
	r, err := decode(issuedPrefix+username, raw)
	if err != nil {
		return nil, err
	}
	all, n := r.Certificates, len(r.Certificates)
	endsWithRevoked := n > 1 && !all[n-1].Issued.After(all[n-2].Issued) // otherwise the newest is last
	if r.Value != completeMarker && endsWithRevoked {
		all = append(all, Certificate{Serial: omittedSerial, Issued: all[n-2].Issued, Expires: all[n-1].Expires})
	}
	return all, nil
}

// RecordIssued must follow a SetCertificates that has added a certificate.
func (tx *Tx) RecordIssued(username string, c Certificate) error {
	listed, err := certificatesIn(tx.get, userPrefix+username)
	issued, errIssued := issuedTo(tx.get, username)
	current, errMarker := tx.get(issuedPrefix + username)
	if err := cmp.Or(err, errIssued, errMarker); err != nil {
		return err
	}
	user := Status{Certificates: listed}
	revoked := slices.DeleteFunc(append(issued, c), func(c Certificate) bool { return user.HasCertificate(c.Serial) })
	later := func(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
	for ; len(revoked) > maximumRevoked; revoked = revoked[1:] {
		a, b := revoked[0], revoked[1]
		revoked[1] = Certificate{Serial: omittedSerial, Issued: later(a.Issued, b.Issued), Expires: later(a.Expires, b.Expires)}
	}
	return tx.store(issuedPrefix+username, current, &record{Certificates: append(revoked, listed...), Value: completeMarker})
}

// RevokeUnknown records the revocation of a certificate of which the database has no record, as after a restore. The user need not exist.
func (db *DB) RevokeUnknown(ctx context.Context, username string, c Certificate) error {
	if err := db.Update(ctx, func(tx *Tx) error { return tx.RecordIssued(username, c) }); err != nil {
		return err
	}
	db.rechecks.request([]*node{{key: userPrefix + username}}) // its record is unchanged, but RevokedUntil is not
	return nil
}

// RevokedUntil returns when the last of a username's certificates expires that were revoked, or deleted with their
// user. It is zero if there are none.
func (db *DB) RevokedUntil(username string) (time.Time, error) {
	db.view.RLock()
	defer db.view.RUnlock()
	c, err := lastRevoked(db.getLocked, username)
	return c.Expires, err
}

func lastRevoked(get getter, username string) (last Certificate, err error) {
	issued, err := certificatesIn(get, issuedPrefix+username)
	if issued == nil {
		return last, err
	}
	var user Status
	user.Certificates, err = certificatesIn(get, userPrefix+username)
	for _, c := range issued {
		if !user.HasCertificate(c.Serial) && c.Expires.After(last.Expires) {
			last = c
		}
	}
	return last, err
}

// certificatesIn returns the certificates of a record, which need not exist.
func certificatesIn(get getter, key string) ([]Certificate, error) {
	raw, err := get(key)
	if raw == nil || err != nil {
		return nil, err
	}
	r, err := decode(key, raw)
	if err != nil {
		return nil, err
	}
	return r.Certificates, nil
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
