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

// ListenersNotIn returns the listeners of c that other does not have, or has with settings that its clients
// must reconnect for.
func (c *Config) ListenersNotIn(other *Config) (all []*Listener) {
	for i := range c.Listeners {
		if o := other.Listener(c.Listeners[i].ID); o == nil || c.Listeners[i].needsReconnect(o) {
			all = append(all, &c.Listeners[i])
		}
	}
	return all
}

func (l *Listener) needsReconnect(other *Listener) bool {
	// Connections over UDP end with the listener's socket.
	return l.Secure() != other.Secure() || l.differsIn(other, reconnect) || l.OverUDP() && l.differsIn(other, reopen)
}

func (l *Listener) differsIn(other *Listener, p property) bool {
	return valuesUnder(l.keys(), p.ofListener) != valuesUnder(other.keys(), p.ofListener)
}

// valuesUnder returns a string that differs when the value of a selected setting does.
func valuesUnder(ks Keys, selected func(path string) bool) string {
	var values []string
	ks.walk("", func(path string, k *Key) {
		if selected(path) {
			values = append(values, comparisonKey(k.Value))
		}
	})
	return fmt.Sprintf("%q", values)
}

// ListenersToReopen returns the listeners of c that must be created again for new clients, while those that have
// connected under the current configuration stay.
func (c *Config) ListenersToReopen(current *Config) (all []*Listener) {
	for i := range c.Listeners {
		l, old := &c.Listeners[i], current.Listener(c.Listeners[i].ID)
		if old == nil || l.OverUDP() || old == current.AdminAt() || l.needsReconnect(old) {
			continue
		}
		if l.differsIn(old, reopen) || c.Limits.ConnectionsPerAddress != current.Limits.ConnectionsPerAddress {
			all = append(all, l)
		}
	}
	return all
}

// Occupies reports whether a listener of c has the port or path of l.
func (c *Config) Occupies(l *Listener) bool { return slices.ContainsFunc(c.Listeners, l.collides) }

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

// ListenersNeedRestart returns why a reload cannot apply the listeners in which two configurations differ.
// It returns "" if it can, or if there are none.
func ListenersNeedRestart(from, to *Config) string {
	for i := range to.Listeners {
		l := &to.Listeners[i]
		// Default IDs depend on the position, so this also keeps a reload from closing the wrong listener.
		if j := slices.IndexFunc(from.Listeners, func(old Listener) bool { return old.ID != l.ID && l.collides(old) }); j >= 0 {
			return fmt.Sprintf("listener %s has the address of the running listener %s; if it is the same one, set id: %[2]s", l.ID, from.Listeners[j].ID)
		}
	}
	result := *from
	result.Listeners = to.Listeners
	sameAccess := func(a, b Listener) bool {
		return a.ID == b.ID && !a.needsReconnect(&b) && !a.differsIn(&b, withAccess)
	}
	shared, next := from.AdminAt(), result.AdminAt()
	switch {
	case (shared == nil) != (next == nil), shared != nil && (shared.needsReconnect(next) || shared.differsIn(next, reopen)):
		return "the listener shares its port with the management API"
	case slices.EqualFunc(from.Listeners, to.Listeners, sameAccess):
	case from.Cluster.IsEdge(): // the leader authenticates its clients
	case from.Tenants.Enabled != to.Tenants.Enabled:
		return "settings under tenants require a restart, and a changed listener must not accept clients without them"
	}
	return ""
}
