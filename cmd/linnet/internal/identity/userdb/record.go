package userdb

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// The keys in the notebook. docs/dev/users.md specifies them.
const (
	notebook = "users"

	groupPrefix  = "g" // and the name
	indexPrefix  = "i" // and the ID of a role, group or tenant, and the key of an object that links to it
	markerPrefix = "k" // and the name
	metaKey      = "m"
	undoPrefix   = "o" // and the key of an object that an import has replaced
	rolePrefix   = "r" // and the name
	settingsKey  = "s"
	userPrefix   = "u" // and the name

	// format is raised by a release whose records an older release would misinterpret.
	format        = issuerFormat
	initialFormat = 1
	tenantFormat  = 2 // from the first user with a tenant, whose rules an older release would apply to all topics
	limitsFormat  = 3 // from the first login method or enforced group, which an older release would ignore
	issuerFormat  = 4 // from the first certificate with ByTenant, which an older release would accept on every listener
	// headerSize is the length of the version and the ID that precede the JSON of a record.
	headerSize = 16
)

func (k Kind) prefix() string {
	switch k {
	case KindUser:
		return userPrefix
	case KindGroup:
		return groupPrefix
	case KindRole:
		return rolePrefix
	}
	panic("userdb: unknown kind " + string(k))
}

// describe names the object with a key, for messages.
func describe(key string) string {
	for _, k := range []Kind{KindUser, KindGroup, KindRole} {
		if key[:1] == k.prefix() {
			return fmt.Sprintf("%s %.200q", k, key[1:])
		}
	}
	return "the settings record"
}

// endOf returns the first key after those with a prefix. Names are UTF-8, which has no byte 0xff.
func endOf(prefix string) string { return prefix + "\xff" }

func indexOf(id uint64) string { return indexPrefix + string(binary.BigEndian.AppendUint64(nil, id)) }

// meta is the state of the whole database. Every commit writes it.
type meta struct {
	Format  int    `json:"format"`
	Version uint64 `json:"version"` // the highest one in use
	Counts
	// Import is the version of an import that is not committed. Its records are invisible.
	Import uint64 `json:"import,omitempty"`
	// Undo reports that undo records may exist.
	Undo bool `json:"undo,omitempty"`
	// Deleted lists the IDs of deleted roles and groups that still have index entries.
	Deleted []uint64 `json:"deleted,omitempty"`
}

// record is the stored form of every Object.
type record struct {
	version uint64
	id      uint64 // random; tells a role or group from an earlier one with the same name

	Labels
	Hash          string    `json:"hash,omitempty"`
	Tenant        string    `json:"tenant,omitempty"`
	Operator      bool      `json:"operator,omitempty"`
	ClientID      string    `json:"client_id,omitempty"`
	Disabled      bool      `json:"disabled,omitempty"`
	ReadOnly      bool      `json:"read_only,omitempty"`
	Expires       time.Time `json:"expires,omitzero"`
	DenyWildcards bool      `json:"deny_wildcards,omitempty"`
	Rules         []Rule    `json:"rules,omitempty"`
	Roles         []link    `json:"roles,omitempty"`
	Groups        []link    `json:"groups,omitempty"`

	LoginMethod      LoginMethod `json:"login_method,omitempty"`
	SetByTenant      []string    `json:"set_by_tenant,omitempty"`
	Locked           bool        `json:"locked,omitempty"` // an operator has restricted a tenant's user; see DB.user
	CertificatesFrom time.Time   `json:"certificates_from,omitzero"`

	Certificates []Certificate `json:"certificates,omitempty"`
	Old          oldPassword   `json:"old_password,omitzero"`

	Defaults  Defaults `json:"defaults,omitzero"`
	Anonymous []link   `json:"anonymous,omitempty"` // at most one
	Enforced  []link   `json:"enforced,omitempty"`  // at most one
	Common    []link   `json:"common,omitempty"`    // at most one

	Value int64 `json:"value,omitempty"` // of a marker
}

// link is a Link with the ID of its target. It is ignored if the target is missing or has another ID.
type link struct {
	Link
	ID uint64 `json:"id"`
}

// linkList is one of a record's lists of links.
type linkList struct {
	field string
	kind  Kind
	links *[]link
}

func (r *record) linkLists() [5]linkList {
	return [...]linkList{
		{"roles", KindRole, &r.Roles},
		{"groups", KindGroup, &r.Groups},
		{"anonymous_group", KindGroup, &r.Anonymous},
		{"common_group", KindGroup, &r.Common},
		{"enforced_group", KindGroup, &r.Enforced},
	}
}

// linkedIDs returns the IDs under which a record is in the index. r may be nil.
func (r *record) linkedIDs() (ids []uint64) {
	if r != nil {
		for _, l := range slices.Concat(r.Roles, r.Groups) {
			ids = append(ids, l.ID)
		}
		if r.Tenant != "" {
			ids = append(ids, tenantID(r.Tenant))
		}
	}
	return ids
}

// sort puts the rules and links in the order of evaluation.
func (r *record) sort() {
	rank := func(rule *Rule) int {
		if rule.Match == Literal && (rule.Action == SubscribeOnly || rule.Action == Unsubscribe) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(r.Rules, func(a, b Rule) int {
		return cmp.Or(cmp.Compare(rank(&a), rank(&b)), cmp.Compare(b.Priority, a.Priority))
	})
	for _, links := range [][]link{r.Roles, r.Groups} {
		slices.SortFunc(links, func(a, b link) int { return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.Name, b.Name)) })
	}
}

func (r *record) encode() ([]byte, error) {
	text, err := json.Marshal(r)
	raw := binary.BigEndian.AppendUint64(make([]byte, 0, headerSize+len(text)), r.version)
	return append(binary.BigEndian.AppendUint64(raw, r.id), text...), err
}

// header returns the version and ID of a stored record, or zeros if there is none.
func header(raw []byte) (version, id uint64) {
	if len(raw) < headerSize {
		return 0, 0
	}
	return binary.BigEndian.Uint64(raw), binary.BigEndian.Uint64(raw[8:])
}

// decode parses a stored record. It returns nil for an object that does not exist; the settings always do.
func decode(key string, raw []byte) (*record, error) {
	switch {
	case raw == nil && key == settingsKey:
		return &record{version: initialVersion, Defaults: Defaults{Unsubscribe: true}}, nil
	case raw == nil:
		return nil, nil
	}
	r := new(record)
	r.version, r.id = header(raw)
	if err := json.Unmarshal(raw[min(headerSize, len(raw)):], r); err != nil {
		return nil, fmt.Errorf("%s is damaged in the store: %w", describe(key), err)
	}
	return r, nil
}

// initialVersion is the version of an empty database and its settings.
const initialVersion = 1

// getter returns a stored record, or nil if there is none.
type getter func(key string) ([]byte, error)

// resolve decodes a record, and drops its links to deleted roles and groups.
func (get getter) resolve(key string, raw []byte) (*record, error) {
	r, err := decode(key, raw)
	if r == nil {
		return nil, cmp.Or(err, fmt.Errorf("%s %w", describe(key), ErrNotFound))
	}
	for _, list := range r.linkLists() {
		*list.links = slices.DeleteFunc(*list.links, func(l link) bool {
			target, failed := get(list.kind.prefix() + l.Name)
			_, id := header(target)
			err = cmp.Or(err, failed)
			return id != l.ID
		})
	}
	return r, err
}

// fetch reads an object. as converts its record.
func fetch[T any](get getter, key string, as func(r *record, name string) *T) (*T, error) {
	raw, err := get(key)
	if err != nil {
		return nil, err
	}
	r, err := get.resolve(key, raw)
	if err != nil {
		return nil, err
	}
	return as(r, key[1:]), nil
}

func storedLinks(links []Link) (stored []link) {
	for _, l := range links {
		stored = append(stored, link{Link: l})
	}
	return stored
}

func plainLinks(stored []link) (links []Link) {
	for _, l := range stored {
		links = append(links, l.Link)
	}
	return links
}

func (u *User) version() *uint64     { return &u.Version }
func (g *Group) version() *uint64    { return &g.Version }
func (r *Role) version() *uint64     { return &r.Version }
func (s *Settings) version() *uint64 { return &s.Version }

func (u *User) record() (string, *record) {
	return userPrefix + u.Name, &record{
		Labels: u.Labels, Hash: u.PasswordHash, ClientID: u.ClientID, Disabled: u.Disabled, ReadOnly: u.ReadOnly, Expires: u.Expires.UTC(),
		Rules: slices.Clone(u.Rules), Roles: storedLinks(u.Roles), Groups: storedLinks(u.Groups), Tenant: u.Tenant, Operator: u.Operator,
		LoginMethod: u.LoginMethod, CertificatesFrom: u.CertificatesFrom.UTC(),
	}
}

func (r *record) user(name string) *User {
	return &User{
		Name: name, Labels: r.Labels, PasswordHash: r.Hash, ClientID: r.ClientID, Disabled: r.Disabled, ReadOnly: r.ReadOnly, Expires: r.Expires,
		Rules: r.Rules, Roles: plainLinks(r.Roles), Groups: plainLinks(r.Groups), Tenant: r.Tenant, Operator: r.Operator, Version: r.version,
		LoginMethod: r.LoginMethod, SetByTenant: r.SetByTenant, CertificatesFrom: r.CertificatesFrom, Certificates: r.Certificates,
		OldPasswordUntil: r.Old.validUntil(),
	}
}

func (g *Group) record() (string, *record) {
	return groupPrefix + g.Name, &record{Labels: g.Labels, Roles: storedLinks(g.Roles)}
}

func (r *record) group(name string) *Group {
	return &Group{Name: name, Labels: r.Labels, Roles: plainLinks(r.Roles), Version: r.version}
}

func (r *Role) record() (string, *record) {
	return rolePrefix + r.Name, &record{Labels: r.Labels, Rules: slices.Clone(r.Rules), DenyWildcards: r.DenyWildcards}
}

func (r *record) role(name string) *Role {
	return &Role{Name: name, Labels: r.Labels, Rules: r.Rules, DenyWildcards: r.DenyWildcards, Version: r.version}
}

func (s *Settings) record() (string, *record) {
	optional := func(name string) []link {
		if name == "" {
			return nil
		}
		return []link{{Name: name}}
	}
	return settingsKey, &record{Defaults: s.Defaults, Anonymous: optional(s.AnonymousGroup), Common: optional(s.CommonGroup), Enforced: optional(s.EnforcedGroup)}
}

func (r *record) settings(string) *Settings {
	name := func(links []link) string {
		if len(links) == 0 {
			return ""
		}
		return links[0].Name
	}
	return &Settings{Defaults: r.Defaults, AnonymousGroup: name(r.Anonymous), CommonGroup: name(r.Common), EnforcedGroup: name(r.Enforced), Version: r.version}
}
