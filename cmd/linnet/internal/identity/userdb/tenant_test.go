package userdb

import (
	"slices"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
)

func TestUsersOfTenants(t *testing.T) {
	t.Parallel()
	db := newDB(t, &Role{Name: "device"}, &User{Name: "root", Operator: true})
	wantFormat := func(want int) {
		t.Helper()
		if m, err := db.readMeta(); err != nil || m.Format != want {
			t.Errorf("format %d, %v; want %d", m.Format, err, want)
		}
	}
	want := func(q Query, want ...string) {
		t.Helper()
		if got := names(t, db.Users(t.Context(), q)); !slices.Equal(got, want) {
			t.Errorf("%+v: got %q, want %q", q, got, want)
		}
	}
	wantFormat(initialFormat)
	put(t, db, &User{Name: "a", Tenant: "acme", Roles: links("device")}, &User{Name: "b", Tenant: "acme"}, &User{Name: "c", Tenant: "acme2", Roles: links("device")})
	wantFormat(tenantFormat)
	want(Query{Tenant: "acme"}, "a", "b")
	want(Query{Tenant: "acme", Role: "device"}, "a")
	put(t, db, &User{Name: "b", Tenant: "acme2"})
	want(Query{Tenant: "acme"}, "a")

	_, err := db.Import(t.Context(), nil, func(tx *Tx) error {
		for i := range batchObjects + 1 {
			must(t, tx.Put(&User{Name: device(i), Tenant: "acme"}))
		}
		return nil
	})
	must(t, err)
	must(t, db.DeleteTenant(t.Context(), "acme"))
	must(t, db.DeleteTenant(t.Context(), ""))
	want(Query{}, "b", "c", "root")
	if n := records(t, db, indexPrefix); n != 3 {
		t.Errorf("%d index entries, want 3", n)
	}
	if Validate(&User{Name: "x", Tenant: "acme", Operator: true}) == nil {
		t.Error("an operator can have a tenant")
	}
}

func TestReserved(t *testing.T) {
	t.Parallel()
	db := newDB(t, &Role{Name: "r", Rules: []Rule{
		{Allow: true, Action: All, Topic: "billing/open/#"}, {Action: Publish, Topic: "billing/#"}, {Action: Subscribe, Topic: "keys/${username}/private"},
	}}, &Group{Name: "g", Roles: links("r")}, &Settings{EnforcedGroup: "g"})
	for filter, want := range map[string][2]bool{ // for Publish and Receive
		"billing/plan": {true, false}, "billing/open/+": {}, "+/#": {true, true}, "keys/ann/private": {false, true}, "keys/ann/public": {},
		"$sparkplug/certificates/keys/ann/private": {false, true}, "$sparkplug/certificates/keys/ann/public": {},
	} {
		if got := [2]bool{db.Reserved(Publish, filter), db.Reserved(Receive, filter)}; got != want {
			t.Errorf("%s: got %v, want %v", filter, got, want)
		}
	}
}

func TestMovedUserHasNoPermissionsInItsFormerTenant(t *testing.T) {
	t.Parallel()
	db := newDB(t, &User{Name: "a", Tenant: "new", Rules: []Rule{{Allow: true, Action: Receive, Topic: "#"}}})
	for tenant, want := range map[string]mqtt.Decision{"new": mqtt.Allow, "former": mqtt.Deny} {
		if d, err := db.Try(Request{Username: "a", Action: Receive, Topic: "x", tenant: tenant}, nil); err != nil || d.Result != want {
			t.Errorf("%s: %+v, %v", tenant, d, err)
		}
	}
}
