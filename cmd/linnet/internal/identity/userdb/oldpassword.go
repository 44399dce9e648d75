package userdb

import (
	"errors"
	"hash/maphash"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// The promise: a password that is not the user's current one is valid only if the write that replaced it asked for that,
// and only until the stated time. Every later change or removal of the password ends it, as does deleting the user.
// Nothing extends or revives it. TestOldPasswordHistories searches for violations.

// MaximumKeepOldPassword limits User.KeepOldPassword.
const MaximumKeepOldPassword = 90 * 24 * time.Hour

// oldPassword is a user's previous password. Its JSON is a storage format.
type oldPassword struct {
	Hash  string    `json:"hash"`
	Until time.Time `json:"until"`
}

func (p *oldPassword) isValid() bool { return p.Hash != "" && time.Now().Before(p.Until) }

// validUntil returns zero if the password is not valid.
func (p *oldPassword) validUntil() time.Time {
	if !p.isValid() {
		return time.Time{}
	}
	return p.Until
}

// oldPasswordAfter returns the old password that a user has once it replaces a record, which may be nil.
func (u *User) oldPasswordAfter(previous *record) (old oldPassword, err error) {
	keep := u.KeepOldPassword
	if keep != nil && (*keep < 0 || *keep > MaximumKeepOldPassword) {
		return old, invalid("keep_old_password_seconds", "must be between 0 and 90 days")
	}
	if previous == nil || u.PasswordHash == "" {
		return old, nil
	}
	var until time.Time
	if keep != nil {
		until = time.Now().Add(*keep).UTC().Truncate(time.Second) //arch:ok a stored date
	}
	if u.PasswordHash != previous.Hash {
		old = oldPassword{previous.Hash, until}
	} else if old = previous.Old; keep != nil && until.Before(old.Until) {
		old.Until = until
	}
	if !old.isValid() {
		return oldPassword{}, nil
	}
	return old, nil
}

// accepts reports whether a hash is that of a valid password. The user must have a password.
func (s *state) accepts(hash string) bool {
	return hash == s.Hash || (hash == s.Old.Hash && s.Old.isValid())
}

var hintSeed = maphash.MakeSeed()

// verify compares a client's password with the valid ones of its user, and returns the hash that has matched.
//
// The guard caches only matches, and slows all logins down while most comparisons fail. So a password that resembles the
// last one that matched the old hash is compared with that hash first. The hint decides nothing but the order.
func (b *Backend) verify(r *auth.Request, bound *binding, s *state) (d mqtt.Decision, hash string, err error) {
	if !s.Old.isValid() {
		d, err = b.Guard.Verify(r.Client, r.Packet)
		return d, s.Hash, err
	}
	hint := uint32(uint16(maphash.Bytes(hintSeed, r.Packet.Password))) + 1
	hashes := [...]string{s.Hash, s.Old.Hash}
	if s.oldHint.Load() == hint {
		hashes[0], hashes[1] = hashes[1], hashes[0]
	}
	defer r.Client.SetValue(b.DB, bound)
	for _, hash = range hashes {
		r.Client.SetValue(b.DB, &binding{user: bound.user, tried: hash})
		if d, err = b.Guard.Verify(r.Client, r.Packet); !errors.Is(err, packets.ErrBadUsernameOrPassword) {
			break
		}
	}
	if d == mqtt.Allow && hash == s.Old.Hash && s.oldHint.Swap(hint) == 0 {
		b.log.Info("a client has logged in with its user's old password", "username", r.Username, "client_id", r.ClientID, "until", s.Old.Until)
	}
	return d, hash, err
}
