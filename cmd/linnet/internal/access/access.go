// Package access sets up authentication and authorization. It turns the configured users, ACLs, limits and
// bans into hooks and authentication backends (auth.Source).
package access

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/dynsec"
	"github.com/linnetmq/linnet/cmd/linnet/internal/ldapauth"
	"github.com/linnetmq/linnet/cmd/linnet/internal/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/jwt"
	"github.com/linnetmq/linnet/hooks/auth/tlsid"
	"github.com/linnetmq/linnet/hooks/auth/verified"
	"github.com/linnetmq/linnet/hooks/emqx"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/hooks/notices"
	"github.com/linnetmq/linnet/hooks/sparkplug"
	"github.com/linnetmq/linnet/internal/accessext"
	"github.com/linnetmq/linnet/mqtt"
)

// Access decides who may connect and what they may do.
type Access struct {
	server    *mqtt.Server
	config    *config.Config // the initial configuration
	live      liveConfig
	log       *slog.Logger
	limits    limits.Hook
	bans      *limits.Bans
	anonymous *Anonymous
	passwords *passwords          // nil without password files
	aclFiles  *aclFiles           // nil without ACL files
	verified  *verified.Passwords // nil without a key
	userDB    *userdb.Backend     // nil unless it is enabled
	commands  *dynsec.API         // nil without dynamic security
	ledger    *auth.LedgerSource  // nil without one
	databases []*directory.Source
	ldapRoles *userdb.ExternalRoles // nil unless LDAP groups are mapped to roles
	tokens    *jwt.Source           // nil if tokens are not accepted
	guard     *guard.Guard          // limits all password checks; nil if no backend has passwords
	rules     *auth.Hook            // nil without any backend, in which case anonymous decides alone
	explainer *auth.Hook            // makes the same decisions as the broker, and can explain them

	identities map[identitySettings]*tlsid.Hook
	tenantCAs  tenantCAs
	rewriter   *emqx.Rewriter // nil without topic rewriting
	dryRunner  accessext.DryRunner[*mqtt.Client]
	started    atomic.Bool // the server has loaded its tenants

	rechecks sync.WaitGroup // the goroutines of RecheckSoon
	deleted  deletedUsers
}

// Mosquitto never delivers messages to these topics, which carry commands for its plugins.
const (
	controlTopics  = "$CONTROL"
	controlRefusal = "$CONTROL topics are reserved: enable access.dynamic_security for Mosquitto's commands, or set capabilities.control_topics_reserved to false to allow these topics"
)

// filePollInterval is how often files are checked for changes.
const filePollInterval = time.Second

// Add reads the files and adds all access hooks to a server that has no other hooks. Those
// that identify a client come first, since limits and rules depend on its name. After an
// error the caller closes the server.
func Add(srv *mqtt.Server, cfg *config.Config, log *slog.Logger) (*Access, error) {
	a := newAccess(srv, cfg, log)
	var err error
	if a.bans, err = limits.OpenBans(filepath.Join(cfg.DataDir, datadir.BansFile)); err != nil {
		return nil, err
	}
	if err := a.addHooks(); err != nil {
		return nil, err
	}
	for _, file := range Exposed(cfg) {
		log.Warn("credentials file is world-readable", "file", file, "cure", "chmod o= "+file)
	}
	a.recordLedgerRules()
	return a, nil
}

// addHooks opens the backends, and adds the hooks in the order in which they run. It writes no files unless there is a
// user database, so "acl explain" uses it too.
func (a *Access) addHooks() error {
	if a.config.Capabilities.ControlTopicsReserved {
		a.server.ReserveTopics(controlTopics, controlRefusal)
	}
	sources, err := a.chain(a.config, a.log)
	if err != nil {
		return err
	}
	a.separateLoginsByTenant()
	a.trackDeletedTenants()
	addRules := func() error { return a.addRules(sources) }
	for _, add := range []func() error{
		a.importInitialUsers, a.addNames, a.addLogins, a.addLimits, a.addClientIDs, a.addVerified, a.addDynamicSecurity, addRules,
		a.addMountPoints, a.addPresence, a.addEMQX, a.addSparkplug,
	} {
		if err := add(); err != nil {
			a.closeDatabases()
			return err
		}
	}
	return nil
}

// addRules adds the hook that authenticates and authorizes clients.
func (a *Access) addRules(sources []auth.Source) error {
	if len(sources) == 1 && !a.config.DefinesUsers() && !a.config.Access.Order.Given() {
		if err := a.explainer.Init(&auth.Options{Sources: sources, Private: a.anonymous.private}); err != nil {
			return err
		}
		return a.server.AddHook(a.anonymous, nil)
	}
	a.rules = a.explainer
	o := &auth.Options{Sources: sources, Order: a.order(sources), Private: a.anonymous.private, ReloadInterval: filePollInterval, Logger: a.log, PartialSubscriptions: a.config.Access.PartialSubscriptions}
	o.SoleAuthenticator = func(listener string) bool { // certificates are authenticated outside the chain
		l := a.live.Load().Listener(listener)
		return l != nil && l.TLS.Identity == ""
	}
	if o.Authenticates = a.authenticates; a.config.Tenants.Enabled {
		o.OtherUser = a.isOtherUser
	}
	if a.guard != nil {
		o.Guard = a.guard
	}
	return a.server.AddHook(accessRules{a.rules, a}, o)
}

func newAccess(srv *mqtt.Server, cfg *config.Config, log *slog.Logger) *Access {
	a := &Access{server: srv, config: cfg, log: log, bans: new(limits.Bans), anonymous: NewAnonymous(cfg), explainer: new(auth.Hook)}
	a.live.Store(cfg)
	return a
}

// Check reads the files of a configuration. The error lists every bad file; the warnings
// list rules that may not do what was intended.
func Check(cfg *config.Config) (warnings []string, err error) {
	a := new(Access)
	sources, err := a.open(cfg, slog.New(slog.DiscardHandler))
	a.closeDatabases()
	for _, source := range sources {
		if rules, ok := source.(interface{ Warnings() []string }); ok {
			warnings = append(warnings, rules.Warnings()...)
		}
	}
	if deniesFileUsers(cfg) {
		warnings = append(warnings, "access.user_database: "+fileUsersWarning)
	}
	if ldapauth.Unencrypted(&cfg.Access.LDAP) {
		warnings = append(warnings, ldapUnencrypted)
	}
	return append(warnings, cfg.TenantWarnings()...), err
}

// chain returns the backends, ending with the one for anonymous clients.
func (a *Access) chain(cfg *config.Config, log *slog.Logger) ([]auth.Source, error) {
	sources, err := a.open(cfg, log)
	return append(sources, &anonymousSource{a.anonymous}), err
}

// open opens the backends in the order in which they are consulted: tokens, password files, the user
// database, other files, and then external databases. The error lists every bad file.
func (a *Access) open(cfg *config.Config, log *slog.Logger) (sources []auth.Source, err error) {
	var errs []error
	add := func(s auth.Source, err error) {
		sources, errs = append(sources, s), append(errs, err)
	}
	a.verified, err = openVerified(cfg, log)
	errs = append(errs, err)
	if cfg.Access.JWT.Given() { // first, because a token must not be checked as a password
		a.tokens, err = openTokens(&cfg.Access.JWT, log)
		add(a.tokens, err)
	}
	if a.passwords, err = openPasswords(cfg, a.verified, func(lost []string) { a.logOrphanedSessionsAsync(lost); a.RecheckSoon() }, log); a.passwords != nil || err != nil {
		add(a.passwords, err)
	}
	if cfg.Access.UserDatabase && a.server != nil { // it is in the server's store
		err = a.openUserDatabase(log)
		add(&databaseSource{a.userDB, databaseDecidesAlone(cfg)}, err)
	}
	if a.aclFiles, err = openACLFiles(cfg); a.aclFiles != nil {
		add(a.aclFiles, err)
	}
	if cfg.Access.LedgerFile != "" {
		a.ledger, err = openLedger(cfg)
		a.ledger.OnLost(a.logOrphanedSessionsAsync)
		add(a.ledger, err)
	}
	a.databases, err = openDatabases(&cfg.Access, a.verified, log)
	errs = append(errs, err)
	for _, d := range a.databases {
		add(a.withRoles(d, &cfg.Access.LDAP))
	}
	if err := errors.Join(errs...); err != nil {
		a.closeDatabases()
		return nil, err
	}
	switch {
	case a.userDB != nil:
		err = a.guardUserDatabase(cfg, log)
	case a.passwords != nil:
		a.guard = a.passwords.guard
	case cfg.Access.LedgerFile != "" || len(a.databases) > 0 || a.tokens != nil:
		a.guard, err = guard.New(guard.Options{Logger: log})
	}
	return sources, err
}

// Recheck checks the access of all clients again.
func (a *Access) Recheck() {
	if a.rules != nil {
		a.rules.Changed()
		return
	}
	a.server.RecheckAccess()
}

// RecheckSoon runs Recheck in a new goroutine, which ends when all clients are
// checked: the caller's goroutine may be a client's.
func (a *Access) RecheckSoon() { a.rechecks.Go(a.Recheck) }

// Close waits for the rechecks that are still running.
func (a *Access) Close() {
	a.rechecks.Wait()
	a.recordLedgerRules()
}

// Prepare reads the files again for a reload. apply puts them into effect.
func (a *Access) Prepare(next *config.Config) (apply func(), err error) {
	listeners, err := a.prepareListeners(next)
	if err != nil {
		return nil, err
	}
	var rules func()
	if a.rules != nil {
		if rules, err = a.rules.Prepare(); err != nil {
			return nil, err
		}
	}
	return func() {
		operators := a.live.Load().Tenants.Operators
		listeners()
		a.applyTenants()
		changed := a.anonymous.use(next) || !slices.Equal(operators, next.Tenants.Operators)
		if a.passwords != nil {
			a.passwords.reload()
			changed = true
		}
		if rules != nil {
			rules() // and rechecks all clients
		} else if changed {
			a.Recheck()
		}
	}, nil
}

// addPresence adds the hook that publishes presence events when clients connect and disconnect.
func (a *Access) addPresence() error {
	cfg := &a.config.Notices
	if !cfg.Enabled {
		return nil
	}
	return a.server.AddHook(new(notices.Hook), &notices.Options{
		QoS: cfg.QoS, Retain: cfg.Retain, Username: cfg.Username, Remote: cfg.Remote, Reason: cfg.Reason, Logger: a.log,
	})
}

// addSparkplug adds the hook for $sparkplug topics, which has a delivery check.
func (a *Access) addSparkplug() error {
	if !a.config.Sparkplug {
		return nil
	}
	return a.server.AddHook(new(sparkplug.Hook), nil)
}
