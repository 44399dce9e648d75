package auth

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/linnetmq/linnet/topics"
)

// Ledger is an access list: users, authentication rules and ACL rules, as a Go literal or in a file. Auth
// rules decide who may connect; a client that matches none is rejected. ACL rules decide what clients may do;
// a request that matches none is denied, even if the list is empty. Only if ACL is nil, here and for every
// user, are authenticated clients allowed everything.
type Ledger struct {
	Users Users     `json:"users,omitempty" yaml:"users,omitempty"`
	Auth  AuthRules `json:"auth,omitempty" yaml:"auth,omitempty"`
	ACL   ACLRules  `json:"acl,omitzero" yaml:"acl,omitempty"`
}

// Users holds users by name. They are checked before the rules.
type Users map[string]UserRule

// UserRule is a user. If Password is set, any other password is refused,
// whatever the rules say. Otherwise the rules authenticate the user.
type UserRule struct {
	Username RString `json:"username,omitempty" yaml:"username,omitempty"` // optional: the map key is the name
	Password Hidden  `json:"password,omitempty" yaml:"password,omitempty"`
	ACL      Filters `json:"acl,omitzero" yaml:"acl,omitempty"`
	Disallow bool    `json:"disallow,omitempty" yaml:"disallow,omitempty"`
}

// AuthRules allow or deny connections. They are evaluated in order; the first whose criteria all match
// decides.
type AuthRules []AuthRule

// AuthRule has up to four criteria; one that is empty or "*" matches everybody.
type AuthRule struct {
	Client   RString `json:"client,omitempty" yaml:"client,omitempty"`
	Username RString `json:"username,omitempty" yaml:"username,omitempty"`
	Remote   RString `json:"remote,omitempty" yaml:"remote,omitempty"`
	Password Hidden  `json:"password,omitempty" yaml:"password,omitempty"`
	Allow    bool    `json:"allow,omitempty" yaml:"allow,omitempty"`
}

// ACLRules decide what clients may do. They are evaluated in order. A rule decides if its criteria match and
// its filters are nil, which allows everything, or one of them covers the request: the most specific of those
// decides, not the first.
type ACLRules []ACLRule

// IsZero reports whether there is no list. An empty one is written out: it allows nothing.
func (a ACLRules) IsZero() bool { return a == nil }

// ACLRule has up to three criteria; one that is empty or "*" matches everybody.
type ACLRule struct {
	Client   RString `json:"client,omitempty" yaml:"client,omitempty"`
	Username RString `json:"username,omitempty" yaml:"username,omitempty"`
	Remote   RString `json:"remote,omitempty" yaml:"remote,omitempty"`
	Filters  Filters `json:"filters,omitzero" yaml:"filters,omitempty"`
}

// Filters maps Topic Filters to the access allowed on them.
type Filters map[RString]Access

// IsZero reports whether no filters were given. An empty map is written out: it allows nothing.
func (f Filters) IsZero() bool { return f == nil }

// RString is a pattern in which '*' stands for any number of any characters.
// As Remote it is an address with or without port ("127.0.0.1:*"),
// "localhost", a network ("10.0.0.0/8"), or a pattern with '*'.
type RString string

// Matches reports whether the pattern matches s; an empty one matches everything.
func (r RString) Matches(s string) bool { return r == "" || globMatch(string(r), s) }

// Hidden is a plain-text password that is masked in logs and messages.
type Hidden string

// String returns "***", or "" for no password.
func (h Hidden) String() string {
	if h == "" {
		return ""
	}
	return "***"
}

// GoString hides the password from %#v.
func (h Hidden) GoString() string { return strconv.Quote(h.String()) }

// Access is what a filter allows.
type Access byte

const (
	// Deny allows nothing.
	Deny Access = 0
	// ReadOnly allows subscribing and receiving.
	ReadOnly Access = 1
	// WriteOnly allows publishing.
	WriteOnly Access = 2
	// ReadWrite allows both.
	ReadWrite Access = 3
)

// String returns "deny", "read", "write" or "readwrite".
func (a Access) String() string { return [...]string{"deny", "read", "write", "readwrite"}[a&3] }

// Unmarshal reads a ledger from JSON, which begins with '{', or YAML. Unknown
// keys and invalid values are errors that name the line.
func (l *Ledger) Unmarshal(data []byte) error {
	next, err := parseLedger("ledger", data)
	if err != nil {
		return err
	}
	*l = *next
	return nil
}

// ToJSON writes the ledger, with its passwords.
func (l *Ledger) ToJSON() ([]byte, error) { return json.Marshal(l) }

// ToYAML writes the ledger, with its passwords.
func (l *Ledger) ToYAML() ([]byte, error) { return marshalYAML(l) }

// validate rejects invalid users and rules.
func (l *Ledger) validate() error {
	for _, name := range slices.Sorted(maps.Keys(l.Users)) {
		u := l.Users[name]
		if u.Username != "" && string(u.Username) != name {
			return fmt.Errorf("users.%s: username %q differs from the entry's name; remove username, or rename the entry", name, u.Username)
		}
		if err := u.ACL.validate(); err != nil {
			return fmt.Errorf("users.%s.acl: %w", name, err)
		}
	}
	for i := range l.Auth {
		if err := validRemote(l.Auth[i].Remote); err != nil {
			return fmt.Errorf("auth[%d]: %w", i, err)
		}
	}
	for i := range l.ACL {
		if err := validRemote(l.ACL[i].Remote); err != nil {
			return fmt.Errorf("acl[%d]: %w", i, err)
		}
		if err := l.ACL[i].Filters.validate(); err != nil {
			return fmt.Errorf("acl[%d].filters: %w", i, err)
		}
	}
	return nil
}

func validRemote(r RString) error {
	if _, ok := parseRemoteRule(string(r)); !ok {
		return fmt.Errorf("invalid remote %q; use an IP address with or without a port, a network such as 10.0.0.0/8, localhost, or a pattern with *", r)
	}
	return nil
}

func (f Filters) validate() error {
	for _, filter := range slices.Sorted(maps.Keys(f)) {
		if err := topics.ValidFilter(string(filter)); err != nil {
			return fmt.Errorf("%q: %w", filter, err)
		}
		if _, _, shared := topics.SplitShare(string(filter)); shared {
			return fmt.Errorf("%q: remove $share and the share name; the plain filter also applies to shared subscriptions", filter)
		}
		if a := f[filter]; a > ReadWrite {
			return fmt.Errorf("%q: invalid access %d; use 0 (deny), 1 (read), 2 (write) or 3 (both)", filter, a)
		}
	}
	return nil
}
