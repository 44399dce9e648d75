package config

import (
	"strings"
	"testing"
	"time"
)

func parsedForDrift(t *testing.T, text string, changes StoredChanges, environ ...string) *Config {
	t.Helper()
	c, err := Parse("f", []byte(text), environ...)
	if err == nil {
		c, err = c.WithStored(changes, func(*Config) error { return nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestDriftFrom(t *testing.T) {
	t.Setenv("DRIFT", "s3cret")
	for _, tt := range []struct{ inEffect, file, want string }{
		{"rules: [{name: a, enabled: true}]", "rules: [{name: a}]", ""},
		{"limits: {maximum_clients: 7}", "limits: {maximum_clients: 5}", "limits.maximum_clients: 7 in effect, 5 in the files"},
		{"rules: [{name: a}, {name: b}]", "rules: [{name: b}]", "rules/a: (present) in effect, (absent)"},
		{"rules: [{name: a}, {name: b}]", "rules: [{name: b}, {name: a}]", "rules (order): a, b in effect, b, a"},
		{"", "webhooks: [{url: 'http://a/?k=s3cret'}]", "webhooks[0]: (absent) in effect"},
		{"admin: {users: [{name: a, password: s3cret1}]}", "admin: {users: [{name: a, password: s3cret2}]}", "admin.users/a password: ***"},
		{"bridges: [{name: a, http: {url: 'http://u:s3cret@a/?k=s3cret', headers: ['X-Key: s3cret']}}]", "bridges: [{name: a}]", "http.url"},
		{"rules: [{name: a}]", "rules: [{name: a, when: !env '${DRIFT}'}]", "rules/a when: ***"},
	} {
		got := parsedForDrift(t, tt.inEffect, nil).DriftFrom(parsedForDrift(t, tt.file, nil)).Text(9)
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") || strings.Contains(got, "s3cret") {
			t.Errorf("%s: got %q, want %q", tt.inEffect, got, tt.want)
		}
	}
}

// afterDeployments makes a change with the first file, and then deploys the others.
func afterDeployments(t *testing.T, s StoredChange, files ...string) *Config {
	t.Helper()
	c, err := parsedForDrift(t, files[0], nil).Edit(time.Time{}, s)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files[1:] {
		c = parsedForDrift(t, file, c.Stored())
	}
	return c
}

func TestExplicitDefaultIsAnEdit(t *testing.T) {
	t.Parallel()
	const implicit, explicit = "rules: [{name: a}]", "rules: [{name: a, enabled: true}]"
	s := StoredChange{Key: "rules", Name: "a", Text: "{name: a, enabled: false, when: x}"}
	if c := afterDeployments(t, s, implicit, explicit, implicit); !c.Rules[0].Enabled || c.Rules[0].When != "x" || len(c.OverriddenChanges()) != 1 {
		t.Errorf("got %+v, and %v is overridden", c.Rules, c.OverriddenChanges())
	}
	if afterDeployments(t, s, explicit, explicit).Rules[0].Enabled {
		t.Error("an unchanged file has overridden the change")
	}
	of06 := afterDeployments(t, s, implicit).Stored()
	of06[0].Omitted = nil
	if parsedForDrift(t, explicit, parsedForDrift(t, explicit, of06).Stored()).Rules[0].Enabled {
		t.Error("the upgrade has changed a value")
	}
	if !parsedForDrift(t, explicit, parsedForDrift(t, implicit, of06).Stored()).Rules[0].Enabled {
		t.Error("an edit after the upgrade has no effect")
	}
}

// A password that the API has replaced, or an account that it has deleted, does not return with a regenerated file.
func TestRegeneratedFileRestoresNoAccount(t *testing.T) {
	t.Parallel()
	const none, old, regenerated = "admin: {users: []}", "admin: {users: [{name: a, password: old}]}", "admin: {users: [{name: a, password: salted}]}"
	for name, tt := range map[string]struct {
		change string // "" deletes the account
		files  []string
		want   string // the password in effect
	}{
		"unchanged file":        {"{name: a, password: new}", []string{old, old}, "new"},
		"regenerated file":      {"{name: a, password: new}", []string{old, regenerated, old, regenerated}, "new"},
		"removed from the file": {"{name: a, password: new}", []string{old, regenerated, none}, ""},
		"deleted":               {"", []string{old, regenerated, old}, ""},
	} {
		c := afterDeployments(t, StoredChange{Key: string(AccountList), Name: "a", Text: tt.change, Deleted: tt.change == ""}, tt.files...)
		got := ""
		if len(c.Admin.Users) > 0 {
			got = c.Admin.Users[0].Password.Inline()
		}
		if _, conflicts := c.AccountDefinedAt("a"); got != tt.want || conflicts != (got != "") {
			t.Errorf("%s: the password is %q, want %q; conflicts: %t", name, got, tt.want, conflicts)
		}
		if d := parsedForDrift(t, string(c.Text()), c.WithoutOverridden()).DriftFrom(c); !d.IsEmpty() {
			t.Errorf("%s: accepting the overridden changes leaves %v", name, d)
		}
	}
}

func TestWithVersionKeepsVariablesAndFlags(t *testing.T) {
	t.Parallel()
	c := parsedForDrift(t, "rules: [{name: a}]", nil, "LINNET_RULES_0_WHEN=x").WithoutStored()
	done := c.TrackFlags()
	c.Limits.MaximumClients = 9
	done()
	got, err := c.WithVersion([]byte("rules: [{name: a}, {name: b}]\nlimits: {maximum_clients: 5}"))
	if err != nil {
		t.Fatal(err)
	}
	if d := got.DriftFrom(parsedForDrift(t, "rules: [{name: a, when: x}, {name: b}]\nlimits: {maximum_clients: 9}", nil)); !d.IsEmpty() {
		t.Error(d.Text(9))
	}
}
