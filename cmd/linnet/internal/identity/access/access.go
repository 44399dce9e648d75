// Package access sets up authentication and authorization. It turns the configured users, ACLs, limits and
// bans into hooks and authentication backends (auth.Source).
package access

import (
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/migration"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/ldapauth"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/tlsid"
	"github.com/linnetmq/linnet/hooks/auth/verified"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/hooks/notices"
	"github.com/linnetmq/linnet/hooks/sparkplug"
	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

// Access decides who may connect and what they may do. It holds the state that outlives a reload. Everything that
// depends on the configuration is in a policy.
type Access struct {
	// Migrated describes the store. Set it before Start.
	Migrated migration.Record

	hookMeters slowness.Group

	server    *mqtt.Server
	log       *slog.Logger
	current   atomic.Pointer[policy]
	importing atomic.Pointer[policy] // a policy that is not in effect yet, while it imports its initial users

	limits     *limits.Hook
	bans       *limits.Bans
	baseGuard  *guard.Guard // has the counters and caches that the guards of all policies share
	verified   *verified.Passwords
	fileLogins *passwordLogins
	histories  *revisions.AccessFiles // nil in a cluster
	apiUsers   *apiUsers
	database   atomic.Pointer[userdb.DB] // opened when it is first enabled, and then open until the server stops
	identities map[identitySettings]*tlsid.Hook
	tenantCAs  tenantCAs
	gaps       atomic.Pointer[[]recordGap]
	restoredAt atomic.Pointer[time.Time] // nil unless this is the first run after a restore
	deletions  sync.Map                  // caches the last deletion of its name for each *mqtt.Tenant
	api        atomic.Pointer[rest.Host] // nil without a management API
	started    atomic.Bool               // the server has loaded its tenants

	switching sync.Mutex // held while the current policy is replaced or stopped
	setHooks  func([]any) error
	presence  *notices.Hook // nil until it is first enabled

	rechecks sync.WaitGroup // the goroutines of RecheckSoon, and those that update owners
	lockouts lockoutLog

	owners       *owners
	usersDeleted atomic.Bool // the user database has deleted users since its last recheck
}

// Mosquitto never delivers messages to these topics, which carry commands for its plugins.
const (
	controlTopics  = "$CONTROL"
	controlRefusal = "$CONTROL topics are reserved: enable access.dynamic_security for Mosquitto's commands, or set capabilities.control_topics_reserved to false to allow these topics"
)

// filePollInterval is how often files are checked for changes.
const filePollInterval = time.Second

// Open reads the files and creates the backends for a server, without writing a file or contacting a backend. The error
// lists every bad file. The caller starts or discards the result.
func Open(srv *mqtt.Server, cfg *config.Config, log *slog.Logger) (*Access, error) {
	a := &Access{server: srv, log: log, bans: new(limits.Bans), owners: newOwners(srv)}
	a.apiUsers = newAPIUsers(cfg)
	a.fileLogins = newPasswordLogins(func(lost []string) { a.noticeLostUsers(lost); a.RecheckSoon() }, log)
	empty := &policy{Access: a, config: cfg}
	var ofGuard, ofHook error
	a.baseGuard, ofGuard = guard.New(guard.Options{Logger: log})
	empty.explainer, ofHook = auth.New(auth.Options{Sources: []auth.Source{&anonymousSource{NewAnonymous(cfg)}}})
	if err := errors.Join(ofGuard, ofHook, checkCustomHooks(), a.openIdentities(), a.openVerified(), a.openHistories(cfg)); err != nil {
		return nil, err
	}
	a.current.Store(empty)
	first, err := empty.successor(cfg)
	if err != nil {
		a.Discard()
		return nil, err
	}
	a.current.Store(first)
	first.attachAPIUsers()
	return a, nil
}

// Discard releases the backends of an Access that was not started.
func (a *Access) Discard() {
	a.switching.Lock()
	defer a.switching.Unlock()
	a.current.Load().retire(new(policy))
	if db := a.database.Load(); db != nil {
		_ = db.Stop() // it never fails
	}
}

// Start adds all access hooks to the server, which has no other hooks. After an error the caller closes the server.
func (a *Access) Start() (err error) {
	p := a.current.Load()
	if a.bans, err = limits.OpenBans(filepath.Join(p.config.DataDir, datadir.BansFile)); err != nil {
		a.Discard()
		return err
	}
	if err := p.moveUsers(); err != nil {
		a.Discard()
		return err
	}
	p.trackFiles(false)
	if err := a.addHooks(); err != nil {
		return err
	}
	p.logConflicts()
	p.warnOfExposedFiles()
	p.recordLedgerRules()
	p.recordProtection()
	return nil
}

// Add is Open followed by Start.
func Add(srv *mqtt.Server, cfg *config.Config, log *slog.Logger) (*Access, error) {
	a, err := Open(srv, cfg, log)
	if err != nil {
		return nil, err
	}
	return a, a.Start()
}

// addHooks puts the first policy into effect. It writes no files unless there is a user database, so "acl explain"
// uses it too.
func (a *Access) addHooks() error {
	p, none := a.current.Load(), new(policy)
	if p.config.Capabilities.ControlTopicsReserved {
		a.server.ReserveTopics(controlTopics, controlRefusal)
	}
	a.trackDeletedTenants()
	p.useRememberKey()
	if err := errors.Join(a.server.AddHook(a.verified, nil), a.server.AddHook(lifecycle{a}, nil)); err != nil {
		a.Discard()
		return err
	}
	for _, step := range []func() error{a.openLimits, p.prepareLimits, p.importInitialUsers, p.setUpDynamicSecurity, p.openPresence} {
		if err := step(); err != nil {
			return err
		}
	}
	p.startBackends(none)
	p.activate()
	if err := a.setHooks(p.hooks(true)); err != nil {
		return err
	}
	if err := a.addCustomHooks(); err != nil || !p.config.Sparkplug {
		return err
	}
	return a.server.AddHook(new(sparkplug.Hook), nil) // it has a delivery check for $sparkplug topics
}

// Warnings lists the rules and settings that may not do what was intended.
func (a *Access) Warnings() (warnings []string) {
	p := a.current.Load()
	cfg := p.config
	for _, source := range p.sources {
		if rules, ok := source.(auth.Warner); ok {
			warnings = append(warnings, rules.Warnings()...)
		}
	}
	if err := p.checkRefusals(); err != nil {
		warnings = append(warnings, "the previous version of a file stays in effect: "+err.Error())
	}
	warnings = append(warnings, p.conflicts()...)
	if deniesFileUsers(cfg) {
		warnings = append(warnings, "access.user_database: "+fileUsersWarning)
	}
	if ldapauth.Unencrypted(&cfg.Access.LDAP) {
		warnings = append(warnings, ldapUnencrypted)
	}
	return append(warnings, cfg.TenantWarnings()...)
}

// Recheck checks the access of all clients again.
func (a *Access) Recheck() { a.current.Load().explainer.Changed() }

// recheckAffected is Recheck for a change that affects only some clients.
func (a *Access) recheckAffected(affected func(*mqtt.Client) bool) {
	a.current.Load().explainer.DropDecisions()
	a.server.RecheckClients(affected)
}

// RecheckSoon runs Recheck in a new goroutine, which ends when all clients are
// checked: the caller's goroutine may be a client's.
func (a *Access) RecheckSoon() { a.rechecks.Go(a.Recheck) }

// Close waits for the rechecks that are still running.
func (a *Access) Close() {
	a.owners.close()
	a.rechecks.Wait()
	a.current.Load().recordLedgerRules()
}

// lifecycle is the hook that a reload never replaces. The hooks of the current policy follow it.
type lifecycle struct{ a *Access }

// ID names the hook.
func (lifecycle) ID() string { return "access" }

// AttachGroup receives the function that replaces the policy's hooks.
func (h lifecycle) AttachGroup(replace func([]any) error) { h.a.setHooks = replace }

// IsReserved reports whether the enforced group denies publishing to a tenant's local topic.
func (h lifecycle) IsReserved(topic string) bool { return h.a.isReserved(topic, true) }

// OnStarting is called once the stored tenants are loaded.
func (h lifecycle) OnStarting() {
	p := h.a.current.Load()
	p.loadGaps()
	p.applyTenants()
	p.startOwners()
	h.a.started.Store(true)
}

// Stop stops the backends.
func (h lifecycle) Stop() error {
	h.a.Discard()
	return nil
}

var (
	_ mqtt.GroupOwner    = lifecycle{}
	_ mqtt.TopicReserver = lifecycle{}
	_ mqtt.OnStarting    = lifecycle{}
	_ mqtt.Stopper       = lifecycle{}
)
