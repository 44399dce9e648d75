package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckEdgeListener(t *testing.T) {
	t.Parallel()
	parse := func(text string) *Config {
		listener, rest, _ := strings.Cut(text, "; ")
		c, err := Parse("f", []byte("listeners: [{id: l, "+listener+"}]\n"+rest))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	const secure, mutual = "protocol: tls", "protocol: tls, tls: {verify_client: required}"
	for _, tt := range []struct {
		edge, leader, want string
		relayed            bool
	}{
		{edge: "tenant: a, address: ':1', maximum_connections: 5", leader: "tenant: a"},
		{edge: "tenant: a, anonymous: nobody", leader: "operators: true, anonymous: everybody", want: "(anonymous, operators, tenant)"},
		{leader: "operators: true", want: "(operators)"},
		{leader: "anonymous: everybody", want: "(anonymous)"},
		{leader: "anonymous: nobody"},
		{leader: "; access: {anonymous: everybody, acl_file: acl}"},
		{edge: "; access: {anonymous: nobody}", want: "(anonymous)"},
		{edge: "; access: {password_file: users}", want: "(anonymous)"},
		{edge: "; access: {password_file: users}", leader: "; access: {user_database: true}"},
		{edge: "; access: {acl_file: acl, client_ids: '%u'}", want: "(acl_file, client_ids)"},
		{edge: "; tenants: {enabled: true}", want: "(tenants.enabled)"},
		{edge: "acl_file: /a/acl", leader: "acl_file: /b/acl"},
		{edge: "acl_file: /a/acl", leader: "acl_file: /a/other", want: "(acl_file)"},
		{edge: "acl_file: /a/acl", leader: "acl_file: /b/acl}, {acl_file: /a/acl", want: "(acl_file)"},
		{edge: "acl_file: /a/public/acl", leader: "acl_file: /b/staff/acl}, {acl_file: /b/public/acl", want: "(acl_file)"},
		{edge: "acl_file: /a/public/acl", leader: "acl_file: /b/public/acl}, {acl_file: /b/staff/acl"},
		{edge: "acl_file: /a/acl", leader: "acl_file: /b/staff/acl}, {acl_file: /b/public/acl", want: "(acl_file)"},
		{edge: mutual + ", proxy_protocol: true"},
		{edge: mutual, leader: secure, relayed: true, want: "(tls.verify_client)"},
		{edge: secure, leader: mutual, want: "(tls.verify_client)"},
		{edge: "protocol: tls, tls: {ca_directory: /a, intermediate_crls: true}", leader: "protocol: tls, tls: {ca_directory: /b}"},
		{edge: "protocol: tls, tls: {ca_directory: /a}", leader: secure, relayed: true, want: "(tls.ca_directory)"},
		{edge: "protocol: tls, tls: {require_user: true}", leader: secure, want: "(tls.require_user)"},
		{edge: "backends: [ldap], username_as_client_id: true", want: "(backends, username_as_client_id)"},
		{leader: secure, want: "uses TLS"},
		{leader: "protocol: http", want: "no listener"},
	} {
		edge := parse(tt.edge)
		err := edge.CheckEdgeListener(&edge.Listeners[0], tt.relayed, parse(tt.leader).ListenerAccess())
		if (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
	edge := parse("")
	later := edge.ListenerAccess()
	later["l"].Settings["from_a_later_release"] = "true"
	if edge.CheckEdgeListener(&edge.Listeners[0], false, later) == nil {
		t.Error("a setting that the edge node does not know was ignored")
	}
}
