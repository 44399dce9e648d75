package access

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/testdb"
)

// newLDAPBroker has the LDAP users lea, who gets the roles "first" and "own", and max, who is in no group.
func newLDAPBroker(t *testing.T, settings string) (*userBroker, *testdb.Server) {
	server := testdb.LDAP(t)
	if err := server.Run(testdb.LDAPUser("lea", "pw") + testdb.LDAPUser("max", "pw") + testdb.LDAPGroup("staff", "lea")); err != nil {
		t.Fatal(err)
	}
	return newUserBroker(t, fmt.Sprintf(`ldap: {url: %q, base_dn: "ou=people,dc=example,dc=com", refresh: 1s, timeout: 1m,
		groups: [{dn: "cn=staff,ou=groups,dc=example,dc=com", roles: [first, own]}], %s}`, server.URL(), settings)), server
}

func (b *userBroker) hasAlarm(name string) bool {
	return slices.ContainsFunc(b.Alarms(), func(a apitypes.Alarm) bool { return a.Name == name })
}

func (b *userBroker) await(what string, done func() bool) {
	b.t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.t.Fatal("timed out waiting for " + what)
		}
	}
}

func TestLDAPRoles(t *testing.T) {
	t.Parallel()
	b, server := newLDAPBroker(t, "")
	lea := b.login("lea", "pw")
	if !mayPublish(lea, "lea/a") || mayPublish(lea, "max/a") || mayPublish(b.login("max", "pw"), "max/a") || lea.Subscribe("lea/in/#", 0).Failed() {
		t.Fatal("the role does not apply to exactly the members of the group")
	}
	if e, err := b.Explain(t.Context(), rest.AccessQuestion{Action: "publish", Topic: "lea/a", Username: "lea"}); err != nil || e.Rule != `role "own", rule 1` {
		t.Errorf("explanation: %+v, %v", e, err)
	}
	if !b.hasAlarm("ldap_role") {
		t.Error("the missing role raises no alarm")
	}
	b.put(&userdb.Role{Name: "first", Rules: []userdb.Rule{{Action: userdb.All, Topic: "lea/in/1"}}})
	b.server.Publish("lea/in/1", nil, false, 0)
	b.server.Publish("lea/in/2", nil, false, 0)
	if topic := lea.Message().Topic; topic != "lea/in/2" || b.hasAlarm("ldap_role") {
		t.Errorf("with the new role: received %s, alarms %v", topic, b.Alarms())
	}
	if err := server.Run("dn: cn=staff,ou=groups,dc=example,dc=com\nchangetype: delete\n"); err != nil {
		t.Fatal(err)
	}
	b.await("the loss of the role", func() bool { return !mayPublish(lea, "lea/a") })
}

func TestLDAPDisconnects(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]string{
		"deleted":      "delete",
		"disabled":     "modify\nadd: userAccountControl\nuserAccountControl: 2",
		"new password": "modify\nreplace: userPassword\nuserPassword: new\n-\nadd: pwdLastSet\npwdLastSet: 7",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, server := newLDAPBroker(t, "")
			lea, other := b.login("lea", "pw"), b.login("max", "pw")
			if err := server.Run("dn: " + testdb.LDAPUserDN("lea") + "\nchangetype: " + change + "\n"); err != nil {
				t.Fatal(err)
			}
			lea.ExpectDisconnectWithin(packets.ErrNotAuthorized, time.Minute)
			if other.Ping(); b.login("lea", "pw") != nil {
				t.Error("the user can still log in")
			}
		})
	}
}

func TestLDAPOutage(t *testing.T) {
	t.Parallel()
	b, server := newLDAPBroker(t, "admit_known: 1h")
	lea := b.login("lea", "pw")
	server.Kill()
	b.await("the alarm", func() bool { return b.hasAlarm("access_source") })
	if !mayPublish(lea, "lea/a") || !mayPublish(b.login("ann", databasePassword), "ann/a") {
		t.Error("a connected client or a local user has lost its permissions")
	}
	if b.login("max", "pw") != nil || b.login("lea", "wrong") != nil || b.login("lea", "pw") == nil {
		t.Error("only a known user with its password should be able to log in")
	}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	b.await("the end of the alarm", func() bool { return !b.hasAlarm("access_source") })
	if b.login("max", "pw") == nil {
		t.Error("logins fail after the outage")
	}
}

func TestLDAPReloadRetriesServiceAccount(t *testing.T) {
	t.Parallel()
	b, server := newLDAPBroker(t, fmt.Sprintf("bind_dn: %q, bind_password: pw", testdb.LDAPUserDN("linnet")))
	b.await("the alarm", func() bool { return strings.Contains(fmt.Sprint(b.Alarms()), "has rejected the service account") })
	if err := server.Run(testdb.LDAPUser("linnet", "pw")); err != nil {
		t.Fatal(err)
	}
	r, err := b.Prepare(b.current.Load().config)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Release()
	if err := r.Commit(); err != nil {
		t.Fatal(err)
	}
	if err := b.current.Load().databases[0].Backend().Ping(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestLDAPWithoutTLSIsReported(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]bool{"ldap://ldap.invalid": true, "ldaps://ldap.invalid": false, "ldap://127.0.0.1": false} {
		cfg, err := config.Parse("linnet.yaml", fmt.Appendf(nil, "access: {ldap: {url: %q, base_dn: dc=a}}", url))
		if err != nil {
			t.Fatal(err)
		}
		if warnings, err := warningsOf(cfg); err != nil || slices.Contains(warnings, ldapUnencrypted) != want { // Open does not connect
			t.Errorf("%s: %q, %v", url, warnings, err)
		}
	}
}

func TestLDAPRolesStayWithTheirUser(t *testing.T) {
	t.Parallel()
	server := testdb.LDAP(t)
	if err := server.Run(testdb.LDAPUser("fay", "pw") + testdb.LDAPGroup("staff", "fay")); err != nil {
		t.Fatal(err)
	}
	b := newConfiguredBroker(t, fmt.Sprintf(`listeners: [{id: memory, operators: true}]
tenants: {enabled: true, from: [jwt]}
access: {user_database: true, jwt: {secret: SECRET}, ldap: {url: %q, base_dn: "ou=people,dc=example,dc=com", timeout: 1m,
  groups: [{dn: "cn=staff,ou=groups,dc=example,dc=com", roles: [staff]}]}}`, server.URL()), "")
	b.put(&userdb.Role{Name: "staff", Rules: []userdb.Rule{{Action: userdb.SubscribeOnly, Match: userdb.Mosquitto, Topic: "$share/closed/#"}, allowAll[0]}})
	employee := b.login("fay", "pw")
	if !mayPublish(employee, "x") || mayPublish(b.login("fay", tenantToken(`,"tenant":"a"`)), "x") {
		t.Error("the role does not apply to exactly the LDAP user")
	}
	if !employee.Subscribe("$share/closed/x", 0).Failed() || employee.Subscribe("$share/open/x", 0).Failed() {
		t.Error("the role's rule about $share does not apply")
	}
}

func warningsOf(cfg *config.Config) ([]string, error) {
	server := mqtt.New(nil)
	a, err := Open(server, cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	a.Discard()
	return a.Warnings(), server.Close()
}
