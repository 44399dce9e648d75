package access

import (
	"cmp"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/mqtt"
)

// openGuard creates one guard for all backends, so that they share the hashing slots and the limits on failed logins.
func (a *policy) openGuard() {
	var o guard.Options
	switch {
	case a.userDB != nil:
		both := &accounts{a: a, files: cmp.Or(a.passwords, &passwords{passwordLogins: a.fileLogins}), database: userdb.Passwords{DB: a.userDB.DB}}
		both.databaseFirst = a.precedes(config.UserDatabase, "password_file")
		o.Source, o.Account = both, both.accountOf
	case a.passwords != nil:
		o.Source, o.Account = a.passwords, a.passwords.accountOf
	case a.ledger == nil && len(a.external) == 0:
		return
	}
	if a.rememberKey != nil {
		o.Verified = a.verified
	}
	a.guard = a.baseGuard.Successor(o)
	if a.server.Tenants() != nil {
		a.guard.SetTenants(guardTenants{a})
	}
	if a.userDB != nil {
		a.userDB.Guard = a.guard
	}
	if a.passwords != nil {
		a.passwords.guard = a.guard
	}
}

// accounts combines the accounts of the password files and of the user database.
type accounts struct {
	a             *policy
	files         *passwords
	database      userdb.Passwords
	databaseFirst bool // in the order of the backends
}

// accountOf returns the account in the first backend that has a password for the user.
func (s *accounts) accountOf(cl *mqtt.Client, username string) string {
	if s.files.of(cl.Listener()) == nil {
		return s.database.Account(cl, username)
	}
	l, inFile := s.a.listener(cl.Listener()), s.files.accountOf(cl, username)
	if l.Allows("password_file") && (!s.databaseFirst || !l.Allows(config.UserDatabase)) && s.files.Knows(inFile) {
		return inFile
	}
	if inDatabase := s.database.Account(cl, username); s.database.Knows(inDatabase) {
		return inDatabase
	}
	return inFile
}

func (s *accounts) isInDatabase(account string) bool {
	return userdb.IsAccount(account) || len(s.files.all) == 0
}

func (s *accounts) source(account string) guard.HashSource {
	if s.isInDatabase(account) {
		return s.database
	}
	return s.files
}

// Verify hashes the password.
func (s *accounts) Verify(account string, password []byte) (ok, known bool, err error) {
	return s.source(account).Verify(account, password)
}

var _ guard.HashPredictor = (*accounts)(nil)

// HashFor returns the hash that Verify would compute, for the cluster node that has accepted the client.
func (s *accounts) HashFor(account string) (encoded string, known bool) {
	if s.isInDatabase(account) {
		return s.database.HashFor(account)
	}
	return s.files.HashFor(account)
}

// Knows reports whether there is such an account.
func (s *accounts) Knows(account string) bool { return s.source(account).Knows(account) }

// Encoded returns the hash of an account's password.
func (s *accounts) Encoded(account string) string { return s.source(account).Encoded(account) }

// Generation is that of the files; the database's never changes.
func (s *accounts) Generation() uint64 { return s.files.Generation() }
