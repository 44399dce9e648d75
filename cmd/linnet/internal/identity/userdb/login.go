package userdb

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Backend is the database as an authentication and authorization backend.
type Backend struct {
	*DB
	// Guard makes all password comparisons. Its Source and Account must be those of Passwords, or defer to them.
	Guard auth.LoginGuard
}

// Authenticate verifies the password of a user who has one, and passes on other clients. It blocks while the
// password is hashed.
func (b *Backend) Authenticate(_ context.Context, r *auth.Request) (mqtt.Decision, string, error) {
	bound, s, err := b.userOf(r.Client, r.Username)
	if err != nil || !s.hasPassword() {
		return mqtt.Pass, "", err
	}
	if why := s.refusal(r.ClientID); why != "" {
		return mqtt.Deny, why, nil
	}
	d, hash, err := b.verify(r, bound, s)
	if d == mqtt.Allow { // if the password has changed meanwhile, Recheck disconnects the client
		r.Client.SetValue(b.DB, &binding{user: bound.user, hash: hash})
	}
	return d, sourceName, err
}

// Recheck decides whether a client has logged in with a password that is still valid.
func (b *Backend) Recheck(r *auth.Request) (mqtt.Decision, string, error) {
	bound, s, err := b.userOf(r.Client, r.Username)
	switch {
	case err != nil || !s.hasPassword():
		return mqtt.Pass, "", err
	case !s.accepts(bound.hash):
		return mqtt.Deny, "the password of " + describe(s.key) + " has changed", nil
	}
	return mqtt.Allow, sourceName, nil
}

// CheckUser reports whether the client could connect with the right password.
func (b *Backend) CheckUser(_ context.Context, r *auth.Request) (bool, error) {
	_, s, err := b.userOf(r.Client, r.Username)
	return err == nil && s.hasPassword() && s.refusal(r.ClientID) == "", err
}

// Foretell is a dry run of Authenticate for a username, ignoring the password.
func (b *Backend) Foretell(r *auth.Request) (step auth.Step, byPassword bool) {
	step.Rule = sourceName
	switch _, s, err := b.userOf(nil, r.Username); {
	case err != nil:
		step.Decision, step.Why = mqtt.Deny, err.Error()
	case r.Username == "":
		step.Why = "the client sent no username"
	case s.record == nil:
		step.Why = "unknown user"
	case !s.hasPassword():
		step.Why = "the user has no password, and needs a certificate or another backend"
	default:
		step.Why, byPassword = "the user exists; the result depends on the password", true
	}
	return step, byPassword
}

// Status is what the database specifies about the logins with a username, whatever authenticates them. It is the
// zero value for an unknown user.
type Status struct {
	Exists, HasPassword, Operator bool
	Tenant                        string
	LoginMethod                   LoginMethod
	CertificatesFrom              time.Time
	Certificates                  []Certificate // shared with the cache
	// Refusal, if set, is why the client may not connect: the user is disabled, expired or bound to another client ID.
	Refusal string
}

// Status returns the current status of a client's user. r.Client may be nil.
func (db *DB) Status(r *auth.Request) (Status, error) {
	_, s, err := db.userOf(r.Client, r.Username)
	if err != nil {
		return Status{}, fmt.Errorf("%w: %s: %w", packets.ErrServerUnavailable, sourceName, err)
	}
	if s.record == nil {
		return Status{}, nil
	}
	return Status{
		Exists: true, HasPassword: s.hasPassword(), Operator: s.Operator, Tenant: s.Tenant,
		LoginMethod: s.LoginMethod, CertificatesFrom: s.CertificatesFrom, Certificates: s.Certificates, Refusal: s.refusal(r.ClientID),
	}, nil
}

func (s *state) hasPassword() bool { return s.record != nil && s.Hash != "" }

// Passwords is the database as the source of a guard.Guard.
//
// An account consists of accountPrefix, a digest of the user's hash, and the username. A new password is thus a
// new account, and the guard keeps the cached passwords of all other users.
type Passwords struct{ DB *DB }

const (
	accountPrefix = "\x00\x00" // no username, client ID or path begins with it
	digestLength  = 32
)

// IsAccount reports whether a guard's account belongs to the database.
func IsAccount(account string) bool {
	return strings.HasPrefix(account, accountPrefix) && len(account) >= len(accountPrefix)+digestLength
}

func accountOf(username, hash string) string {
	sum := sha256.Sum256([]byte(hash))
	return accountPrefix + hex.EncodeToString(sum[:digestLength/2]) + username
}

// Account returns the account that a client claims. If the user cannot be read, it is that of an unknown user.
func (p Passwords) Account(cl *mqtt.Client, username string) string {
	switch bound, s, err := p.DB.userOf(cl, username); {
	case err != nil || !s.hasPassword():
		return accountOf(username, "")
	case s.accepts(bound.tried):
		return accountOf(username, bound.tried)
	default:
		return accountOf(username, s.Hash)
	}
}

// hash returns the password hash of an account, or "" if there is no such account.
func (p Passwords) hash(account string) (string, error) {
	if !IsAccount(account) {
		return "", nil
	}
	username := account[len(accountPrefix)+digestLength:]
	_, s, err := p.DB.userOf(nil, username)
	switch {
	case err != nil || !s.hasPassword():
		return "", err
	case accountOf(username, s.Hash) == account:
		return s.Hash, nil
	case s.Old.isValid() && accountOf(username, s.Old.Hash) == account:
		return s.Old.Hash, nil
	}
	return "", nil
}

// Encoded returns the password hash of an account, or "" if there is no such account.
func (p Passwords) Encoded(account string) string {
	hash, _ := p.hash(account) // Verify reports the error
	return hash
}

// Knows reports whether there is such an account.
func (p Passwords) Knows(account string) bool { return p.Encoded(account) != "" }

// Generation never changes, because the password of an account does not.
func (Passwords) Generation() uint64 { return 0 }

// Verify hashes a password. For an unknown account it uses another user's hash, so that it takes as long.
func (p Passwords) Verify(account string, password []byte) (ok, known bool, err error) {
	hash, known, err := p.hashFor(account)
	if hash == "" {
		return false, false, err
	}
	stored, err := new(passwd.Format).Read(hash, "")
	if err != nil {
		return false, known, err
	}
	return stored.Matches(password) && known, known, nil
}

var _ guard.HashPredictor = Passwords{}

// HashFor returns the hash that Verify would compute, or "" if only Verify can tell the result.
func (p Passwords) HashFor(account string) (encoded string, known bool) {
	encoded, known, err := p.hashFor(account)
	if err != nil {
		return "", false
	}
	return encoded, known
}

func (p Passwords) hashFor(account string) (hash string, known bool, err error) {
	hash, err = p.hash(account)
	if known = hash != ""; !known && err == nil {
		hash, err = p.similarHash(account[min(len(account), len(accountPrefix)+digestLength):])
	}
	return hash, known, err
}

// similarHash returns the hash of a user whose name follows the given one, or else of one of the first users. It
// returns "" if these have no passwords.
func (p Passwords) similarHash(username string) (string, error) {
	const few = 16
	for _, from := range []string{username[:min(len(username), MaximumName)], ""} {
		batch, _, err := p.DB.readBatch(userPrefix+from, endOf(userPrefix), few)
		if err != nil {
			return "", err
		}
		for _, n := range batch {
			if r, _ := decode(n.Key, n.Value); r != nil && r.Hash != "" {
				return r.Hash, nil
			}
		}
	}
	return "", nil
}

var (
	_ auth.Authenticator = (*Backend)(nil)
	_ auth.Rechecker     = (*Backend)(nil)
	_ auth.UserChecker   = (*Backend)(nil)
	_ auth.Foreteller    = (*Backend)(nil)
	_ guard.HashSource   = Passwords{}
)

// UserOfPasswordFile returns the user that a line of a password file describes. encoded is the text after the colon.
func UserOfPasswordFile(name, encoded string) *User {
	hash, readOnly := strings.CutSuffix(encoded, passwd.ReadOnly(""))
	return &User{Name: name, PasswordHash: hash, ReadOnly: readOnly}
}

// Matches reports whether a password is the one of a hash, which may be "".
func Matches(password, hash string) bool {
	if hash == "" {
		return false
	}
	stored, err := new(passwd.Format).Read(hash, "")
	return err == nil && stored.Matches([]byte(password))
}

// HashPassword returns the hash to store for a user whose hash is current, or "". It keeps a hash that matches, because a
// new one disconnects the user's clients.
func HashPassword(password, current string) (string, error) {
	if Matches(password, current) {
		return current, nil
	}
	return passwd.Hash(passwd.Argon2id, []byte(password))
}

// PasswordHash returns the hash of a user's password, or "" if it has none or cannot be read.
func (db *DB) PasswordHash(username string) string {
	u, err := db.User(username)
	if err != nil {
		return ""
	}
	return u.PasswordHash
}
