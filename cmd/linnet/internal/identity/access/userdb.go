package access

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userapi"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/mqtt"
)

// UserDatabase returns the built-in user database, or nil if access.user_database is off. It is valid until
// the server is closed.
func (a *Access) UserDatabase() *userdb.DB {
	if a.current.Load().userDB == nil {
		return nil
	}
	return a.database.Load()
}

// openDatabase opens the built-in user database in the server's store, unless it is open.
func (a *Access) openDatabase() (*userdb.DB, error) {
	a.switching.Lock()
	defer a.switching.Unlock()
	if db := a.database.Load(); db != nil {
		return db, nil
	}
	db, err := userdb.Open(a.server, userdb.Options{
		Reviewer: currentReviewer{a}, Logger: a.log,
		UnlockedVersion: func() uint64 { return a.Migrated.UsersVersion },
	})
	if err != nil {
		return nil, err
	}
	if !db.Durable() {
		a.log.Warn("no store configured; the user database will be empty after a restart", "cure", "set store.engine to a value other than none")
	}
	db.Notify(func() { a.recheckAndEndSessions(a.Recheck) })
	db.NotifyUsers(func(affected func(*mqtt.Client) bool) {
		a.recheckAndEndSessions(func() { a.recheckAffected(affected) })
	})
	a.database.Store(db)
	return db, nil
}

func (a *policy) openUserDatabase() error {
	db, err := a.openDatabase()
	if err != nil {
		return err
	}
	if db.Stats().Counts == (userdb.Counts{}) && deniesFileUsers(a.config) {
		a.log.Warn("the user database is empty", "why", fileUsersWarning)
	}
	a.userDB = &userdb.Backend{DB: db}
	return nil
}

// importInitialUsers imports access.initial_users_file into a new database.
func (a *policy) importInitialUsers() error {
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
	server := mqtt.New(&mqtt.Options{Logger: slog.New(slog.DiscardHandler)}) // without a store, the database is in memory
	db, err := userdb.Open(server, userdb.Options{})
	if err == nil {
		err = errors.Join(userapi.Seed(context.Background(), db, cfg.Access.InitialUsersFile, slog.New(slog.DiscardHandler)), db.Stop())
	}
	return errors.Join(err, server.Close())
}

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
