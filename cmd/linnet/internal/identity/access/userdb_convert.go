package access

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userapi"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// errDryRun aborts an import that has passed all checks.
var errDryRun = errors.New("dry run")

// convert imports the password file and the ACL file, and then removes them from the configuration. The import is
// committed only if the database makes the same decisions.
func (s *DatabaseSetup) convert(ctx context.Context, dryRun bool) (done apitypes.UserConversion, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cfg, current := s.Config(), s.Access.current.Load()
	before := current.config.Fingerprint("access")
	s.Access.apiUsers.mu.Lock() // a user who is deleted meanwhile must not be imported
	defer s.Access.apiUsers.mu.Unlock()
	next, settings, err := withoutFiles(current.config)
	if err != nil {
		return done, err
	}
	db, err := s.open(cfg)
	if err != nil {
		return done, err
	}
	db.SetPrivate(current.anonymous.private)
	candidate, err := current.successor(next) // it has no external backends to stop
	if err == nil {
		err = errors.Join(current.generalFile().file.Reload(), current.explainer.Reload())
	}
	if err != nil {
		return done, err
	}
	done, err = s.importFiles(ctx, &comparison{before: current, after: candidate}, dryRun)
	if err != nil {
		return done, fmt.Errorf("the broker was not converted: %w", err)
	}
	if next.Access.Order.Otherwise != current.config.Access.Order.Otherwise {
		done.Notes = append(done.Notes, "there is no ACL file, so access.order.otherwise becomes allow: all users, including new ones, can use any topic that no rule denies")
	}
	switch {
	case dryRun:
		return done, nil
	case s.Access.current.Load() != current || current.config.Fingerprint("access") != before:
		err = errors.New("the files or settings have changed meanwhile; try again")
	default:
		err = s.change(settings)
	}
	if err != nil {
		return done, fmt.Errorf("the users were imported, but the broker still uses the files: %w", err)
	}
	if err := s.Access.apiUsers.clearLocked(); err != nil { // they belong to the database now, which may delete them
		return done, fmt.Errorf("the broker was converted, but the API's users would return with the password file; delete %s: %w", s.Access.apiUsers.path, err)
	}
	s.Access.log.Info("the user database has replaced the password and ACL files", "users", done.Users, "decisions", done.Decisions)
	return done, nil
}

// withoutFiles returns a configuration in which the user database replaces the files, and the settings that differ.
func withoutFiles(cfg *config.Config) (next *config.Config, settings map[string]string, err error) {
	const instead = "; use linnet users import, and edit the configuration"
	switch a := &cfg.Access; {
	case slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.PasswordFile != "" || l.ACLFile != "" || len(l.Backends) > 0 }):
		return nil, nil, errors.New("cannot convert a broker whose listeners have their own password_file, acl_file or backends" + instead)
	case a.PasswordFile == "":
		return nil, nil, errors.New("the broker has no password file to convert; add users with linnet users add")
	case a.LedgerFile != "" || len(a.Databases()) > 0 || a.JWT.Given() || len(a.Order.Users) > 0 || cfg.Tenants.Enabled:
		return nil, nil, errors.New("cannot compare the decisions of a broker with tenants, access.order.users or further backends" + instead)
	}
	next, settings = cfg.Clone(), map[string]string{databaseSetting: "true", "access.password_file": ""}
	next.Access.UserDatabase, next.Access.PasswordFile, next.Access.ACLFile = true, "", ""
	if cfg.Access.ACLFile != "" {
		settings["access.acl_file"] = ""
	} else if !cfg.Access.UserDatabase { // there were no rules at all
		next.Access.Order.Otherwise, settings["access.order.otherwise"] = "allow", "allow"
	}
	return next, settings, next.Validate()
}

func (s *DatabaseSetup) importFiles(ctx context.Context, c *comparison, dryRun bool) (done apitypes.UserConversion, err error) {
	files, db := &c.before.config.Access, c.after.userDB
	settings, err := db.Settings()
	if err != nil {
		return done, err
	}
	passwordFile, remove, err := c.before.wholePasswordFile()
	defer remove()
	if err != nil {
		return done, err
	}
	var lines bytes.Buffer
	if done.Notes, err = s.ReadFiles(&lines, passwordFile, files.ACLFile, settings); err != nil {
		return done, err
	}
	if err := c.collect(ctx, passwordFile); err != nil {
		return done, err
	}
	_, err = db.Import(ctx, nil, func(tx *userdb.Tx) error {
		s.Access.importing.Store(c.after)
		err := userapi.Merge(ctx, tx, &lines)
		if s.Access.importing.Store(nil); err == nil {
			err = c.run(tx.Preview(ctx), tx)
		}
		if err == nil && dryRun {
			return errDryRun
		}
		return err
	})
	if errors.Is(err, errDryRun) {
		err = nil
	}
	if files.PartialSubscriptions && files.ACLFile != "" {
		done.Notes = append(done.Notes, "the database refuses a subscription to a single denied topic, which a Mosquitto ACL file grants without delivering anything")
	}
	done.Users, done.Decisions, done.DryRun = len(c.hashes), c.decisions, dryRun
	return done, err
}
