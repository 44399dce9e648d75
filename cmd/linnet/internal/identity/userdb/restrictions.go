package userdb

import (
	"fmt"
	"slices"
)

// restrictionFields are the fields of a user that only an operator can change once an operator has set them.
var restrictionFields = []struct {
	name  string
	equal func(a, b *User) bool
}{
	{"disabled", func(a, b *User) bool { return a.Disabled == b.Disabled }},
	{"expires", func(a, b *User) bool { return a.Expires.Equal(b.Expires) }},
	{"read_only", func(a, b *User) bool { return a.ReadOnly == b.ReadOnly }},
}

// restrictions returns the names of the restrictionFields that are set.
func (u *User) restrictions() (names []string) {
	var unrestricted User
	for _, f := range restrictionFields {
		if !f.equal(u, &unrestricted) {
			names = append(names, f.name)
		}
	}
	return names
}

// user converts a record. Restrictions that were stored without their author count as the tenant's, which could change
// them at that time.
func (db *DB) user(r *record, name string) *User {
	u := r.user(name)
	if r.Tenant != "" && !r.Locked && db.unlockedVersion != nil && r.version <= db.unlockedVersion() {
		u.SetByTenant = u.restrictions()
	}
	return u
}

// RestrictAsTenant prepares a user for a write by its tenant, and sets SetByTenant. It returns an error if the write
// would change one of the operator's restrictions.
func (u *User) RestrictAsTenant(previous *User) error {
	var unrestricted User
	u.SetByTenant, u.byTenant = nil, true
	for _, f := range restrictionFields {
		locked := !f.equal(previous, &unrestricted) && !slices.Contains(previous.SetByTenant, f.name)
		if locked && !f.equal(u, previous) {
			return fmt.Errorf("cannot change the field %s, which the broker's operator has set", f.name)
		}
		if !locked && !f.equal(u, &unrestricted) {
			u.SetByTenant = append(u.SetByTenant, f.name)
		}
	}
	return nil
}

// tenantsRestrictions returns SetByTenant without the fields that an operator's write changes. previous may be nil.
func (u *User) tenantsRestrictions(previous *record) (names []string) {
	for _, f := range restrictionFields {
		if slices.Contains(u.SetByTenant, f.name) && (u.byTenant || previous == nil || f.equal(u, previous.user(u.Name))) {
			names = append(names, f.name)
		}
	}
	return names
}

// Disable disables a user. If an operator writes it, the tenant cannot enable it, even if it had disabled it itself.
func (u *User) Disable() {
	u.Disabled = true
	u.SetByTenant = slices.DeleteFunc(u.SetByTenant, func(name string) bool { return name == "disabled" })
}
