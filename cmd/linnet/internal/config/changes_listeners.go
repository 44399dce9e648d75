package config

import (
	"fmt"
	"slices"
)

// sameListeners reports whether two configurations have the same listeners, in
// the same order, however they may differ otherwise.
func sameListeners(a, b *Config) bool {
	return slices.EqualFunc(a.Listeners, b.Listeners, func(a, b Listener) bool { return a.ID == b.ID })
}

// ListenersNotIn returns the listeners of c whose IDs other does not have.
func (c *Config) ListenersNotIn(other *Config) (all []*Listener) {
	for i := range c.Listeners {
		if other.Listener(c.Listeners[i].ID) == nil {
			all = append(all, &c.Listeners[i])
		}
	}
	return all
}

// alignedWith returns a shallow copy of c with the listeners of next. Those that c has too keep c's settings.
func (c *Config) alignedWith(next *Config) *Config {
	aligned := *c
	aligned.Listeners = slices.Clone(next.Listeners)
	for i := range aligned.Listeners {
		if l := c.Listener(aligned.Listeners[i].ID); l != nil {
			aligned.Listeners[i] = *l
		}
	}
	return &aligned
}

// ListenersNeedRestart returns why a reload cannot add and remove the listeners in which two configurations differ.
// It returns "" if it can, or if there are none.
func ListenersNeedRestart(from, to *Config) string {
	if sameListeners(from, to) {
		return ""
	}
	for i := range to.Listeners {
		l := &to.Listeners[i]
		// Default IDs depend on the position, so this also keeps a reload from closing the wrong listener.
		if j := slices.IndexFunc(from.Listeners, func(old Listener) bool { return old.ID != l.ID && l.collides(old) }); j >= 0 {
			return fmt.Sprintf("listener %s has the address of the running listener %s; if it is the same one, set id: %[2]s", l.ID, from.Listeners[j].ID)
		}
	}
	result := from.alignedWith(to)
	switch {
	case (from.AdminAt() == nil) != (result.AdminAt() == nil):
		return "the listener shares its port with the management API"
	case from.Cluster.IsEdge(): // the leader authenticates its clients
	case restartValues(from.Tenants.keys()) != restartValues(to.Tenants.keys()):
		return "settings under tenants require a restart, and a new listener must not accept clients without them"
	case from.accessBackends() != result.accessBackends():
		return "the change adds or removes an authentication or ACL backend, which affects the clients of all listeners"
	case len(to.ListenersNotIn(from)) > 0 && restartValues(from.Access.keys()) != restartValues(to.Access.keys()):
		return "settings under access require a restart, and a new listener must not accept clients without them"
	}
	return ""
}

// accessBackends are the parts of access control that exist only if some listener needs them.
type accessBackends struct{ users, passwordFiles, aclFiles, ignoreUsers bool }

func (c *Config) accessBackends() accessBackends {
	b := accessBackends{users: c.DefinesUsers(), passwordFiles: c.Access.PasswordFile != "", aclFiles: c.Access.ACLFile != ""}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		b.passwordFiles = b.passwordFiles || l.PasswordFile != ""
		b.aclFiles = b.aclFiles || l.ACLFile != ""
		b.ignoreUsers = b.ignoreUsers || l.IgnoreUsers && c.Access.Order.Given()
	}
	return b
}

// restartValues returns a string that differs when a value that needs a restart does.
func restartValues(ks Keys) string {
	var values []string
	ks.walk("", func(_ string, k *Key) {
		if k.when == restart {
			values = append(values, comparisonKey(k.Value))
		}
	})
	return fmt.Sprintf("%q", values)
}
