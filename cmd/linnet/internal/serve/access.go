package serve

import (
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/userfiles"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
)

// prepareProtection is the component that keeps authentication on. It may replace the configuration of those that follow.
func prepareProtection(p *plan) startFunc {
	r, b := p.reload, p.broker
	if r == nil { // a dry run has no stored users
		return nil
	}
	r.protect = func(next *config.Config) (*config.Config, error) {
		return access.KeepProtected(b.Server, r.current, next, b.log)
	}
	cfg, err := access.KeepProtected(b.Server, nil, p.config, b.log)
	if p.report(err); err == nil {
		p.config, b.config, r.current = cfg, cfg, cfg
	}
	return nil
}

// prepareAccess is the component of authentication, authorization and limits.
func prepareAccess(p *plan) startFunc {
	b := p.broker
	a, err := access.Open(b.Server, b.accessConfig(b.config), b.log)
	p.inspect(p.inspectAccess)
	if err != nil {
		p.report(err)
		return nil
	}
	p.onDiscard(a.Discard)
	p.inspect(func() { p.warnings = append(p.warnings, a.Warnings()...) })
	return func() (running, error) {
		a.Migrated = b.migrated
		if err := a.Start(); err != nil {
			return running{}, err
		}
		b.access = a
		reload := func(next *config.Config) (change, error) { return b.reloadAccess(next, p.reload.trigger) }
		return running{reload: reload, stop: neverFails(a.Close), alarms: []alarms.Source{a.Alarms}, metrics: a.Collectors(), manage: a.Manage}, nil
	}
}

func (b *broker) reloadAccess(next *config.Config, why trigger) (change, error) {
	prepare := b.access.Prepare
	switch why {
	case byChange:
		prepare = b.access.PrepareChange
	case byOverride:
		prepare = b.access.PrepareOverride
	default:
	}
	r, err := prepare(b.accessConfig(next))
	if err != nil {
		return change{}, err
	}
	r.Implicit = why < byReload
	c := change{try: r.Import, commit: r.Commit, release: r.Release, disconnects: r.Refuses}
	if db := b.access.UserDatabase(); db != nil && !next.Access.UserDatabase {
		c.effects = db.ShutdownEffects()
	}
	return c, nil
}

// prepareDatabaseSetup is the component that turns on the user database through the API.
func prepareDatabaseSetup(p *plan) startFunc {
	return func() (running, error) {
		setup := &access.DatabaseSetup{Access: p.broker.access, Config: p.reload.config, Change: p.reload.changeSettings, ReadFiles: userfiles.Files}
		return running{manage: setup.Manage}, nil
	}
}

// accessConfig returns a configuration with the cluster's key for verified passwords, unless it has its own.
func (b *broker) accessConfig(cfg *config.Config) *config.Config {
	if b.rememberKey == "" || cfg.Access.RememberKey.Given() {
		return cfg
	}
	withKey := *cfg
	withKey.Access.RememberKey = config.NewSecret(b.rememberKey)
	return &withKey
}

func (p *plan) inspectAccess() {
	cfg := p.config
	p.inspectUsernames(cfg)
	imported := func(key, warning string, err error) { // a start reads these files only once for each store
		if stores.StartsEmpty(cfg) {
			p.fail(key, err)
		} else if err != nil {
			p.warn(key, "%s: %v", warning, err)
		}
	}
	imported("access.initial_users_file", "the broker will not start with a new user database; fix the file, or remove this setting", access.CheckInitialUsers(cfg))
	imported("access.dynamic_security.import", "the broker will not start unless it has imported this file before", access.CheckDynamicSecurity(cfg))
	for _, file := range access.Exposed(cfg) {
		p.warn("access", "%s contains credentials and is readable by all users of this host; run chmod o= %s", file, file)
	}
}

// inspectUsernames warns about ACLs for usernames that nothing authenticates.
func (p *plan) inspectUsernames(cfg *config.Config) {
	warn := func(key, file string) {
		if file != "" && !cfg.DefinesUsers() {
			p.warn(key, "usernames are not authenticated, so any client can claim the permissions of a user in this file; add access.password_file or another authentication backend")
		}
	}
	warn("access.acl_file", cfg.Access.ACLFile)
	if cfg.Access.UserDatabase && !cfg.DefinesUsers() {
		p.warn("access.order.users", "usernames are not authenticated, so any client can claim the permissions of a user in the user database; list user_database here")
	}
	for i := range cfg.Listeners {
		warn(fmt.Sprintf("listeners[%d].acl_file", i), cfg.Listeners[i].ACLFile)
	}
}
