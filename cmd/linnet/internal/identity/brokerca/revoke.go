package brokerca

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// revoke revokes the certificates of a user, or one with a serial number, and disconnects the clients that have used them. That
// includes refused certificates of which the broker has no other record.
func (s *Service) revoke(ctx context.Context, by caller, in *revokeInput) (revoked []apitypes.DeviceCertificate, warnings []string, err error) {
	db := s.Users()
	if db == nil {
		return nil, nil, errNoCertificate
	}
	matches := func(userdb.Certificate) bool { return true }
	if in.Serial != "" {
		serial, err := normalSerial(in.Serial)
		if err != nil {
			return nil, nil, err
		}
		matches = hasSerial(serial)
	}
	username := in.Username
	if username == "" {
		if username, err = ownerOf(ctx, db, by, matches); err != nil {
			return nil, nil, err
		}
	}
	if revoked, warnings, err = s.unlist(ctx, db, by, username, matches); err != nil {
		return nil, nil, err
	}
	unknown, err := s.revokeUnknown(ctx, db, by, username, matches)
	revoked = append(revoked, unknown...)
	if len(revoked) == 0 {
		return nil, nil, cmp.Or(err, errNoCertificate)
	}
	s.revoked.Add(uint64(len(revoked)))
	s.monitor.rescan()
	for _, c := range revoked {
		s.logins.forgetUse(c.Username, c.Serial)
		s.Log.Info("revoked a device certificate", "username", c.Username, "serial", c.Serial)
	}
	return revoked, append(warnings, s.proxyWarnings(by)...), cmp.Or(err, db.Applied(ctx))
}

// ownerOf returns the user who has a certificate that matches, or "".
func ownerOf(ctx context.Context, db *userdb.DB, by caller, matches func(userdb.Certificate) bool) (username string, err error) {
	err = db.EachCertificateUser(ctx, userdb.Query{Tenant: by.tenant}, func(u *userdb.User) bool {
		if slices.ContainsFunc(u.Certificates, matches) {
			username = u.Name
		}
		return username == ""
	})
	return username, err
}

// unlist removes certificates from a user's record. If that leaves only others than the one in use, as after a failed renewal,
// it warns, or asks a caller that wants that.
func (s *Service) unlist(ctx context.Context, db *userdb.DB, by caller, username string, matches func(userdb.Certificate) bool,
) (removed []apitypes.DeviceCertificate, warnings []string, err error) {
	last := s.logins.lastUse(username)
	err = db.Update(ctx, func(tx *userdb.Tx) error {
		u, err := by.user(tx.User, username)
		if err != nil || !slices.ContainsFunc(u.Certificates, matches) {
			return err
		}
		remaining := slices.DeleteFunc(slices.Clone(u.Certificates), matches)
		var effects []apitypes.Effect
		for _, c := range u.Certificates {
			if !matches(c) {
				continue
			}
			removed = append(removed, viewOf(u, c, last))
			if c.Serial != last.Serial || len(remaining) == 0 {
				continue
			}
			text := fmt.Sprintf("%q last logged in with this certificate, so revoking it locks the device out until it has switched to another", username)
			effects = append(effects, apitypes.ClientsLockedOut.Of(text))
			warnings = append(warnings, text+"; to undo this, run linnet certs add NAME --serial "+c.Serial)
		}
		if rest.Asks(ctx) {
			effects = append(effects, apitypes.CertificatesRevoked.Counting(int64(len(removed)), username))
		}
		if rest.AsksAboutLockouts(ctx) {
			if err := rest.RequireConfirmation(ctx, effects...); err != nil {
				return err
			}
		}
		return tx.SetCertificates(username, remaining)
	})
	if errors.Is(err, userdb.ErrNotFound) {
		err = nil
	}
	return removed, warnings, err
}

// revokeUnknown records refused certificates as revoked, which ends their alarm. username may be "".
func (s *Service) revokeUnknown(ctx context.Context, db *userdb.DB, by caller, username string, matches func(userdb.Certificate) bool) (revoked []apitypes.DeviceCertificate, err error) {
	errScan := s.eachLockout(ctx, username, "", func(l *lockout) bool {
		if l.isRevoked() || !by.seesLockout(l) || !matches(l.Certificate) {
			return true
		}
		err = db.RevokeUnknown(ctx, l.Username, l.Certificate)
		if err == nil {
			revoked = append(revoked, l.view())
		}
		return err == nil
	})
	return revoked, cmp.Or(err, errScan)
}
