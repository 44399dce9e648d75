package config

import "slices"

// DynamicSecurity configures the API of Mosquitto's dynamic security plugin.
type DynamicSecurity struct {
	Enabled           bool
	Import            string
	AdminPasswordFile string
}

func (d *DynamicSecurity) keys() Keys {
	return Keys{
		{"enabled", restart, Boolean(&d.Enabled, false), "Accept commands on $CONTROL/dynamic-security/v1 from clients that a rule in the user database " +
			"allows to publish there. Requires user_database."},
		{"import", restart, File(&d.Import, ""), "Mosquitto's dynamic-security.json, which is imported into the user database once and never written. If it " +
			"does not exist and the database is empty, Mosquitto's default users and roles are created."},
		{"admin_password_file", restart, File(&d.AdminPasswordFile, ""), "File whose first line is the password of the user admin, who is created if the " +
			"database is empty and there is no file to import. Default: the environment variable MOSQUITTO_DYNSEC_PASSWORD."},
	}
}

// dynamicSecurity refuses the settings with which commands could not be authorized or kept private.
func (v *validation) dynamicSecurity() {
	const key = "access.dynamic_security.enabled"
	a := &v.c.Access
	switch users, rights := a.Order.Asked(); {
	case !a.DynamicSecurity.Enabled:
	case !a.UserDatabase:
		v.add(key, "dynamic security manages the user database; set access.user_database to true")
	case !slices.Contains(users, UserDatabase) || !slices.Contains(rights, UserDatabase):
		v.add(key, "dynamic security manages the user database; list user_database in access.order.users and access.order.rights")
	case !v.c.Capabilities.ControlTopicsReserved:
		v.add(key, "commands contain passwords; set capabilities.control_topics_reserved to true")
	}
}
