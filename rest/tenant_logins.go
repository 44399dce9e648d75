package rest

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// A confined API key or account is bound to the ID of its tenant, so that it does not open a later tenant with the same
// name. The bindings are in the key file, which a cluster replicates and a restore of the store leaves alone. An account's
// binding is an entry that no token matches. Revoking it lets the account be bound again.
//
// Each password that an account has had is bound by an entry of its own, because discarding a stored change or reverting
// the configuration file can bring back a former customer's password after the name has gone to a new one.

const (
	notBound      = "none"
	accountPrefix = AccountEntryPrefix

	fingerprintIterations = 10_000
)

func accountEntryID(name, tenant string) string {
	sum := sha256.Sum256([]byte(tenant + "/" + name))
	return accountPrefix + keyText.EncodeToString(sum[:2*keyIDBytes])
}

// passwordEntryID returns a salted fingerprint of an account's password, or of its hash.
func passwordEntryID(a *Account) string {
	iterations := fingerprintIterations
	if a.Verify != nil { // the hash is already slow to guess
		iterations = 1
	}
	id := accountEntryID(a.Name, a.Tenant)
	sum, _ := pbkdf2.Key(sha256.New, a.Password, []byte(id), iterations, sha256.Size) // the lengths are valid
	return id + "-" + keyText.EncodeToString(sum[:keyIDBytes])
}

func newAccountEntry(id string, a *Account, created time.Time, tenantID string) *storedKey {
	return &storedKey{
		ID: id, Name: a.Name, Tenant: a.Tenant, Scopes: []apitypes.Scope{}, Created: created.UTC(),
		Hash: strings.Repeat("0", 2*sha256.Size), TenantID: tenantID,
	}
}

func (key *storedKey) isAccount() bool { return strings.HasPrefix(key.ID, accountPrefix) }

// accepts reports whether an entry is bound to a tenant, or may become so. Without an ID, it must not be older than the tenant.
func (key *storedKey) accepts(t *mqtt.Tenant) bool {
	if key.TenantID == "" {
		return !key.Created.Before(t.CreatedAt().Truncate(time.Second))
	}
	return key.TenantID == t.ID() || key.TenantID == notBound
}

// countLocked counts the matching API keys. The caller must hold k.mu.
func (k *Keys) countLocked(match func(*storedKey) bool) (n int64) {
	for _, key := range k.list {
		if !key.isAccount() && match(key) {
			n++
		}
	}
	return n
}

// tenantLogins binds the logins of a Handler to their tenants.
type tenantLogins struct {
	tenants *mqtt.Tenants
	keys    *Keys
	options *Options

	// keys.mu guards these. Only setAccounts replaces them.
	accounts  map[string]Account         // the confined ones, by the ID of their entry
	passwords map[accountPassword]string // the IDs of their passwords' entries
}

// accountPassword is the ID of an account's entry, and the identity.proof of a password.
type accountPassword struct{ account, proof string }

func newTenantLogins(o *Options) *tenantLogins {
	l := &tenantLogins{tenants: o.Server.Tenants(), keys: o.Keys, options: o}
	if l.keys == nil {
		l.keys = &Keys{inMemory: true, list: map[string]*storedKey{}}
	}
	l.setAccounts(o.Accounts)
	return l
}

func (l *tenantLogins) setAccounts(accounts []Account) {
	confined, passwords := map[string]Account{}, map[accountPassword]string{}
	for _, a := range accounts {
		if a.Tenant == "" {
			continue
		}
		p := accountPassword{accountEntryID(a.Name, a.Tenant), a.password().identity(a.Name).proof}
		id, known := l.passwords[p]
		if !known {
			id = passwordEntryID(&a)
		}
		confined[p.account], passwords[p] = a, id
	}
	l.keys.mu.Lock()
	defer l.keys.mu.Unlock()
	l.accounts, l.passwords = confined, passwords
}

// hasStableIDs reports whether tenants survive a restart. Without a store, they are created again with new IDs, so logins
// are bound only when their tenant is deleted.
func (l *tenantLogins) hasStableIDs() bool {
	_, stored := l.options.Server.Options().Store.(mqtt.NoteStore)
	return stored
}

// newKeyBinding returns the TenantID of a new key; t may be nil.
func (l *tenantLogins) newKeyBinding(t *mqtt.Tenant) string {
	if t != nil && !l.hasStableIDs() {
		return notBound
	}
	return t.ID()
}

// check returns an error if a login belongs to an earlier tenant with the name of t.
func (l *tenantLogins) check(who *identity, t *mqtt.Tenant) error {
	if who.key != "" {
		if !l.admits(who.key, t) && l.hasStableIDs() {
			return fmt.Errorf("this API key belongs to an earlier tenant named %q; ask the broker's operator for a new key", who.tenant)
		}
		return nil
	}
	id := accountEntryID(who.name, who.tenant)
	l.keys.mu.RLock()
	passwordID, current := l.passwords[accountPassword{id, who.proof}]
	l.keys.mu.RUnlock()
	switch {
	case !current: // it has changed during this request
		return errWrongLogin
	case !l.admits(id, t):
		return fmt.Errorf(`this account belongs to an earlier tenant named %q; to reuse it, the broker's operator must change its password, and run "linnet keys revoke %s"`, who.tenant, id)
	case !l.admits(passwordID, t):
		return fmt.Errorf("this password belongs to an earlier tenant named %q; ask the broker's operator for a new one", who.tenant)
	}
	return nil
}

// admits reports whether an entry is missing or accepts a tenant, and then binds it if necessary.
func (l *tenantLogins) admits(id string, t *mqtt.Tenant) bool {
	l.keys.mu.RLock()
	key := l.keys.list[id]
	isBound, accepted := key != nil && key.TenantID == t.ID(), key == nil || key.accepts(t)
	l.keys.mu.RUnlock()
	if accepted && !isBound && l.hasStableIDs() {
		l.bindExisting()
	}
	return accepted
}

// checkPassword returns an error if an account's current password is bound to an earlier tenant.
func (l *tenantLogins) checkPassword(name, tenant string) error {
	if tenant == "" || l.tenants == nil {
		return nil
	}
	account, t := accountEntryID(name, tenant), l.tenants.Get(tenant)
	l.keys.mu.RLock()
	defer l.keys.mu.RUnlock()
	for p, id := range l.passwords {
		if key := l.keys.list[id]; p.account == account && key != nil && key.TenantID != notBound && (t == nil || !key.accepts(t)) {
			return fmt.Errorf("the password of %q belongs to an earlier tenant named %q; set a new one first", name, tenant)
		}
	}
	return nil
}

// checkNewAccount returns an error if a name is still bound to an earlier tenant. Only the operator can release it,
// because a new hash may be one of the former customer's password.
func (l *tenantLogins) checkNewAccount(name, tenant string) error {
	if tenant == "" || l.tenants == nil {
		return nil
	}
	id, t := accountEntryID(name, tenant), l.tenants.Get(tenant)
	l.keys.mu.RLock()
	defer l.keys.mu.RUnlock()
	if key := l.keys.list[id]; key == nil || t == nil || key.accepts(t) {
		return nil
	}
	return fmt.Errorf(`the account name %q belongs to an earlier tenant named %q; choose another name, or run "linnet keys revoke %s"`, name, tenant, id)
}

// bindExisting binds the logins whose tenants exist. After a failure, their next request tries again.
func (l *tenantLogins) bindExisting() {
	find := l.tenants.Get
	if !l.hasStableIDs() {
		find = func(string) *mqtt.Tenant { return nil }
	}
	if err := l.bind(find); err != nil {
		l.options.Logger.Warn("cannot store which tenants the confined logins belong to", "err", err)
	}
}

// bind binds the logins that are not bound yet to the tenants that find returns. It records new passwords even if
// they cannot be bound yet, since they may have been replaced by then.
func (l *tenantLogins) bind(find func(name string) *mqtt.Tenant) error {
	k := l.keys
	k.mu.Lock()
	defer k.mu.Unlock()
	before := maps.Clone(k.list)
	for id, key := range before {
		if t := find(key.Tenant); t != nil && key.TenantID != t.ID() && key.accepts(t) {
			k.list[id] = &storedKey{Key: key.Key, Hash: key.Hash, TenantID: t.ID()}
			k.list[id].used.Store(key.used.Load())
		}
	}
	for id, a := range l.accounts {
		if t := find(a.Tenant); t != nil && before[id] == nil {
			k.list[id] = newAccountEntry(id, &a, t.CreatedAt(), t.ID())
		}
	}
	for p, id := range l.passwords {
		a := l.accounts[p.account]
		switch t := find(a.Tenant); {
		case before[id] != nil:
		case t != nil:
			k.list[id] = newAccountEntry(id, &a, t.CreatedAt(), t.ID())
		default:
			k.list[id] = newAccountEntry(id, &a, time.Now(), notBound)
		}
	}
	if maps.Equal(before, k.list) {
		return nil
	}
	return k.changeLocked(func() { k.list = before })
}

// excludeTenantsAfterRestore limits the accounts without an entry to the tenants from before a restore. The key file
// may be as old as the backup, while the configuration still has the accounts of tenants that the restore has removed.
func (l *tenantLogins) excludeTenantsAfterRestore() error {
	var restoredAt *time.Time
	if find := l.options.RestoredAt; find != nil {
		restoredAt = find()
	}
	if restoredAt == nil {
		return nil
	}
	k := l.keys
	k.mu.Lock()
	defer k.mu.Unlock()
	before, created := len(k.list), restoredAt.Add(-time.Second) // accepts compares whole seconds
	for p, id := range l.passwords {
		if key := k.list[id]; k.list[p.account] == nil && (key == nil || key.TenantID == notBound) {
			k.list[id] = newAccountEntry(id, new(l.accounts[p.account]), created, "")
		}
	}
	for id, a := range l.accounts {
		if k.list[id] == nil {
			k.list[id] = newAccountEntry(id, &a, created, "")
		}
	}
	if len(k.list) == before {
		return nil
	}
	return k.changeLocked(func() {}) // the entries apply even if they cannot be saved
}

// reconcile binds what it can, and reports the logins that are refused: all, or those that name one tenant. It deletes
// nothing, because restoring another backup can bring their tenant back.
func (l *tenantLogins) reconcile(name string) {
	l.bindExisting()
	l.keys.mu.RLock()
	defer l.keys.mu.RUnlock()
	for id, key := range l.keys.list {
		_, configured := l.accounts[id]
		if key.Tenant == "" || name != "" && key.Tenant != name || !configured && (key.isAccount() || !l.hasStableIDs()) {
			continue
		}
		if t := l.tenants.Get(key.Tenant); t == nil || !key.accepts(t) {
			l.options.Logger.Warn("a confined login is refused because its tenant no longer exists; revoke the key, or remove the account",
				"key", id, "name", key.Name, "tenant", key.Tenant)
		}
	}
}

// deleteTenant revokes a tenant's keys. Its accounts stay bound to it.
func (l *tenantLogins) deleteTenant(_ context.Context, t *mqtt.Tenant) error {
	only := map[string]*mqtt.Tenant{t.Name(): t}
	if err := l.bind(func(name string) *mqtt.Tenant { return only[name] }); err != nil {
		return err
	}
	k := l.keys
	k.mu.Lock()
	defer k.mu.Unlock()
	before := maps.Clone(k.list)
	maps.DeleteFunc(k.list, func(_ string, key *storedKey) bool { return key.Tenant == t.Name() && !key.isAccount() })
	if len(k.list) == len(before) {
		return nil
	}
	return k.changeLocked(func() { k.list = before })
}

func (l *tenantLogins) resource() mqtt.TenantResource {
	return mqtt.TenantResource{
		Name: "api_keys",
		Usage: func(_ context.Context, t *mqtt.Tenant) (int64, error) {
			l.keys.mu.RLock()
			defer l.keys.mu.RUnlock()
			return l.keys.countLocked(func(key *storedKey) bool { return key.Tenant == t.Name() && key.accepts(t) }), nil
		},
		Delete: l.deleteTenant,
		Reconcile: func(context.Context) error {
			err := l.excludeTenantsAfterRestore()
			l.reconcile("")
			return err
		},
	}
}
