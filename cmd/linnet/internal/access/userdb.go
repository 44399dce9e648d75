package access

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/userapi"
	"github.com/linnetmq/linnet/cmd/linnet/internal/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/mqtt"
)

// UserDatabase returns the built-in user database, or nil if access.user_database is off. It is valid until
// the server is closed.
func (a *Access) UserDatabase() *userdb.DB {
	if a.userDB == nil {
		return nil
	}
	return a.userDB.DB
}

// openUserDatabase opens the built-in user database in the server's store.
func (a *Access) openUserDatabase(log *slog.Logger) error {
	db, err := userdb.Open(a.server, userdb.Options{Private: a.anonymous.private, OnUsersDeleted: a.logOrphanedSessionsAsync, Reviewer: userReviewer{a}, Logger: log})
	if err != nil {
		return err
	}
	if !db.Durable() {
		log.Warn("no store configured; the user database will be empty after a restart", "cure", "set store.engine to a value other than none")
	}
	if db.Stats().Counts == (userdb.Counts{}) && deniesFileUsers(a.config) {
		log.Warn("the user database is empty", "why", fileUsersWarning)
	}
	a.userDB = &userdb.Backend{DB: db}
	return nil
}

// importInitialUsers imports access.initial_users_file into a new database.
func (a *Access) importInitialUsers() error {
	if path := a.config.Access.InitialUsersFile; path != "" && a.userDB != nil {
		if err := userapi.Seed(context.Background(), a.userDB.DB, path, a.log); err != nil {
			return a.config.KeyError("access.initial_users_file", err)
		}
	}
	return nil
}

// CheckInitialUsers reports why access.initial_users_file could not be imported.
func CheckInitialUsers(cfg *config.Config) error {
	if cfg.Access.InitialUsersFile == "" {
		return nil
	}
	server := mqtt.New(nil) // without a store, the database is in memory
	db, err := userdb.Open(server, userdb.Options{})
	if err == nil {
		err = errors.Join(userapi.Seed(context.Background(), db, cfg.Access.InitialUsersFile, slog.New(slog.DiscardHandler)), db.Stop())
	}
	return errors.Join(err, server.Close())
}

// guardUserDatabase creates one guard for the user database and the password files, so that they share the
// hashing slots and the limits on failed logins.
func (a *Access) guardUserDatabase(cfg *config.Config, log *slog.Logger) (err error) {
	database := userdb.Passwords{DB: a.userDB.DB}
	o := guard.Options{Source: database, Account: database.Account, Verified: a.verified, Logger: log}
	if a.passwords != nil {
		asked, _ := cfg.Access.Order.Asked()
		databaseAt, filesAt := slices.Index(asked, config.UserDatabase), slices.Index(asked, "password_file")
		both := &accounts{live: &a.live, files: a.passwords, database: database, databaseFirst: databaseAt >= 0 && (filesAt < 0 || databaseAt < filesAt)}
		o.Source, o.Account = both, both.accountOf
	}
	a.guard, err = guard.New(o)
	if a.userDB.Guard = a.guard; a.passwords != nil {
		a.passwords.guard = a.guard
	}
	return err
}

// accounts combines the accounts of the password files and of the user database.
type accounts struct {
	live          *liveConfig
	files         *passwords
	database      userdb.Passwords
	databaseFirst bool // in the order of the backends
}

// accountOf returns the account in the first backend that has a password for the user.
func (s *accounts) accountOf(cl *mqtt.Client, username string) string {
	l, inFile := s.live.listener(cl.Listener()), s.files.accountOf(cl, username)
	if l.Allows("password_file") && (!s.databaseFirst || !l.Allows(config.UserDatabase)) && s.files.Knows(inFile) {
		return inFile
	}
	if inDatabase := s.database.Account(cl, username); s.database.Knows(inDatabase) || s.files.of(cl.Listener()) == nil {
		return inDatabase
	}
	return inFile
}

func (s *accounts) source(account string) guard.HashSource {
	if userdb.IsAccount(account) {
		return s.database
	}
	return s.files
}

// Verify hashes the password.
func (s *accounts) Verify(account string, password []byte) (ok, known bool, err error) {
	return s.source(account).Verify(account, password)
}

// HashFor returns the hash that Verify would compute, for the cluster node that has accepted the client.
func (s *accounts) HashFor(account string) (encoded string, known bool) {
	if userdb.IsAccount(account) {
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

// databaseSource is the user database as a backend.
type databaseSource struct {
	*userdb.Backend
	alone bool // see databaseDecidesAlone
}

// databaseDecidesAlone reports whether nothing can allow what the user database leaves undecided.
func databaseDecidesAlone(cfg *config.Config) bool {
	a := &cfg.Access
	return a.ACLFile == "" && a.LedgerFile == "" && len(a.Databases()) == 0 && a.Order.Otherwise != "allow" &&
		!slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.ACLFile != "" })
}

// AuthorizeUnsubscribe applies the database's rules and default. Users of other backends need no permission, and
// nobody does while the store is down.
func (s *databaseSource) AuthorizeUnsubscribe(ctx context.Context, r *auth.Request) auth.Verdict {
	d, err := s.DecideUnsubscribe(ctx, r)
	if err == nil && d.Result == mqtt.Pass && s.alone && !d.UnknownUser {
		return auth.Verdict{Decision: mqtt.Deny, Rule: noRuleMatches}
	}
	return auth.Verdict{Decision: d.Result, Rule: d.Rule}
}

var (
	_ guard.HashSource           = (*accounts)(nil)
	_ auth.UnsubscribeAuthorizer = (*databaseSource)(nil)
)
