package config

import "slices"

// Order specifies which authentication and authorization backends are consulted, and in what order.
type Order struct {
	Users, Rights []string // by their keys; none: all, in the usual order
	Otherwise     string   // allow or deny
}

// UserDatabase is the key of the built-in user database.
const UserDatabase = "user_database"

// The keys of the sources, in the order in which they are usually asked.
var (
	userSources   = []string{"jwt", "password_file", UserDatabase, "ledger_file", "postgresql", "mysql", "redis", "http", "ldap"}
	rightsSources = []string{UserDatabase, "acl_file", "ledger_file", "postgresql", "mysql", "redis", "http", "ldap"}
)

// Given reports whether anything differs from the usual order.
func (o *Order) Given() bool { return len(o.Users)+len(o.Rights) > 0 || o.Otherwise == "allow" }

// Asked returns the keys of the sources to ask, if they are configured.
func (o *Order) Asked() (users, rights []string) {
	users, rights = o.Users, o.Rights
	if len(users) == 0 {
		users = userSources
	}
	if len(rights) == 0 {
		rights = rightsSources
	}
	return users, rights
}

func (o *Order) keys() Keys {
	users := append(slices.Clone(userSources), None)
	return Keys{
		{"users", Words(&o.Users, Either(users), oneOf(users...)), "Backends used for authentication, in order. Backends that are not listed are skipped. Default: all."},
		{
			"rights", Words(&o.Rights, Either(rightsSources), oneOf(rightsSources...)),
			"Backends used for authorization, in order, after any permissions returned at login. Backends that are not listed are skipped. Default: all.",
		},
		{"otherwise", Choice(&o.Otherwise, "deny", "deny", "allow"), "Result of a PUBLISH or SUBSCRIBE that no backend allows or denies."},
	}
}

// configuredBackends returns the keys of the backends that are configured.
func (v *validation) configuredBackends() map[string]bool {
	a := &v.c.Access
	has := map[string]bool{None: true, UserDatabase: a.UserDatabase, "password_file": a.PasswordFile != "", "acl_file": a.ACLFile != "", "ledger_file": a.LedgerFile != ""}
	for i := range v.c.Listeners {
		l := &v.c.Listeners[i]
		has["password_file"], has["acl_file"] = has["password_file"] || l.PasswordFile != "", has["acl_file"] || l.ACLFile != ""
	}
	for _, d := range a.databases() {
		has[d.key.Name] = d.given
	}
	return has
}

// order refuses the names of sources that are not there.
func (v *validation) order() {
	a, has := &v.c.Access, v.configuredBackends()
	for _, name := range slices.Concat(a.Order.Users, a.Order.Rights) {
		if !has[name] {
			v.add("access.order", "%s is listed but not configured; set access.%s, or remove it from the list", name, name)
		}
	}
	if a.InitialUsersFile != "" && !a.UserDatabase {
		v.add("access.initial_users_file", "requires access.user_database; set that to true, or remove this setting")
	}
	if len(a.Order.Users) > 1 && slices.Contains(a.Order.Users, None) {
		v.add("access.order.users", "none cannot be combined with other entries")
	}
}
