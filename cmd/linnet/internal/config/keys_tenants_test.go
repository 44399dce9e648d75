package config

import (
	"strings"
	"testing"
)

func TestTenantSettingsAreValidated(t *testing.T) {
	t.Parallel()
	const fromSQL = "tenants: {enabled: true, from: [postgresql]}\naccess:\n  postgresql:\n    url: postgres://localhost/db\n"
	for text, want := range map[string]string{
		fromSQL: "a column named tenant",
		fromSQL + "    users_query: SELECT password, org AS tenant FROM u WHERE name = ${username}": "",
		fromSQL + "    users_query: SELECT * FROM u WHERE name = ${username}":                       "",
		"tenants: {enabled: true, from: [redis]}":                                                   "access.redis is not configured",
		"tenants: {enabled: true, operators: [ann]}":                                                "any client could claim",
		"listeners: [{tenant: a}]":                                                                  needsTenants,
	} {
		c, err := Parse("linnet.yaml", []byte(text))
		if err == nil {
			err = c.Validate()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
