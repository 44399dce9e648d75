package config

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Listener returns the listener with an ID, nil if there is none. The pointer
// is valid until listeners are put or removed.
func (c *Config) Listener(id string) *Listener {
	for i := range c.Listeners { // slices.IndexFunc would copy each one, several times per login
		if c.Listeners[i].ID == id {
			return &c.Listeners[i]
		}
	}
	return nil
}

// ListenerFor returns the listener that a protocol flag refers to: the one with
// the ID, else the first that speaks one of the protocols, nil if there is none.
func (c *Config) ListenerFor(id string, protocols ...string) *Listener {
	if l := c.Listener(id); l != nil {
		return l
	}
	i := slices.IndexFunc(c.Listeners, func(l Listener) bool { return slices.Contains(protocols, l.Protocol) })
	if i < 0 {
		return nil
	}
	return &c.Listeners[i]
}

// Put adds a listener or replaces the one with its ID, and returns where it is.
func (c *Config) Put(l Listener) *Listener {
	if old := c.Listener(l.ID); old != nil {
		*old = l
		return old
	}
	c.Listeners = append(c.Listeners, l)
	return &c.Listeners[len(c.Listeners)-1]
}

// Remove removes the listener with an ID, if there is one.
func (c *Config) Remove(id string) {
	c.Listeners = slices.DeleteFunc(c.Listeners, func(l Listener) bool { return l.ID == id })
}

// RequestListener records that the listener with an ID was requested explicitly.
func (c *Config) RequestListener(id string) { c.positions["listener "+id] = Place{} }

// ListenerRequested reports whether the listener was requested explicitly, or the file
// or the environment configures any listeners. Otherwise it exists only by
// default.
func (c *Config) ListenerRequested(id string) bool {
	for path, place := range c.positions {
		ofAnother := strings.HasPrefix(place.File, storedPlace) && place.File != storedPlace+string(ListenerList)+"/"+id
		if strings.HasPrefix(path, "listeners") && !ofAnother || path == "listener "+id {
			return true
		}
	}
	return false
}

// CompleteListeners fills in what was left out, IDs too.
func (c *Config) CompleteListeners() {
	taken := map[string]bool{}
	for i := range c.Listeners {
		taken[c.Listeners[i].ID] = true
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		l.complete()
		if l.ID != "" {
			continue
		}
		first := l.ProtocolInfo().id
		l.ID = first
		for n := 2; taken[l.ID]; n++ {
			l.ID = first + "-" + strconv.Itoa(n)
		}
		taken[l.ID] = true
	}
}

// SetHost moves every listener for clients to another host of this machine; an
// empty one changes nothing.
func (c *Config) SetHost(host string) {
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if l.Protocol == Unix || !l.ForClients() || host == "" {
			continue
		}
		if _, port, err := net.SplitHostPort(l.Address); err == nil {
			l.Address = net.JoinHostPort(host, port)
		}
	}
}

// SetAnonymous sets the same rule for every listener.
func (c *Config) SetAnonymous(rule string) {
	c.Access.Anonymous = rule
	for i := range c.Listeners {
		c.Listeners[i].Anonymous = ""
	}
}

// ClientIDsAt are the client identifiers that a user may have at a listener, "" for all.
func (c *Config) ClientIDsAt(l *Listener) string { return cmp.Or(l.ClientIDs, c.Access.ClientIDs) }

// AnonymousAt is the rule of a listener: its own, or the general one.
func (c *Config) AnonymousAt(l *Listener) string {
	general := Loopback
	if c.DefinesUsers() {
		general = Nobody
	}
	return cmp.Or(l.Anonymous, c.Access.Anonymous, general)
}
