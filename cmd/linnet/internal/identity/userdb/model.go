package userdb

import (
	"errors"
	"time"
)

// Limits of the database. The number of users, groups and roles is limited only by the store.
const (
	MaximumName    = 1024   // bytes in a name or a client ID
	MaximumText    = 4096   // bytes in a display name, a description or a rule's topic
	MaximumRules   = 25_000 // rules of one user or role; the management API accepts that many in a request
	maximumLinks   = 10_000 // roles of one user or group, and groups of one user
	maximumChanges = 10_000 // objects that one Update changes; Import has no limit
)

// Errors that callers can match with errors.Is. Invalid input is an *InvalidError. Other errors come from the
// store, such as mqtt.ErrStoreFull.
var (
	ErrNotFound = errors.New("not found")
	ErrExists   = errors.New("already exists")
	ErrChanged  = errors.New("was changed by someone else")
)

// InvalidError reports an invalid field of an object.
type InvalidError struct {
	Field  string // its JSON path, such as "rules[2].topic"
	Reason string
	// Missing is KindRole or KindGroup if the field names one that does not exist.
	Missing Kind
}

func (e *InvalidError) Error() string { return e.Field + ": " + e.Reason }

// Kind is a type of named object.
type Kind string

// The kinds of objects.
const (
	KindUser  Kind = "user"
	KindGroup Kind = "group"
	KindRole  Kind = "role"
)

// Object is a *User, *Group, *Role or *Settings.
//
// Each has a Version, which is different after every write of the object. Tx.Put replaces only that version,
// unless it is zero.
type Object interface {
	// record returns the object's key and stored form, without the IDs of its links.
	record() (key string, r *record)
	version() *uint64
}

// Labels describe an object to people. Mosquitto calls them textname and textdescription.
type Labels struct {
	DisplayName string `json:"display_name,omitempty"`
	Description string `json:"description,omitempty"`
}

// User is an MQTT username with its credentials and permissions. Its own rules are evaluated first, then
// those of its roles, and then those of its groups' roles.
type User struct {
	Name string `json:"username"`
	Labels
	// PasswordHash is in one of the formats of a password file; see passwd.Hash. A user without one must be
	// authenticated by a certificate or by another backend.
	PasswordHash string `json:"password_hash,omitempty"`
	// Tenant is the tenant of the user's clients. An Operator has none, and sees the topics of all tenants.
	Tenant   string `json:"tenant,omitempty"`
	Operator bool   `json:"operator,omitempty"`
	// LoginMethod, if set, limits how the user logs in. If it is empty, a write leaves it unchanged.
	LoginMethod LoginMethod `json:"login_method,omitempty"`
	// CertificatesFrom, if set, refuses older certificates, until the user gets a LoginMethod. If it is zero, a write
	// leaves it unchanged.
	CertificatesFrom time.Time `json:"certificates_from,omitzero" doc:"Older certificates are refused. Only exports show this field."`
	// SetByTenant lists the restrictions, by their JSON names, that the tenant has set and may lift. The others are the operator's.
	SetByTenant []string `json:"set_by_tenant,omitempty"`
	// ClientID, if set, is the only client ID with which the user can connect.
	ClientID string `json:"client_id,omitempty"`
	Disabled bool   `json:"disabled,omitempty"`
	// ReadOnly denies publishing, regardless of the rules. It grants nothing.
	ReadOnly bool `json:"read_only,omitempty"`
	// Expires, if set, is the time from which the user is treated as disabled.
	Expires time.Time `json:"expires,omitzero"`
	Rules   []Rule    `json:"rules,omitempty"`
	Roles   []Link    `json:"roles,omitempty"`
	Groups  []Link    `json:"groups,omitempty"`
	Version uint64    `json:"-"`
	// Certificates are those from the broker's CA that are valid for the user. Only Tx.SetCertificates changes them, so
	// they are neither exported nor imported.
	Certificates []Certificate `json:"-"`
	// OldPasswordUntil is when the password before the current one stops being valid, or zero if it is not valid. A write ignores it.
	OldPasswordUntil time.Time `json:"-"`
	// KeepOldPassword, if set, specifies for one write how long the password that it replaces stays valid; see oldpassword.go.
	KeepOldPassword *time.Duration `json:"-"`

	byTenant bool // see RestrictAsTenant
}

// HasOwnPermissions reports whether the user has a rule, a role or a group.
func (u *User) HasOwnPermissions() bool { return len(u.Rules)+len(u.Roles)+len(u.Groups) > 0 }

// LoginMethod is a way to prove a username.
type LoginMethod string

// The login methods that a user can be limited to.
const (
	AnyMethod     LoginMethod = "any"
	ByPassword    LoginMethod = "password"
	ByCertificate LoginMethod = "certificate"
)

// Limited reports whether a user with this setting has only one way to log in.
func (m LoginMethod) Limited() bool { return m != "" && m != AnyMethod }

// Group gives its roles to its members. Membership is part of the User.
type Group struct {
	Name string `json:"name"`
	Labels
	Roles   []Link `json:"roles,omitempty"`
	Version uint64 `json:"-"`
}

// Role is a named list of rules.
type Role struct {
	Name string `json:"name"`
	Labels
	Rules []Rule `json:"rules,omitempty"`
	// DenyWildcards denies every subscription with a wildcard that no earlier role has decided. It is the
	// opposite of Mosquitto's allowwildcardsubs.
	DenyWildcards bool   `json:"deny_wildcards,omitempty"`
	Version       uint64 `json:"-"`
}

// Link refers to a role or a group. Links are stored and evaluated by descending priority, and then by name.
// A link disappears with its target, and does not return if another one with that name is created.
type Link struct {
	Name     string `json:"name"`
	Priority int    `json:"priority,omitempty"`
}

// Settings apply to the whole database.
type Settings struct {
	Defaults Defaults `json:"defaults"`
	// AnonymousGroup is the group of clients without a username.
	AnonymousGroup string `json:"anonymous_group,omitempty"`
	// CommonGroup is the last group of every client, including those whose user is not in the database.
	CommonGroup string `json:"common_group,omitempty"`
	// EnforcedGroup applies to every user who has a tenant, before the user's own rules, which the tenant can write.
	// What it denies is also denied to all other clients and API logins of tenants.
	EnforcedGroup string `json:"enforced_group,omitempty"`
	Version       uint64 `json:"-"`
}

// Defaults specify what the database's users and anonymous clients may do if no rule matches. What is not
// allowed is left to the next backend. They never allow $CONTROL topics or presence events. Initially, only
// Unsubscribe is set.
type Defaults struct {
	Publish   bool `json:"publish"`
	Subscribe bool `json:"subscribe"`
	// Receive covers only topics that Subscribe or an allow rule lets the client subscribe to, so that a
	// subscription does not outlive its permission.
	Receive     bool `json:"receive"`
	Unsubscribe bool `json:"unsubscribe"`
}

// Rule allows or denies an action on topics. The first rule that matches decides. Rules are stored in the order
// of evaluation: by descending priority, and otherwise as given. As in Mosquitto, Literal rules for
// SubscribeOnly and Unsubscribe come before all others.
type Rule struct {
	Allow  bool   `json:"allow"`
	Action Action `json:"action"`
	// Topic is a topic filter, in which %u stands for the username and %c for the client ID.
	Topic    string `json:"topic"`
	Match    Match  `json:"match,omitempty"`
	Priority int    `json:"priority,omitempty"`
	// ClientID, if set, limits the rule to the client with that ID.
	ClientID string `json:"client_id,omitempty"`
}

// Action is what a rule applies to, or what a client requests.
type Action string

// The actions. A Request cannot have All or SubscribeOnly.
const (
	Publish       Action = "publish"        // Mosquitto's publishClientSend
	Subscribe     Action = "subscribe"      // in a rule: subscribing, and receiving the messages
	All           Action = "all"            // Publish and Subscribe
	Receive       Action = "receive"        // Mosquitto's publishClientReceive
	SubscribeOnly Action = "subscribe_only" // subscribing, without receiving: subscribeLiteral and subscribePattern
	Unsubscribe   Action = "unsubscribe"    // unsubscribeLiteral and unsubscribePattern
)

// Match is how a rule's topic is compared.
type Match string

// The ways to compare.
const (
	// Pattern compares as in an ACL file.
	Pattern Match = ""
	// Literal matches only a topic or filter with exactly the same text. If it allows Subscribe, it also
	// allows receiving what the filter matches.
	Literal Match = "literal"
	// Mosquitto compares as dynamic security does: %u and %c are placeholders only as whole levels.
	Mosquitto Match = "mosquitto"
)

// Counts are the numbers of objects in the database.
type Counts struct {
	Users  int `json:"users"`
	Groups int `json:"groups"`
	Roles  int `json:"roles"`
}

func (c *Counts) add(other Counts) {
	c.Users, c.Groups, c.Roles = c.Users+other.Users, c.Groups+other.Groups, c.Roles+other.Roles
}

// count adds n objects of the kind that a key has.
func (c *Counts) count(key string, n int) {
	switch key[:1] {
	case userPrefix:
		c.Users += n
	case groupPrefix:
		c.Groups += n
	case rolePrefix:
		c.Roles += n
	}
}
