package access

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testcert"
)

// newTenantBroker has the tenants a, b and 7. Each argument adds settings to its section.
func newTenantBroker(t *testing.T, listener, access, tenants string) *userBroker {
	t.Helper()
	dir := t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.WriteFile(filepath.Join(dir, "users"), []byte("fay:"+fileHash+"\n"), 0o600))
	text := fmt.Sprintf("data_dir: DIR\nlisteners: [{id: memory, %s}]\naccess: {%s}\ntenants: {enabled: true, %s}", listener, access, tenants)
	cfg, err := config.Parse("linnet.yaml", []byte(strings.ReplaceAll(text, "DIR", dir)))
	check(err)
	check(cfg.Validate())
	server := mqtt.New(&mqtt.Options{Tenants: true})
	for _, name := range []string{"a", "b", "7"} {
		_, err := server.Tenants().Create(t.Context(), name, mqtt.TenantSettings{}, false)
		check(err)
	}
	b := &userBroker{t: t, memory: listeners.NewMemory("memory")}
	b.policy, err = addPolicy(server, cfg, slog.New(slog.DiscardHandler))
	check(err)
	check(server.AddListener(b.memory))
	check(server.Serve())
	t.Cleanup(func() { server.Close(); b.Close() })
	return b
}

// wantTenant checks the tenant of the broker's only client, which may also be "operator" or "refused".
func (b *userBroker) wantTenant(c *mqtttest.Client, want string) {
	b.t.Helper()
	got := "refused"
	if c != nil {
		c.Ping()
	}
	for cl := range b.server.Clients() {
		if got = cl.Tenant(); got == "" {
			got = "operator"
		}
	}
	if got != want {
		b.t.Errorf("got %s, want %s", got, want)
	}
}

const tokenSecret = "a secret of at least thirty-two bytes"

func tenantToken(claims string) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode([]byte(`{"sub":"fay"`+claims+`}`))
	mac := hmac.New(sha256.New, []byte(tokenSecret))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}

// echoService configures an HTTP backend that allows everybody, and adds the password to its response.
func echoService(t *testing.T) string {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"result":"allow"%s}`, r.URL.Query().Get("password"))
	}))
	t.Cleanup(service.Close)
	return fmt.Sprintf("http: {url: %q, format: emqx, method: get}", service.URL)
}

func TestTenantFromTokenOrService(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ field, listener, tenants, want string }{
		{`,"tenant":"a"`, "", "", "a"},
		{`,"tenant":7`, "", "", "7"},
		{`,"tenant":"new"`, "", "", "refused"},
		{`,"tenant":"new"`, "", "create_on_login: true", "new"},
		{`,"tenant":true`, "", "create_on_login: true", "refused"},
		{`,"tenant":"a/b"`, "", "create_on_login: true", "refused"},
		{`,"tenant":["a"]`, "", "operators: [fay]", "refused"},
		{`,"tenant":""`, "", "", "refused"},
		{`,"tenant":null`, "tenant: a", "", "refused"},
		{` `, "operators: true", "", "refused"},
		{` `, "", "operators: [fay]", "operator"},
		{`,"tenant":"a"`, "operators: true", "operators: [fay]", "a"},
		{`,"tenant":"a"`, "tenant: a", "", "a"},
		{`,"tenant":"a"`, "tenant: b", "", "refused"},
	} {
		t.Run(fmt.Sprint(tc), func(t *testing.T) {
			b := newTenantBroker(t, tc.listener, "jwt: {secret: "+tokenSecret+"}", "from: [jwt], "+tc.tenants)
			b.wantTenant(b.login("fay", tenantToken(tc.field)), tc.want)
			b = newTenantBroker(t, tc.listener, echoService(t), "from: [http], "+tc.tenants)
			b.wantTenant(b.login("fay", tc.field), tc.want)
		})
	}
}

func TestTenantFromListener(t *testing.T) {
	t.Parallel()
	for listener, want := range map[string]string{"": "refused", "tenant: new": "new", "operators: true": "operator"} {
		b := newTenantBroker(t, listener, "password_file: DIR/users", "")
		b.wantTenant(b.login("fay", filePassword), want)
	}
}

func TestTenantFromUserDatabase(t *testing.T) {
	t.Parallel()
	b := newTenantBroker(t, "", "user_database: true", "")
	var c *mqtttest.Client
	for _, u := range []struct {
		tenant   string
		operator bool
		want     string
	}{{"a", false, "a"}, {"b", false, "b"}, {"", true, "operator"}, {"", false, "refused"}} {
		b.put(&userdb.User{Name: "ann", PasswordHash: databaseHash, Tenant: u.tenant, Operator: u.operator})
		if c != nil {
			c.ExpectDisconnect(packets.ErrNotAuthorized)
		}
		c = b.login("ann", databasePassword)
		b.wantTenant(c, u.want)
	}
}

func TestUserWithTenantNeedsTenants(t *testing.T) {
	t.Parallel()
	b := newUserBroker(t, "")
	b.put(ann(func(u *userdb.User) { u.Tenant = "a" }))
	b.wantTenant(b.login("ann", databasePassword), "refused")
}

// certifiedConn is a connection on which TLS has verified a certificate.
type certifiedConn struct {
	net.Conn
	chain []*x509.Certificate
}

func (c certifiedConn) ConnectionState() tls.ConnectionState {
	return tls.ConnectionState{HandshakeComplete: true, PeerCertificates: c.chain, VerifiedChains: [][]*x509.Certificate{c.chain}}
}

func TestTenantFromCertificate(t *testing.T) {
	t.Parallel()
	cert, key := testcert.Local().Write(t.TempDir(), "local")
	b := newTenantBroker(t, fmt.Sprintf("protocol: tls, tls: {cert_file: %[1]s, key_file: %[2]s, client_ca_file: %[1]s, verify_client: required, "+
		"identity: common_name, tenant_from: organization}", cert, key), "", "")
	for organizations, want := range map[string]string{"a": "a", "": "", "a b": ""} {
		near, far := net.Pipe()
		t.Cleanup(func() { near.Close() })
		chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: "b", Organization: strings.Fields(organizations)}}}
		got, err := logins{b.policy}.ResolveTenant(b.server.NewClient(certifiedConn{far, chain}, "memory", "c", false))
		if got != want || (err == nil) != (want != "") {
			t.Errorf("organizations %q: tenant %q, %v", organizations, got, err)
		}
	}
}

// certificateListener returns listener settings that take the username from the certificate.
func certificateListener(t *testing.T) string {
	t.Helper()
	cert, key := testcert.Local().Write(t.TempDir(), "local")
	return fmt.Sprintf(", protocol: tls, tls: {cert_file: %[1]s, key_file: %[2]s, client_ca_file: %[1]s, verify_client: required, identity: common_name}", cert, key)
}

// loginWithCertificate returns nil if the client is refused.
func (b *userBroker) loginWithCertificate(name string, organization ...string) *mqtttest.Client {
	return b.present(&x509.Certificate{Subject: pkix.Name{CommonName: name, Organization: organization}})
}

// present logs in with a certificate, and returns nil if the client is refused.
func (b *userBroker) present(cert *x509.Certificate) *mqtttest.Client {
	near, far := net.Pipe()
	go b.server.EstablishConnection("memory", certifiedConn{far, []*x509.Certificate{cert}})
	c := mqtttest.NewClient(b.t, near, packets.V5)
	c.Send(&packets.Connect{Version: packets.V5, ClientID: cert.Subject.CommonName, CleanStart: true})
	if mqtttest.Expect[*packets.Connack](c).Code.Failed() {
		return nil
	}
	return c
}

// A user's rules apply by username, so they must never apply outside its tenant.
func TestUserKeepsItsTenantWithoutItsPassword(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ listener, withCertificate, withToken string }{
		{"operators: true", "a", "refused"}, {"tenant: a", "a", "a"}, {"tenant: b", "refused", "refused"},
	} {
		b := newTenantBroker(t, tc.listener, "user_database: true, jwt: {secret: "+tokenSecret+"}", "")
		b.put(&userdb.User{Name: "fay", Tenant: "a"})
		b.wantTenant(b.login("fay", tenantToken("")), tc.withToken)

		b = newTenantBroker(t, tc.listener+certificateListener(t), "user_database: true", "")
		b.put(&userdb.User{Name: "fay", Tenant: "a"})
		b.wantTenant(b.loginWithCertificate("fay"), tc.withCertificate)
	}
}

// A certificate stays valid when its user or tenant is deleted.
func TestCertificateAloneMakesNoOperator(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"deleted": "refused", "plain": "refused", "marked": "operator", "listed": "operator"} {
		b := newTenantBroker(t, "operators: true"+certificateListener(t), "user_database: true", "operators: [listed]")
		b.put(&userdb.User{Name: "plain"})
		b.put(&userdb.User{Name: "marked", Operator: true})
		b.wantTenant(b.loginWithCertificate(name), want)
	}
}

// The clients differ only in their passwords.
func TestTenantsShareNeitherPermissionsNorBans(t *testing.T) {
	t.Parallel()
	b := newTenantBroker(t, "", echoService(t), "from: [http]")
	login := func(tenant string) *mqtttest.Client {
		return b.login("fay", fmt.Sprintf(`,"tenant":%[1]q,"acl":[{"permission":"allow","action":"all","topic":"for-%[1]s/${clientid}"}]`, tenant))
	}
	first, second := login("a"), login("b")
	if !mayPublish(first, "for-a/fay") || mayPublish(first, "for-b/fay") || !mayPublish(second, "for-b/fay") {
		t.Error("a client does not have its own permissions")
	}
	if err := b.bans.Add(limits.Ban{ClientID: "@a/fay"}); err != nil {
		t.Fatal(err)
	}
	if login("a") != nil || login("b") == nil {
		t.Error("bans do not go by the full client ID")
	}
}

func TestMountPointPlaceholders(t *testing.T) {
	t.Parallel()
	b := newTenantBroker(t, `tenant: a, anonymous: everybody, mount_point: "users/%u/"`, "", "")
	for _, username := range []string{"", "ann/x", "+"} {
		b.wantTenant(b.login(username, ""), "refused")
	}
	b.login("ann", "").Publish("x", "1", 1, true)
	if _, ok := b.server.RetainedMessage("a/users/ann/x"); !ok {
		t.Error("the message is not below tenant and mount point")
	}
}

func TestOmittedCertificateMakesNoOperator(t *testing.T) {
	t.Parallel()
	listener := strings.Replace(certificateListener(t), "required, identity: common_name", "optional, tenant_from: organization", 1)
	for tenants, want := range map[string]string{"": "refused", "operators: [fay]": "operator"} {
		b := newTenantBroker(t, "operators: true"+listener, "password_file: DIR/users", tenants)
		b.wantTenant(b.login("fay", filePassword), want)
	}
}
