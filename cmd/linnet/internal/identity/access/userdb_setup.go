package access

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userapi"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// DatabaseSetup turns on the user database of a running broker.
type DatabaseSetup struct {
	Access *Access
	// Config returns the configuration in effect.
	Config func() *config.Config
	// Change saves and applies settings, entirely or not at all.
	Change func(settings map[string]string) (apitypes.Reloaded, error)
	// ReadFiles converts files to an import; see userfiles.Files.
	ReadFiles func(out io.Writer, passwordFile, aclFile string, settings *userdb.Settings) (notes []string, err error)

	mu sync.Mutex // one operation at a time
}

const databaseSetting = config.DatabaseSetting

// Manage adds the operations to the management API's options.
func (s *DatabaseSetup) Manage(o *rest.Options) {
	o.AddRoutes("user-database", userapi.Setup{AddFirstUser: s.addFirstUser, Convert: s.convert}.Register)
}

// open returns the database, unless it could not be turned on permanently.
func (s *DatabaseSetup) open(cfg *config.Config) (*userdb.DB, error) {
	switch {
	case !cfg.RuntimeChanges:
		return nil, errors.New("run-time changes are turned off (runtime_changes: false); set access.user_database in the configuration file, and reload it")
	case cfg.Store.Engine == config.None:
		return nil, errors.New("without a store, a restart would delete all users of the user database; set store.engine, or use a password file")
	}
	return s.Access.openDatabase()
}

// change applies settings, and fails if they were saved but are not in effect.
func (s *DatabaseSetup) change(settings map[string]string) error {
	done, err := s.Change(settings)
	if err == nil && slices.ContainsFunc(done.WaitingForRestart, func(key string) bool { _, ok := settings[key]; return ok }) {
		return errors.New("the settings were saved, but wait for a restart together with other changes; run linnet reload --restart")
	}
	return err
}

func (s *DatabaseSetup) addFirstUser(ctx context.Context, u *userdb.User) (warnings []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cfg := s.Config()
	switch {
	case cfg.Access.UserDatabase:
		return nil, errors.New("the user database is already enabled; add the user to it")
	case cfg.Access.PasswordFile != "":
		return nil, errors.New("the broker has no user database, but a password file; add the user with linnet passwd, or run linnet users convert first")
	case cfg.DefinesUsers() || cfg.Access.Order.Given():
		return nil, errors.New("the broker has no user database, but other authentication settings; to combine them, set access.user_database to true and reload")
	case u.PasswordHash == "" && u.LoginMethod != userdb.ByCertificate:
		return nil, &userdb.InvalidError{Field: "password", Reason: "is required for the first user, because nothing else could authenticate it"}
	}
	db, err := s.open(cfg)
	if err != nil {
		return nil, err
	}
	warnings = []string{"the user database is now enabled; " + anonymousConsequence(cfg)}
	if u.Rules == nil && len(u.Roles)+len(u.Groups) == 0 && databaseDecidesAlone(cfg) {
		u.Rules = []userdb.Rule{{Allow: true, Action: userdb.All, Topic: "#"}}
		warnings = append(warnings, "this first user has a rule that allows all topics (#); later users have only the permissions that you give them")
	}
	if n := db.Stats().Users; n > 0 {
		warnings = append(warnings, fmt.Sprintf("the database still had users from earlier use (%d), who can log in again; see linnet users", n))
	}
	if _, err := db.WithUnsaved(ctx, func(tx *userdb.Tx) error { return tx.Put(new(*u)) }); err != nil {
		return nil, err
	}
	connected := rest.Disconnections(s.Access.server, func(*mqtt.Client) bool { return true }).Count // all are anonymous
	if err := rest.Confirm(ctx, apitypes.AnonymousLockedOut.Counting(connected, "")); err != nil {
		return nil, err
	}
	if err := s.change(map[string]string{databaseSetting: "true"}); err != nil {
		return nil, err
	}
	if err := db.Update(context.WithoutCancel(ctx), func(tx *userdb.Tx) error {
		err := tx.Put(u)
		warnings = append(warnings, tx.Warnings()...)
		return err
	}); err != nil {
		return nil, errors.Join(err, s.change(map[string]string{databaseSetting: "false"}))
	}
	s.Access.log.Info("user database enabled for its first user", "username", u.Name, "effect", anonymousConsequence(cfg))
	return warnings, nil
}

// anonymousConsequence explains what the user database changes for the clients of a configuration without users.
func anonymousConsequence(cfg *config.Config) string {
	next := *cfg
	next.Access.UserDatabase = true
	switch {
	case !slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.ForClients() && next.AnonymousAt(&l) != config.Nobody }):
		return "all clients now need a username and a password, even on localhost, and anonymous ones were disconnected"
	case databaseDecidesAlone(cfg):
		return "clients without a username can still connect, but can neither publish nor subscribe until you give them a group with linnet users settings --anonymous-group"
	}
	return "clients without a username can still connect, and can do only what an ACL rule allows"
}
