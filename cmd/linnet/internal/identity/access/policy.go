package access

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/dynsec"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/jwt"
	"github.com/linnetmq/linnet/hooks/emqx"
)

// policy is access control for one configuration. It does not change once it is in effect. Consecutive policies
// share the backends whose settings are the same.
type policy struct {
	*Access
	config    *config.Config
	anonymous *Anonymous
	sources   []auth.Source               // the backends, ending with the one for anonymous clients
	passwords *passwords                  // nil without password files
	aclFiles  *aclFiles                   // nil without ACL files
	userDB    *userdb.Backend             // nil unless it is enabled
	commands  *dynsec.API                 // nil without dynamic security
	ledger    *auth.LedgerSource          // nil without one
	external  map[string]*externalBackend // by key
	databases []*directory.Source
	ldapRoles *userdb.ExternalRoles // nil unless LDAP groups are mapped to roles
	tokens    *jwt.Source           // nil if tokens are not accepted
	guard     *guard.Guard          // limits all password checks; nil if no backend has passwords
	rules     *auth.Hook            // nil without any backend, in which case anonymous decides alone
	explainer *auth.Hook            // makes the same decisions as the broker, and can explain them
	emqx      *emqx.Hook            // nil unless it is enabled
	rewriter  *emqx.Rewriter        // nil without topic rewriting

	acceptOldChanged bool // tenants.accept_old_credentials differs from that of the previous policy

	rememberKey []byte
	limitHooks  []any
	applyLimits func()
	// installed is when a reload has installed the hooks. It is nil until then, and the zero time for the first policy.
	installed atomic.Pointer[time.Time]
}

// successor returns the policy for a configuration, without putting it into effect. The error lists every bad file.
func (a *policy) successor(cfg *config.Config) (*policy, error) {
	next := &policy{Access: a.Access, config: cfg, anonymous: NewAnonymous(cfg), external: map[string]*externalBackend{}}
	next.acceptOldChanged = !slices.Equal(a.config.Tenants.AcceptOld, cfg.Tenants.AcceptOld)
	if !a.started.Load() {
		next.installed.Store(new(time.Time))
	}
	err := errors.Join(next.openEMQX(a), next.readRememberKey(), next.openBackends(a))
	if err == nil {
		next.openGuard()
		next.openDynamicSecurity(a)
		err = next.openRules(a)
	}
	if err != nil {
		next.stopBackends(a)
		return nil, err
	}
	return next, nil
}

// openBackends opens the backends in the order in which they are consulted: tokens, password files, the user
// database, other files, and then external databases.
func (a *policy) openBackends(previous *policy) (err error) {
	cfg := a.config
	var errs []error
	add := func(s auth.Source, err error) { a.sources, errs = append(a.sources, s), append(errs, err) }
	if cfg.Access.JWT.Given() { // first, because a token must not be checked as a password
		add(a.openExternal(previous, "jwt", func() (externalSource, error) { return openTokens(&cfg.Access.JWT, a.log) }))
	}
	if a.passwords, err = a.fileLogins.open(cfg, previous.passwords); a.passwords != nil || err != nil {
		add(a.passwords, err)
	}
	if cfg.Access.UserDatabase {
		err = a.openUserDatabase()
		add(&databaseSource{a.userDB, databaseDecidesAlone(cfg)}, err)
	}
	if a.aclFiles, err = openACLFiles(cfg, previous.aclFiles); a.aclFiles != nil {
		add(a.aclFiles, err)
	}
	if previous.ledger != nil && cfg.Access.LedgerFile == previous.config.Access.LedgerFile {
		a.ledger = previous.ledger
		add(a.ledger, nil)
	} else if cfg.Access.LedgerFile != "" {
		a.ledger, err = openLedger(cfg)
		a.ledger.OnLost(a.noticeLostUsers)
		add(a.ledger, err)
	}
	forEachDatabase(&cfg.Access, a.verified, a.log, func(key string, open func() (*directory.Source, error)) {
		add(a.openExternal(previous, key, func() (externalSource, error) {
			d, err := open()
			if err != nil {
				return nil, fmt.Errorf("access.%s: %w", key, err)
			}
			return a.withRoles(d)
		}))
	})
	add(&anonymousSource{a.anonymous}, nil)
	return errors.Join(errs...)
}

// openRules creates the hook that authenticates and authorizes clients.
func (a *policy) openRules(previous *policy) (err error) {
	o := auth.Options{Sources: a.sources, Private: a.anonymous.private}
	if len(a.sources) == 1 && !a.config.DefinesUsers() && !a.config.Access.Order.Given() {
		a.explainer, err = previous.explainer.Successor(o)
		return err
	}
	o.Order, o.ReloadInterval, o.Logger, o.PartialSubscriptions = a.order(a.sources), filePollInterval, a.log, a.config.Access.PartialSubscriptions
	if a.userDB != nil && a.config.Tenants.Enabled {
		first := a.userDB.Reservations()
		o.Sources = slices.Concat([]auth.Source{first}, o.Sources)
		if o.Order != nil {
			o.Order.Rights = slices.Insert(o.Order.Rights, 0, first)
		}
	}
	o.SoleAuthenticator = func(listener string) bool { // certificates are authenticated outside the chain
		l := a.config.Listener(listener)
		return l != nil && l.TLS.Identity == ""
	}
	if o.Authenticates = a.authenticates; a.config.Tenants.Enabled {
		o.OtherUser = a.isOtherUser
	}
	if a.guard != nil {
		o.Guard = a.guard
	}
	a.rules, err = previous.explainer.Successor(o)
	a.explainer = a.rules
	return err
}

// hooks returns the hooks in the order in which they run. Those that identify a client come first, since limits and
// rules depend on its name.
func (a *policy) hooks(withEMQX bool) (all []any) {
	add := func(needed bool, hooks ...any) {
		if needed {
			all = append(all, hooks...)
		}
	}
	add(true, names{a}, readmission{a})
	add(a.checksPrincipals(), logins{a})
	add(true, a.limitHooks...)
	add(true, a.limits, clientIDs{a})
	add(a.commands != nil, a.commands)
	add(a.rules == nil, a.anonymous)
	add(a.rules != nil, accessRules{a.rules, a})
	add(true, mountPoints{a})
	add(a.config.Notices.Enabled, a.presence)
	add(a.emqx != nil && withEMQX, a.emqx)
	add(a.rewriter != nil, a.rewriter)
	return all
}

// activate applies the policy to the state that all policies share. The caller installs its hooks next.
func (a *policy) activate() {
	a.applyLimits()
	for _, d := range a.databases {
		c := a.config.Access.Directory(d.Name())
		d.SetTiming(c.Timeout, c.Refresh, c.AdmitKnown)
	}
	if a.userDB != nil {
		a.userDB.SetPrivate(a.anonymous.private)
	}
	if a.config.Notices.Enabled {
		a.presence.SetOptions(a.presenceOptions())
	}
	a.explainer.Activate(a.server)
	a.current.Store(a)
}

// retire stops what the next policy does not use.
func (a *policy) retire(next *policy) {
	a.explainer.Retire()
	a.stopBackends(next)
	if a.passwords != nil {
		a.passwords.forgetFilesNotIn(next.passwords)
	}
}
