package access

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/clientcert"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/testdb"
)

func currentToken(tenant string) string {
	return tenantToken(fmt.Sprintf(`,"tenant":%q,"iat":%d`, tenant, time.Now().Unix()))
}

// currentCertificate returns a certificate of the organization a, backdated as by "linnet certs".
func currentCertificate(name string) *x509.Certificate {
	cert := &x509.Certificate{Subject: pkix.Name{CommonName: name, Organization: []string{"a"}}, NotAfter: time.Now().Add(time.Hour)}
	clientcert.SetIssued(cert, time.Now())
	return cert
}

// wantAccepted checks the result of a login, disconnects, and lets a second pass.
func (b *userBroker) wantAccepted(what string, c *mqtttest.Client, want bool) {
	b.t.Helper()
	if (c != nil) != want {
		b.t.Errorf("%s: accepted = %t", what, c != nil)
	}
	if c != nil {
		c.Close()
	}
	<-time.After(time.Second)
}

func TestTokensOfADeletedTenant(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ listener, tenants string }{
		"adopted": {}, "on login": {tenants: "create_on_login: true"}, "listener": {listener: "tenant: a"},
		"same customer": {tenants: "create_on_login: true, accept_old_credentials: [a]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newConfiguredBroker(t, "listeners: [{id: memory, "+tc.listener+"}]\naccess: {jwt: {secret: SECRET}}\ntenants: {enabled: true, from: [jwt], "+tc.tenants+"}", "")
			old, same := []string{currentToken("a"), tenantToken(`,"tenant":"a","iat":1`), tenantToken(`,"tenant":"a"`)}, name == "same customer"
			for _, token := range old {
				b.wantAccepted(name+", before", b.login("fay", token), true)
			}
			if b.expect("DELETE /tenants/a", "", ""); !same {
				b.expect("POST /tenants", `{"name":"a"}`, "a deleted tenant's")
			}
			if b.applyTenants(); name == "adopted" {
				b.expect("POST /tenants", `{"name":"a","adopt":true}`, "active")
			}
			for _, token := range old {
				b.wantAccepted(name+", old token", b.login("fay", token), same)
				b.wantAccepted(name+", new token", b.login("fay", currentToken("a")), true)
			}
		})
	}
}

func TestReloadStopsAcceptingOldCredentials(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const text = "listeners: [{id: memory}]\naccess: {jwt: {secret: SECRET}}\ntenants: {enabled: true, from: [jwt], create_on_login: true, accept_old_credentials: [%s]}"
		b := newConfiguredBroker(t, fmt.Sprintf(text, "a"), "")
		b.expect("DELETE /tenants/a", "", "")
		b.login("fay", tenantToken(`,"tenant":"a","iat":1`), withID("old"))
		b.login("fay", currentToken("a"), withID("new"))
		for _, accepted := range []string{"a, b", "b"} {
			b.reload(fmt.Sprintf(text, accepted))
			synctest.Wait()
			if old, current := b.isConnected("@a/old"), b.isConnected("@a/new"); old != (accepted != "b") || !current {
				t.Errorf("with [%s]: the old token is connected: %t, the new one: %t", accepted, old, current)
			}
		}
	})
}

func TestCertificatesOfADeletedTenant(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		listener string
		entersA  bool
	}{{"tls: {CERTS, tenant_from: organization}", true}, {"tenant: a, tls: {CERTS}", true}, {"tenant: b, tls: {CERTS}", false}} {
		synctest.Test(t, func(t *testing.T) {
			factory := currentCertificate("pump")
			factory.NotBefore = time.Now().AddDate(-1, 0, 0)
			old := []*x509.Certificate{factory, currentCertificate("pump")}
			b := newConfiguredBroker(t, "listeners: [{id: memory, protocol: tls, "+tc.listener+"}, {protocol: tls, address: ':1', tls: {CERTS, tenant_from: organization}}]"+withTenants, "")
			tryOld := func(when string, want bool) {
				for _, cert := range old {
					b.wantAccepted(tc.listener+when, b.present(cert), want)
				}
			}
			tryOld(", before", tc.entersA)
			b.expect("DELETE /tenants/a", "", "")
			fresh := currentCertificate("pump")
			tryOld(", deleted", false)
			b.expect("POST /tenants", `{"name":"a","adopt":true}`, "active")
			tryOld(", reused", false)
			b.wantAccepted(tc.listener+", new", b.present(fresh), tc.entersA)
		})
	}
}

func TestCertificatesOfADeletedUser(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, steps string // after it was a user of a
		want        bool
	}{
		{"pump", "delete a", false},
		{"pump", "b", true},
		{"pump", "delete b", false},
		{"pump", "delete b delete b", false},
		{"pump", "delete operator", false},
		{"pump", "replace b", false},
		{"pump", "replace a", false},
		{"pump@a", "delete a", true},
		{"pump@a", "replace a", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			old := currentCertificate(tc.name)
			b := newConfiguredBroker(t, "listeners: [{id: memory, protocol: tls, operators: true, tls: {CERTS}}]\naccess: {user_database: true}"+withTenants, "")
			for step := range strings.FieldsSeq("a " + tc.steps) {
				switch <-time.After(time.Second); step {
				case "delete":
					b.expect("DELETE /user-database/users/"+tc.name, "", "")
				case "replace":
					b.expect("DELETE /tenants/a", "", "")
					b.expect("POST /tenants", `{"name":"a"}`, "active")
				case "operator":
					b.put(&userdb.User{Name: tc.name, Operator: true})
				default:
					b.put(&userdb.User{Name: tc.name, Tenant: step})
				}
			}
			b.wantAccepted(fmt.Sprint(tc), b.present(old), tc.want)
			b.wantAccepted(fmt.Sprint(tc, " new"), b.present(currentCertificate(tc.name)), true)
		})
	}
}

// wantRuleWarning checks that the rule for cameras/* was reported exactly once.
func (b *userBroker) wantRuleWarning() {
	b.t.Helper()
	if log := b.logged.String(); strings.Count(log, "literal topic") != 1 || !strings.Contains(log, "literal topic cameras/*") {
		b.t.Errorf("want one warning about the rule:\n%s", log)
	}
}

func TestTokenRuleThatNeverMatches(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, "listeners: [{id: memory}]\naccess: {jwt: {secret: SECRET}}", "")
	for range 2 {
		b.login("fay", tenantToken(`,"acl":{"pub":["cameras/*","own/${username}","eq *"]}`)).Close()
	}
	b.wantRuleWarning()
}

// The database's user fay belongs to tenant a. MySQL has the same code as PostgreSQL, and takes longer to start.
func TestEqualNamesInDatabases(t *testing.T) {
	t.Parallel()
	settings := map[string]string{
		"redis": "layout: emqx",
		"postgresql": `users_query: "SELECT 'secret' AS password, 'a' AS tenant WHERE 'fay' = ${username}", ` +
			`rights_query: "SELECT 'allow' AS permission, 'all' AS action, topic FROM (VALUES ('granted'), ('cameras/*')) AS r (topic) WHERE 'fay' = ${username}"`,
	}
	for _, d := range testdb.All() {
		if settings[d.Name] == "" {
			continue
		}
		t.Run(d.Name, func(t *testing.T) {
			t.Cleanup(d.End)
			if d.Use(t); d.Name == "redis" {
				if err := d.Run("HSET\nmqtt_user:fay\npassword_hash\nsecret\ntenant\na", "HSET\nmqtt_acl:fay\ngranted\nall\ncameras/*\nall"); err != nil {
					t.Fatal(err)
				}
			}
			b := newConfiguredBroker(t, fmt.Sprintf("listeners: [{id: memory}]\ntenants: {enabled: true, from: [jwt, %s]}\n"+
				"access: {user_database: true, jwt: {secret: SECRET}, %[1]s: {url: %[2]q, password_hash: plain, %[3]s}, order: {users: [jwt, user_database, %[1]s]}}", d.Name, d.URL(), settings[d.Name]), "")
			check := func(what, password string, want bool) {
				c := b.login("fay", password)
				if c == nil || mayPublish(c, "granted") != want || c.Subscribe("granted", 0).Failed() == want {
					t.Fatalf("%s: connected %t; want the user's permissions: %t", what, c != nil, want)
				}
				c.Close()
			}
			check("a token of b", currentToken("b"), false)
			check("its password", "secret", true)
			check("a token of a", currentToken("a"), true)
			check("a token of b, with the user cached", currentToken("b"), false)
			b.put(&userdb.User{Name: "fay", Tenant: "b", PasswordHash: databaseHash})
			check("a built-in user of b", databasePassword, false)
			b.wantRuleWarning()
		})
	}
}

func TestNewUserRefusesOnlyOlderCertificates(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const text = "listeners: [{id: memory, protocol: tls, tls: {CERTS}}]\naccess: {user_database: true}" + withTenants
		b, older := newConfiguredBroker(t, text, ""), currentCertificate("pump")
		b.wantAccepted("without a user", b.present(older), false)
		newer := currentCertificate("pump")
		expect := func(what string, wantOlder, wantNewer bool) {
			t.Helper()
			b.wantAccepted(what+", older", b.present(older), wantOlder)
			b.wantAccepted(what+", newer", b.present(newer), wantNewer)
		}
		for _, what := range []string{"added", "replaced"} {
			b.put(&userdb.User{Name: "pump", Tenant: "a", PasswordHash: databaseHash})
			expect(what, false, true)
		}
		b.expect("GET /user-database/users/pump", "", `{"username":"pump","tenant":"a","has_password":true}`)
		export := b.call("GET /user-database/export", "")
		b = newConfiguredBroker(t, text, "")
		b.expect("POST /user-database/import", export[strings.Index(export, "{"):], "refuses certificates from before")
		expect("imported", false, true)
		export = b.call("GET /user-database/export?format=csv", "")
		b = newConfiguredBroker(t, text, "")
		b.expect("POST /user-database/import", export[strings.Index(export, "username,"):], "refuses certificates from before")
		expect("imported from CSV", false, true)
		const importAny = "POST /user-database/import?login_method=any"
		exportOf04 := `{"user":{"username":"pump","tenant":"a","password_hash":"` + databaseHash + `"}}`
		b.expect(importAny, exportOf04, `"replaced":{"users":1`)
		expect("an existing user imported with a method", true, true)
		b = newConfiguredBroker(t, text, "")
		b.expect(importAny, exportOf04, `"created":{"users":1`)
		expect("a new user imported with a default method", true, true)
		for _, method := range []userdb.LoginMethod{userdb.ByPassword, userdb.AnyMethod} {
			b.put(&userdb.User{Name: "pump", Tenant: "a", PasswordHash: databaseHash, LoginMethod: method})
			expect(string(method), !method.Limited(), !method.Limited())
		}
	})
}
