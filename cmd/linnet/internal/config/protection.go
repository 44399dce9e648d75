package config

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// DatabaseSetting is the path of the setting that enables the user database.
const DatabaseSetting = "access." + UserDatabase

// Protection records that the user database is enabled. Its JSON form is in the store, so every backup of the users has it.
type Protection struct {
	// Changes are the stored changes under access, such as the removal of a password file that the database has replaced.
	Changes StoredChanges `json:"changes,omitempty"`
}

// Protection returns nil unless the user database is enabled.
func (c *Config) Protection() *Protection {
	if !c.Access.UserDatabase {
		return nil
	}
	return &Protection{slices.DeleteFunc(slices.Clone(c.Stored()), func(s StoredChange) bool { return s.Superseded || !inSection(s.Key, "access") })}
}

// WithProtection returns c, or a copy with stored changes that keep the user database enabled. before is the Protection of
// the previous configuration. Only access.user_database itself, or another way to authenticate, turns the database off.
func (c *Config) WithProtection(before *Protection, now time.Time) (next *Config, err error) {
	if before == nil || c.Access.UserDatabase {
		return c, nil
	}
	lost := slices.DeleteFunc(before.Changes.reconcile(c.WithoutStored()), func(s StoredChange) bool { return s.Superseded })
	if next, err = c.Edit(now, lost...); err != nil {
		return nil, err
	}
	if !next.Access.UserDatabase {
		if _, turnedOff := c.positions[DatabaseSetting]; turnedOff || next.DefinesUsers() || len(next.Access.Order.Users) > 0 {
			return c, nil
		}
		next, err = next.Edit(now, StoredChange{Key: DatabaseSetting, Text: "true"})
	}
	if err == nil {
		err = next.Validate()
	}
	if err != nil {
		return nil, fmt.Errorf("the store's users protect this broker; configure other authentication, or set %s to false: %w", DatabaseSetting, err)
	}
	return next, nil
}

// AuthenticationLostIn describes the clients that can connect without a password in next, but not in c, or returns "".
func (c *Config) AuthenticationLostIn(next *Config) string {
	openness := []string{Nobody, Loopback, Everybody}
	var opened []string
	for i := range next.Listeners {
		l := &next.Listeners[i]
		old, rule := c.Listener(l.ID), next.AnonymousAt(l)
		if old == nil || rule == Nobody {
			continue
		}
		losesUsers := c.DefinesUsers() && !next.DefinesUsers()
		if !losesUsers && slices.Index(openness, rule) <= slices.Index(openness, c.AnonymousAt(old)) {
			continue
		}
		who := "any client"
		if rule == Loopback {
			who = "any client on localhost"
		}
		opened = append(opened, who+" could connect to the listener "+l.ID+" without a password")
	}
	return strings.Join(opened, "; ")
}
