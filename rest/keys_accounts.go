package rest

import (
	"fmt"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// An API key belongs to the account that has created it, directly or through other keys. Whenever the accounts are set,
// the keys of those that could not create them now are revoked, so it does not matter how an account was removed or restricted, or
// whether the broker was running.

// originLocked returns the Creator and the Account of a caller's new key. The caller must hold k.mu.
func (k *Keys) originLocked(by *identity) (creator, account string) {
	if parent := k.list[by.key]; parent != nil {
		return parent.Creator, parent.Account
	}
	if by.isAccount {
		return by.name, by.name
	}
	return by.name, ""
}

// mayOwnKeys reports whether there is an account with this name that has the scope admin, and is not confined to a tenant.
func (l *credentials) mayOwnKeys(name string) bool {
	return slices.ContainsFunc((*l.accounts.Load())[name], func(p *password) bool {
		return p.tenant == "" && slices.Contains(p.scopes, apitypes.ScopeAdmin)
	})
}

// revokeOrphanedKeys revokes the keys whose account may not own any. They stay revoked even if that cannot be saved.
func (h *Handler) revokeOrphanedKeys() error {
	k := h.options.Keys
	if k == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, key := range k.list {
		if key.Account != "" && !h.credentials.mayOwnKeys(key.Account) {
			h.log.Info("api key revoked, because its account was deleted or has lost the scope admin", "key", id, "name", key.Name, "account", key.Account)
			delete(k.list, id)
			k.unsaved = true
		}
	}
	if !k.unsaved {
		return nil
	}
	if err := k.changeLocked(func() {}); err != nil {
		return fmt.Errorf("the API keys of a deleted account are revoked, but a new account with its name could get them after a restart: %w", err)
	}
	return nil
}

// reconcileKeys is revokeOrphanedKeys for callers that cannot fail. The next change to the keys or accounts tries again.
func (h *Handler) reconcileKeys() {
	if err := h.revokeOrphanedKeys(); err != nil {
		h.log.Error("cannot store the revocation of api keys", "err", err)
	}
}

// KeysOf returns the API keys that an account owns.
func (h Host) KeysOf(account string) []apitypes.Key {
	if h.handler.options.Keys == nil {
		return nil
	}
	return slices.DeleteFunc(h.handler.options.Keys.List(), func(key apitypes.Key) bool { return key.Account != account })
}

// HandOverKeys gives an account's API keys to another account, or to the built-in AdminUser, which is never deleted.
func (h Host) HandOverKeys(from, to string) error {
	switch {
	case to != from && h.handler.credentials.mayOwnKeys(to):
	case to == AdminUser:
		to = ""
	default:
		return fmt.Errorf("cannot hand the API keys over to %q; name %s, or another account that has the scope admin and no tenant", to, AdminUser)
	}
	k := h.handler.options.Keys
	if k == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	before := maps.Clone(k.list)
	for id, key := range before {
		if key.Account == from {
			moved := &storedKey{Key: key.Key, Hash: key.Hash, TenantID: key.TenantID} // check reads an entry without the lock
			moved.Account = to
			moved.used.Store(key.used.Load())
			k.list[id] = moved
		}
	}
	return k.changeLocked(func() { k.list = before })
}
