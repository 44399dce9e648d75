package access

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/ldapauth"
)

// Reload is a prepared change of access control. Call Import and Commit to apply it, and always call Release. An
// Access has one Reload at a time.
type Reload struct {
	// Implicit marks a reload that only applies a changed setting. Commit then neither creates a deleted tenant again
	// just because a listener still names it, nor retries a rejected LDAP password, which counts toward a lockout.
	Implicit bool

	override       bool // see PrepareOverride
	previous, next *policy
	useFiles       func() // puts the new contents of ACL files and the ledger into effect; may be nil
}

// Prepare reads the files and opens the backends of a configuration, without changing anything.
func (a *Access) Prepare(cfg *config.Config) (*Reload, error) { return a.prepare(cfg, true, false) }

// PrepareOverride is like Prepare, but accepts the password and ACL files that it would refuse as emptied.
func (a *Access) PrepareOverride(cfg *config.Config) (*Reload, error) {
	return a.prepare(cfg, true, true)
}

// PrepareChange is like Prepare, but does not read the ACL files and the ledger again.
func (a *Access) PrepareChange(cfg *config.Config) (*Reload, error) {
	return a.prepare(cfg, false, false)
}

func (a *Access) prepare(cfg *config.Config, reread, override bool) (r *Reload, err error) {
	r = &Reload{previous: a.current.Load(), override: override}
	if r.next, err = r.previous.successor(cfg); err != nil {
		return nil, err
	}
	if reread && !override {
		err = r.next.checkRefusals()
	}
	if reread && err == nil {
		r.useFiles, err = r.next.explainer.Prepare()
	}
	if err == nil {
		err = r.next.prepareLimits()
	}
	if err != nil {
		r.Release()
		return nil, err
	}
	return r, nil
}

// Import writes to the user database what a start would, if the settings for that have changed.
func (r *Reload) Import() error {
	from, to := &r.previous.config.Access, &r.next.config.Access
	r.next.importing.Store(r.next)
	defer r.next.importing.Store(nil)
	if from.InitialUsersFile != to.InitialUsersFile {
		if err := r.next.importInitialUsers(); err != nil {
			return err
		}
	}
	if from.DynamicSecurity != to.DynamicSecurity {
		return r.next.setUpDynamicSecurity()
	}
	return nil
}

// Commit returns when the configuration applies to all clients. It must be called after the clients of removed listeners
// have been disconnected, and before new listeners accept any. It fails only if the server is closed.
func (r *Reload) Commit() error {
	previous, next := r.previous, r.next
	next.switching.Lock()
	defer next.switching.Unlock()
	next.useRememberKey()
	defer next.recordProtection()
	if !r.Implicit {
		for _, d := range next.databases {
			ldapauth.RetryServiceAccount(d)
		}
	}
	if r.useFiles != nil {
		r.useFiles()
	}
	next.trackFiles(r.override)
	if next.passwords != nil {
		next.attachAPIUsers()
		next.passwords.reload()
		next.logConflicts()
	}
	if r.Implicit {
		next.applyTenants(previous.config.Listeners...)
	} else {
		next.applyTenants()
	}
	if !maps.Equal(previous.external, next.external) || next.differsIn(previous, "access", "listeners", "tenants", "limits", "notices", "emqx") {
		return next.replace(previous)
	}
	if r.useFiles != nil || r.override || next.passwords != nil {
		next.Recheck()
	}
	return nil
}

// Release closes the backends that Prepare has opened, unless they are in use now.
func (r *Reload) Release() { r.next.stopBackends(r.next.current.Load()) }

// differsIn reports whether two policies have different settings in any of these top-level sections.
func (a *policy) differsIn(other *policy, sections ...string) bool {
	return slices.ContainsFunc(config.Changes(other.config, a.config), func(c config.Change) bool {
		return slices.Contains(sections, c.Key[:strings.IndexAny(c.Key+".", ".[")])
	})
}

// replace puts the policy into effect. It first disconnects the clients that it refuses, while the previous ACLs still
// apply. Otherwise a client could briefly combine its old login with the new permissions.
func (a *policy) replace(previous *policy) error {
	if err := a.openPresence(); err != nil {
		return err
	}
	a.startBackends(previous)
	if err := a.setHooks(append([]any{readmission{a}}, previous.hooks(true)...)); err != nil {
		return err
	}
	a.server.RecheckAccess()

	a.activate()
	defer previous.retire(a)
	// EMQX's events about clients must not be published until existing subscriptions withhold them.
	if err := a.setHooks(a.hooks(previous.emqx != nil)); err != nil {
		return err
	}
	a.installed.Store(new(time.Now()))
	if enabled := a.config.Notices.Enabled; enabled != previous.config.Notices.Enabled {
		a.presence.Track(enabled)
	}
	a.checkFileUsers(func(_ owner, r *ownerRecord) bool { return r.missingSince.IsZero() })
	a.Recheck()
	a.warnOfExposedFiles()
	previous.recordLedgerRules()
	a.recordLedgerRules()
	return a.setHooks(a.hooks(true))
}

// ReloadPasswords applies changes to the password files without waiting for the next poll.
func (a *Access) ReloadPasswords() {
	if files := a.current.Load().passwords; files != nil {
		files.reload()
	}
}
