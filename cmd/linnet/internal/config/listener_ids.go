package config

import (
	"strconv"
	"strings"
)

// A listener without an id gets one from its position. Stored changes, delayed messages and exclusive subscriptions refer
// to that ID, so a single broker records it by socket, and gives it to the same socket again.

// DefaultListenerIDs returns the IDs that the listeners of the file have got by default, by their protocol and address.
func (c *Config) DefaultListenerIDs() map[string]string {
	base, ids := c.WithoutStored(), map[string]string{}
	for i := range base.Listeners {
		if l := &base.Listeners[i]; base.hasDefaultID(i) && !strings.HasSuffix(l.Address, ":0") {
			ids[l.socketName()] = l.ID
		}
	}
	return ids
}

// KeepListenerIDs gives the listeners without an id the ones in an earlier result of DefaultListenerIDs, unless those are
// taken. The others get the first free ones, so a listener whose address changes keeps its ID too. c has no stored changes.
func (c *Config) KeepListenerIDs(earlier map[string]string) {
	var unnamed []*Listener
	for i := range c.Listeners {
		if c.isPositional(i) && c.hasDefaultID(i) {
			unnamed = append(unnamed, &c.Listeners[i])
		}
	}
	if len(earlier) == 0 || len(unnamed) == 0 {
		return
	}
	for _, l := range unnamed {
		l.ID = ""
	}
	for _, l := range unnamed {
		if id := earlier[l.socketName()]; c.Listener(id) == nil {
			l.ID = id
		}
	}
	c.CompleteListeners()
}

// isPositional reports whether a listener comes from a file, which gives it no id.
func (c *Config) isPositional(listener int) bool {
	_, listed := c.positions[Element(string(ListenerList), listener)]
	return (listed || c.Imported != nil) && !c.hasExplicitID(listener)
}

// hasDefaultID reports whether CompleteListeners may have chosen a listener's ID, as opposed to the operator or an import.
func (c *Config) hasDefaultID(listener int) bool {
	l := &c.Listeners[listener]
	first := l.ProtocolInfo().id
	_, err := strconv.Atoi(strings.TrimPrefix(l.ID, first+"-"))
	return !c.hasExplicitID(listener) && (l.ID == first || strings.HasPrefix(l.ID, first+"-") && err == nil)
}
