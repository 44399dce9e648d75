package access

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/dynsec"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/testcert"
)

// newConfiguredBroker has the tenants a and b if the configuration enables tenants. In it, CERTS stands for the
// settings of mTLS, and OTHERCA for the same with another CA. The password file DIR/users has fay.
func newConfiguredBroker(t *testing.T, text, acl string) *userBroker {
	t.Helper()
	return newBrokerWithOptions(t, new(mqtt.Options), text, acl)
}

func newBrokerWithOptions(t *testing.T, o *mqtt.Options, text, acl string) *userBroker {
	t.Helper()
	dir := t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.WriteFile(filepath.Join(dir, "users"), []byte("fay:"+fileHash+"\n"), 0o600))
	check(os.WriteFile(filepath.Join(dir, "acl"), []byte(acl), 0o600))
	settings := func(name string) string {
		cert, key := testcert.Local().Write(dir, name)
		return fmt.Sprintf("cert_file: %[1]s, key_file: %[2]s, client_ca_file: %[1]s, verify_client: optional, identity: common_name", cert, key)
	}
	replacer := strings.NewReplacer("DIR", dir, "CERTS", settings("one"), "OTHERCA", settings("two"), "SECRET", tokenSecret)
	text = replacer.Replace("data_dir: DIR\n" + text)
	cfg, err := config.Parse("linnet.yaml", []byte(text))
	check(err)
	check(cfg.Validate())
	o.Tenants = cfg.Tenants.Enabled
	server := mqtt.New(o)
	b := &userBroker{t: t, memory: listeners.NewMemory("memory")}
	b.expand = replacer.Replace
	b.policy, err = addPolicy(server, cfg, slog.New(slog.NewTextHandler(&b.logged, nil)))
	check(err)
	check(server.AddListener(b.memory))
	check(server.Serve())
	t.Cleanup(func() { server.Close(); b.Close() })
	if cfg.Tenants.Enabled {
		check(errors.Join(b.ensureTenant(t.Context(), "a"), b.ensureTenant(t.Context(), "b")))
	}
	return b
}

// call sends a request such as "GET /bans" to the management API, and returns the warnings and the body.
func (b *userBroker) call(request, body string) string {
	b.t.Helper()
	o := rest.Options{Server: b.server, Secret: "secret", Logger: slog.New(slog.DiscardHandler)}
	b.Manage(&o)
	h, err := rest.New(o)
	if err != nil {
		b.t.Fatal(err)
	}
	defer h.Close()
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequestWithContext(b.t.Context(), method, "/api/v1"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.SetBasicAuth("admin", "secret")
	r.Header.Set("Content-Type", "application/json")
	if strings.HasPrefix(body, "username,") {
		r.Header.Set("Content-Type", "text/csv")
	}
	h.ServeHTTP(w, r)
	return strings.Join(apitypes.WarningsIn(w.Header()), "\n") + w.Body.String()
}

// expect checks a part of a response; "" stands for one without warnings or a body.
func (b *userBroker) expect(request, body, want string) {
	b.t.Helper()
	if got := b.call(request, body); !strings.Contains(got, want) || want == "" && got != "" {
		b.t.Errorf("%s %s: got %q, want %q", request, body, got, want)
	}
}

const withTenants = "\ntenants: {enabled: true}"

var allowAll = []userdb.Rule{{Allow: true, Action: userdb.All, Topic: "#"}}

func TestTenantsCertificateOnAnotherListener(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ listener, name, organization, want string }{
		{"operators: true, tls: {CERTS}", "pump", "a", "refused"},
		{"operators: true, tls: {CERTS}", "pump", "deleted", "refused"},
		{"operators: true, tls: {CERTS}", "boss", "a", "refused"},
		{"operators: true, tls: {CERTS}", "boss", "Company", "operator"},
		{"operators: true, tls: {CERTS}", "pump", "", "operator"},
		{"operators: true, tls: {OTHERCA}", "pump", "a", "operator"},
		{"tenant: b, tls: {CERTS}", "pump", "a", "refused"},
		{"tenant: b, tls: {CERTS}", "pump", "Manufacturer", "b"},
	} {
		t.Run(tc.name+" of "+tc.organization, func(t *testing.T) {
			b := newConfiguredBroker(t, "listeners: [{id: memory, protocol: tls, "+tc.listener+"}, {protocol: tls, address: ':1', tls: {CERTS, tenant_from: organization}}]"+
				"\ntenants: {enabled: true, operators: [boss]}", "")
			b.wantTenant(b.loginWithCertificate(tc.name, tc.organization), tc.want)
		})
	}
}

func TestTenantsCAInAnotherFile(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, "listeners: [{id: memory, protocol: tls, tls: {OTHERCA}}, {protocol: tls, address: ':1', tls: {CERTS, tenant_from: organization}}]"+withTenants, "")
	l := &b.config.Listeners[1]
	p, _ := b.identify(&auth.Request{Listener: "memory", Certificate: pemfile.Certificates(l.TLS.CAFile)[0]}, nil)
	if trusted, err := b.trusts(l, p); !trusted {
		t.Errorf("the CA is not recognized: %v", err)
	}
}

func TestLoginMethods(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, "listeners: [{id: memory, protocol: tls, tls: {CERTS}}]\naccess: {user_database: true}"+withTenants, "")
	for _, tc := range []struct {
		method                userdb.LoginMethod
		password, certificate bool
	}{{"", true, false}, {userdb.ByCertificate, false, true}, {"", false, true}, {userdb.AnyMethod, true, true}} {
		b.put(&userdb.User{Name: "gateway", Tenant: "a", PasswordHash: databaseHash, LoginMethod: tc.method})
		certificate := b.loginWithCertificate("gateway")
		if certificate != nil {
			certificate.Close()
		}
		if password := b.login("gateway", databasePassword) != nil; password != tc.password || (certificate != nil) != tc.certificate {
			t.Errorf("%+v: password %t, certificate %t", tc, password, certificate != nil)
		}
	}
	b.expect("GET /clients/@a%2Fgateway", "", `"principal":{"backend":"user_database","method":"password","name":"gateway","tenant":"a"}`)
	b.expect("GET /why?client_id=@a/gateway&topic=a/x", "", "backend user_database, method password, tenant a")

	b.put(&userdb.User{Name: "old", PasswordHash: databaseHash}, &userdb.User{Name: "old", PasswordHash: databaseHash, Tenant: "a"})
	if b.loginWithCertificate("old") == nil {
		t.Error("an existing user has lost its certificate login")
	}
	b.expect("GET /user-database/export?format=csv", "", "a,false,any,\nold,")
}

func TestRequireUser(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, "listeners: [{id: memory, protocol: tls, tls: {CERTS, require_user: true}}]\naccess: {user_database: true}", "")
	b.put(&userdb.User{Name: "pump"})
	c := b.loginWithCertificate("pump")
	var deleting sync.WaitGroup // the pipe has no buffer for the DISCONNECT
	deleting.Go(func() { b.expect("DELETE /users/pump", "", "") })
	c.ExpectDisconnect(packets.ErrNotAuthorized)
	if deleting.Wait(); b.loginWithCertificate("pump") != nil {
		t.Error("the certificate of a deleted user connects")
	}
}

func TestListenerChoosesBackends(t *testing.T) {
	t.Parallel()
	passwords := map[string]string{"password_file": filePassword, "user_database": databasePassword, "jwt": tenantToken("")}
	for _, order := range []string{"jwt, password_file, user_database", "user_database, password_file, jwt"} {
		for chosen := range passwords {
			synctest.Test(t, func(t *testing.T) {
				b := newConfiguredBroker(t, "listeners: [{id: memory, backends: ["+chosen+"]}]\n"+
					"access: {user_database: true, password_file: DIR/users, jwt: {secret: SECRET}, order: {users: ["+order+"]}}", "")
				b.put(&userdb.User{Name: "fay", PasswordHash: databaseHash})
				for backend, password := range passwords {
					if c := b.login("fay", password); (c != nil) != (backend == chosen) {
						t.Errorf("%s of %s: the login for %s succeeds: %t", chosen, order, backend, c != nil)
					} else if b.Recheck(); c != nil {
						c.Ping()
					}
				}
			})
		}
	}
}

func TestUsernameAsClientID(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, "listeners: [{id: memory, anonymous: everybody, username_as_client_id: true}]", "")
	first := b.login("ann", "", func(pk *packets.Connect) { pk.ClientID = "one" })
	b.login("ann", "", func(pk *packets.Connect) { pk.ClientID = "" })
	first.ExpectDisconnect(packets.ErrSessionTakenOver)
	for _, name := range []string{"", mqtt.CollectorPrefix + "x", rest.TryPrefix + "x"} {
		if b.login(name, "", func(pk *packets.Connect) { pk.ClientID = "c" }) != nil {
			t.Errorf("the username %q is accepted", name)
		}
	}
}

func TestTokenWithAnOperatorsName(t *testing.T) {
	t.Parallel()
	for _, operator := range []bool{true, false} {
		b := newConfiguredBroker(t, "listeners: [{id: memory}]\naccess: {user_database: true, acl_file: DIR/acl, jwt: {secret: SECRET}}\ntenants: {enabled: true, from: [jwt]}",
			"allow username fay 3 file\nallow username * 3 common/%u\n")
		b.put(&userdb.User{Name: "fay", Operator: operator, Disabled: operator, Rules: []userdb.Rule{{Allow: true, Action: userdb.All, Topic: "database"}}})
		c := b.login("fay", tenantToken(`,"tenant":"a","acl":[{"permission":"allow","action":"publish","topic":"token"}]`))
		for topic, want := range map[string]bool{"token": true, "common/fay": true, "file": !operator, "database": !operator} {
			e, err := b.Explain(t.Context(), rest.AccessQuestion{FullClientID: "@a/fay", Action: "publish", Topic: topic, ClientID: "fay", Username: "fay"})
			if got := mayPublish(c, topic); got != want || (e.Decision == "allow") != want {
				t.Errorf("operator %t, %s: allowed %t, explained %+v, %v", operator, topic, got, e, err)
			}
		}
	}
}

func TestBanInOneTenant(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, "listeners: [{id: memory}]\naccess: {jwt: {secret: SECRET}}\ntenants: {enabled: true, from: [jwt], create_on_login: true}", "")
	login := func(tenant string) *mqtttest.Client { return b.login("fay", currentToken(tenant)) }
	b.expect("POST /bans", `{"username":"fay","tenant":"none"}`, "does not exist")
	b.expect("POST /bans", `{"username":"other"}`, "in all tenants")
	for _, criterion := range []string{"username", "client_id"} {
		c := login("a")
		b.expect("POST /bans", `{"`+criterion+`":"fay","tenant":"a"}`, "")
		if c.ExpectDisconnect(packets.ErrAdministrativeAction); login("a") != nil || login("b") == nil {
			t.Error("the ban does not apply to exactly one tenant")
		}
		if b.expect("DELETE /tenants/a", "", ""); login("a") == nil || len(b.bans.List()) != 1 {
			t.Error("the ban outlives its tenant")
		}
	}
}

func TestBanOfClientIDInAllTenants(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, "listeners: [{id: memory}]\naccess: {jwt: {secret: SECRET}}\ntenants: {enabled: true, from: [jwt], create_on_login: true}", "")
	c := b.login("fay", currentToken("a"))
	b.expect("POST /bans", `{"client_id":"fay"}`, "in all tenants")
	c.ExpectDisconnect(packets.ErrAdministrativeAction)
	if b.login("fay", currentToken("a")) != nil || b.login("fay", currentToken("b")) != nil {
		t.Error("the ban does not apply in all tenants")
	}
}

func TestDeletedUserBecomesNoOperator(t *testing.T) {
	t.Parallel()
	for request, warning := range map[string]string{"DELETE /user-database/users/fay": "remains as a disabled user", "DELETE /tenants/a": ""} {
		b := newConfiguredBroker(t, "listeners: [{id: memory, operators: true}]\n"+
			"access: {user_database: true, password_file: DIR/users, order: {users: [user_database, password_file]}}"+withTenants, "")
		b.put(&userdb.User{Name: "fay", Tenant: "a", PasswordHash: fileHash})
		b.expect(request, "", warning)
		b.wantTenant(b.login("fay", filePassword), "refused")
		b.expect("DELETE /user-database/users/fay", "", "can still log in through the password_file")
	}
}

func TestMovedUsersDelayedMessage(t *testing.T) {
	t.Parallel()
	for _, tenant := range []string{"a", "b", ""} {
		synctest.Test(t, func(t *testing.T) {
			b := newConfiguredBroker(t, "listeners: [{id: memory}]\naccess: {user_database: true}"+withTenants, "")
			b.put(&userdb.User{Name: "ann", Tenant: "a", PasswordHash: databaseHash, Rules: allowAll})
			b.login("ann", databasePassword).Publish("$delayed/5/door", "open", 1, true)
			b.put(&userdb.User{Name: "ann", Tenant: tenant, Operator: tenant == "", PasswordHash: databaseHash, Rules: allowAll})
			<-time.After(10 * time.Second)
			if _, published := b.server.RetainedMessage("a/door"); published != (tenant == "a") {
				t.Errorf("moved to %q: published %t", tenant, published)
			}
		})
	}
}

func TestChangesWithoutEffectWarn(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, "listeners: [{id: memory}]\naccess: {user_database: true, password_file: DIR/users}"+withTenants, "")
	for _, tc := range []struct{ name, fields, want string }{
		{"ann", `"tenant":"a","password_hash":"HASH"`, ""},
		{"fay", `"tenant":"a"`, ""},
		{"fay", `"tenant":"a","password_hash":"HASH"`, "also in the password_file, which is consulted first"},
		{"ann", `"tenant":"b"`, ""},
		{"bob", `"tenant":"A"`, "tenant A does not exist"},
		{"cy", `"password_hash":"HASH"`, "it has no tenant"},
		{"di", `"rules":[{"allow":false,"action":"all","topic":"caméras,%/*"}]`, "rule 1 applies only to the literal topic caméras,%/*: the wildcards are"},
	} {
		b.expect("PUT /user-database/users/"+tc.name, `{"username":"`+tc.name+`",`+strings.ReplaceAll(tc.fields, "HASH", databaseHash)+"}", tc.want)
	}
	b.expect("PUT /users/cy", `{"password":"another"}`, "")
	b.expect("DELETE /users/cy", "", "its password in the user database")
	b.expect("GET /access/explain?action=connect&username=cy", "", `"deny","rule":"found no tenant`)
	b.expect("PATCH /tenants/b", `{"suspended":true}`, "suspended")
	b.expect("GET /access/explain?action=connect&username=ann", "", `"deny","rule":"tenant b is suspended`)
	if warnings := b.Warnings(); !strings.Contains(fmt.Sprint(warnings), fileUsersWarning) {
		t.Errorf("warnings: %q", warnings)
	}
}

func TestDynamicSecurityWithTenants(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, "listeners: [{id: memory}]\naccess: {user_database: true, dynamic_security: {enabled: true, admin_password_file: DIR/acl}}"+withTenants, "admin's password")
	admin := b.login("admin", "admin's password")
	admin.Subscribe(dynsec.ResponseTopic, 0)
	for _, fields := range []string{`,"tenant":"missing"`, `,"tenant":"a"`} {
		admin.Publish(dynsec.Topic, `{"commands":[{"command":"createClient","username":"pump","password":"p"`+fields+`}]}`, 0, false)
		response := string(mqtttest.ExpectWithin[*packets.Publish](admin, time.Minute).Payload)
		if strings.Contains(response, "does not exist") != strings.Contains(fields, "missing") {
			t.Errorf("%q: %s", fields, response)
		}
	}
	if b.login("pump", "p") == nil {
		t.Error("the new client cannot log in")
	}
	admin.Publish(dynsec.Topic, `{"commands":[{"command":"createClient","username":"later","password":"p"}]}`, 0, false)
	mqtttest.ExpectWithin[*packets.Publish](admin, time.Minute)
	if _, err := b.userDB.User("later"); err != nil {
		t.Errorf("a client cannot be created first, and get its tenant later: %v", err)
	}
}
