package config

import "fmt"

// checkListenerIDs returns an error if an edit of the file may have moved a stored change to another listener, or away from
// its own. A listener without an id gets one from its position, so only its socket shows that it is still the same.
func (all StoredChanges) checkListenerIDs(base *Config) error {
	for _, s := range all {
		if s.Socket == "" || s.Superseded {
			continue
		}
		if l := base.ambiguousListener(s.Name, s.Socket); l != nil {
			return fmt.Errorf(`the stored change %s is for the listener %s, but the listener %s now has the default ID %s; `+
				`give each listener in the file the id that it had before, and new ones another, or run "linnet config reset %[1]s"`,
				s.ID(), s.Socket, l.socketName(), l.ID)
		}
	}
	return nil
}

// ambiguousListener returns a listener that has only one of an ID and a socket that belonged together, or nil if it is clear
// that their listener still has the ID, or is gone.
func (c *Config) ambiguousListener(id, socket string) (found *Listener) {
	for i := range c.Listeners {
		l := &c.Listeners[i]
		positional := c.isPositional(i)
		switch sameID, sameSocket := l.ID == id, l.socketName() == socket; {
		case sameID && (sameSocket || !positional):
			return nil
		case positional && (sameID || sameSocket):
			found = l
		}
	}
	return found
}

func (l *Listener) socketName() string { return l.Protocol + " " + l.Address }
