package config

import (
	"slices"

	"github.com/linnetmq/linnet/mqtt"
)

// DynamicSecurity configures the API of Mosquitto's dynamic security plugin.
type DynamicSecurity struct {
	Enabled           bool
	Import            string
	AdminPasswordFile string
	Tenant            string // of the users that createClient adds
}

func (d *DynamicSecurity) keys() Keys {
	return Keys{
		{"enabled", Boolean(&d.Enabled, false), "Accept commands on $CONTROL/dynamic-security/v1 from clients that a rule in the user database " +
			"allows to publish there. Requires user_database."},
		{"import", without(committed, File(&d.Import, "")), "Mosquitto's dynamic-security.json, which is imported into the user database once and never written. If it " +
			"does not exist and the database is empty, Mosquitto's default users and roles are created."},
		{"admin_password_file", without(committed, File(&d.AdminPasswordFile, "")), "File whose first line is the password of the user admin, who is created if the " +
			"database is empty and there is no file to import. Default: the environment variable MOSQUITTO_DYNSEC_PASSWORD."},
		{"tenant", Checked(&d.Tenant, "", "a tenant name", mqtt.ValidTenantName), "Tenant of the users that createClient adds, unless the command " +
			"has the field tenant or operator. Requires tenants.enabled."},
	}
}

// dynamicSecurity refuses the settings with which commands could not be authorized or kept private.
func (v *validation) dynamicSecurity() {
	const key = "access.dynamic_security.enabled"
	a := &v.c.Access
	switch users, rights := a.Order.Asked(); {
	case !a.DynamicSecurity.Enabled:
	case a.DynamicSecurity.Tenant != "" && !v.c.Tenants.Enabled:
		v.add("access.dynamic_security.tenant", needsTenants)
	case !a.UserDatabase:
		v.add(key, "dynamic security manages the user database; set access.user_database to true")
	case !slices.Contains(users, UserDatabase) || !slices.Contains(rights, UserDatabase):
		v.add(key, "dynamic security manages the user database; list user_database in access.order.users and access.order.rights")
	case !v.c.Capabilities.ControlTopicsReserved:
		v.add(key, "commands contain passwords; set capabilities.control_topics_reserved to true")
	}
}
