package brokerca

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// refusalRetention is how long a refusal is stored if it has ended, or its certificate is revoked. It may only seem to have ended,
// because the clock is wrong.
const refusalRetention = 30 * 24 * time.Hour

// lockout is a refusal with its current state.
type lockout struct {
	refusal
	reason   string
	user     *userdb.User // nil if there is none
	isBack   bool         // the user has logged in since, with another certificate
	hasEnded bool         // that one is newer, or this one is valid again
}

// isAccidental reports whether the device is still out, although nobody has asked for that.
func (l *lockout) isAccidental() bool {
	isDisabled := l.user != nil && l.user.Disabled
	return !isDisabled && !l.isBack && !l.hasEnded && !l.isRevoked()
}

func (l *lockout) isRevoked() bool {
	return l.reason == apitypes.RefusedRevoked || l.reason == apitypes.RefusedUserDeleted
}

// recordsOf returns a user, or nil, and the certificates that were issued to its name.
func (s *Service) recordsOf(username string) (*userdb.User, userdb.Issued, error) {
	db := s.Users()
	if db == nil {
		return nil, nil, nil
	}
	u, err := db.User(username)
	if err != nil && !errors.Is(err, userdb.ErrNotFound) {
		return nil, nil, err
	}
	issued, err := db.Issued(username)
	return u, issued, err
}

// lockoutAt returns nil if there is no refusal with a key, or if it is no longer needed.
func (s *Service) lockoutAt(key string) (*lockout, error) {
	l := new(lockout)
	if err := s.logins.get(key, &l.refusal); err != nil || l.Serial == "" {
		return nil, err
	}
	user, issued, err := s.recordsOf(l.Username)
	if err != nil {
		return nil, err
	}
	l.user = user
	now, last := time.Now(), s.logins.lastUse(l.Username)
	isListed := user != nil && slices.ContainsFunc(user.Certificates, hasSerial(l.Serial))
	isRevoked := !isListed && issued.MayInclude(l.Certificate)
	l.isBack = !last.At.Equal(l.PreviousUse)
	switch {
	case isRevoked && user == nil && last.Serial == l.Serial: // any other may have been revoked on purpose
		l.reason = apitypes.RefusedUserDeleted
	case isRevoked:
		l.reason = apitypes.RefusedRevoked
	case now.After(l.Expires):
		l.reason = apitypes.RefusedExpired
	case !isListed:
		l.reason = apitypes.RefusedUnknown
	case now.Before(l.NotBefore):
		l.reason = apitypes.RefusedNotYetValid
	}
	l.hasEnded = l.reason == "" || (l.isBack && last.Issued.After(l.Issued))
	if (l.hasEnded || isRevoked) && now.Sub(l.At) > refusalRetention {
		return nil, nil
	}
	return l, nil
}

// eachLockout visits the lockouts in the order of their keys, until visit returns false. It deletes the refusals that are no longer needed.
// username and after, which is a key, may be "".
func (s *Service) eachLockout(ctx context.Context, username, after string, visit func(*lockout) bool) error {
	prefix := refusalPrefix
	if username != "" {
		prefix = refusalKey(username, "")
	}
	keys, err := s.logins.keys(prefix)
	if err != nil {
		return err
	}
	for _, key := range keys {
		if key <= after {
			continue
		}
		switch l, err := s.lockoutAt(key); {
		case err != nil, ctx.Err() != nil:
			return cmp.Or(err, ctx.Err())
		case l == nil:
			s.logins.expire(key)
		case !visit(l):
			return nil
		}
	}
	return nil
}

// refused returns a page of the lockouts that a caller may see.
func (s *Service) refused(ctx context.Context, by caller, in *refusedInput) (page apitypes.RefusedCertificateList, err error) {
	page.Certificates = []apitypes.RefusedCertificate{}
	serial, username, _ := strings.Cut(in.Cursor, ":")
	err = s.eachLockout(ctx, in.Username, refusalKey(username, serial), func(l *lockout) bool {
		if l.hasEnded || !by.seesLockout(l) {
			return true
		}
		if len(page.Certificates) == in.Limit {
			last := &page.Certificates[in.Limit-1]
			page.Next = last.Serial + ":" + last.Username
			return false
		}
		page.Certificates = append(page.Certificates, apitypes.RefusedCertificate{DeviceCertificate: l.view(), Reason: l.reason, LastRefused: l.At, Remote: l.Remote})
		return true
	})
	return page, err
}

func (l *lockout) view() apitypes.DeviceCertificate {
	return viewOf(cmp.Or(l.user, &userdb.User{Name: l.Username, Tenant: l.Tenant}), l.Certificate, use{})
}
