//go:build acceptance

//acceptance:part keycloak

package browser

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/oauth2/clientcredentials"

	"github.com/linnetmq/linnet/test/testport"
)

// keycloakRealm has the client and the mappers that the manual describes.
const keycloakRealm = `{"realm": "company", "enabled": true, "groups": [{"name": "ops"}],
"users": [
  {"username": "ann", "email": "ann@example.com", "groups": ["ops"], %[2]s},
  {"username": "bob", "email": "bob@example.com", %[2]s},
  {"username": "service-account-script", "enabled": true, "serviceAccountClientId": "script", "groups": ["ops"]},
  {"username": "service-account-wiki", "enabled": true, "serviceAccountClientId": "wiki", "groups": ["ops"]}],
"clients": [
  {"clientId": "linnet", "secret": "s3cret", "redirectUris": [%[1]q], "attributes": {"pkce.code.challenge.method": "S256"}, "protocolMappers": [%[3]s]},
  {"clientId": "wiki", "secret": "s3cret", "serviceAccountsEnabled": true, "protocolMappers": [%[3]s]},
  {"clientId": "script", "secret": "s3cret", "serviceAccountsEnabled": true, "protocolMappers": [%[3]s,
    {"name": "audience", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
     "config": {"included.custom.audience": "linnet-api", "access.token.claim": "true"}}]}]}`

const keycloakPerson = `"enabled": true, "firstName": "A", "lastName": "B", "credentials": [{"type": "password", "value": "verysecure"}]`

const keycloakGroups = `{"name": "groups", "protocol": "openid-connect", "protocolMapper": "oidc-group-membership-mapper",
"config": {"claim.name": "groups", "full.path": "false", "id.token.claim": "true", "access.token.claim": "true"}}`

func startKeycloak(t *testing.T, port, page string) {
	home := os.Getenv("LINNET_TEST_KEYCLOAK")
	if home == "" {
		t.Fatal("run this test with scripts/acceptance-keycloak.sh")
	}
	realm := fmt.Appendf(nil, keycloakRealm, page+"login/oidc/callback", keycloakPerson, keycloakGroups)
	if err := os.WriteFile(filepath.Join(home, "data/import/company-realm.json"), realm, 0o600); err != nil {
		t.Fatal(err)
	}
	server := exec.CommandContext(t.Context(), filepath.Join(home, "bin/kc.sh"), "start-dev", "--import-realm", "--http-host=127.0.0.1", "--http-port="+port)
	server.Stdout, server.Stderr, server.SysProcAttr = t.Output(), t.Output(), &syscall.SysProcAttr{Setpgid: true}
	server.Cancel = func() error { return syscall.Kill(-server.Process.Pid, syscall.SIGKILL) }
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // it was killed
}

func TestKeycloak(t *testing.T) {
	_, port, _ := net.SplitHostPort(testport.Address(t))
	issuer := "http://localhost:" + port + "/realms/company"
	b := startBroker(t, "--config", ssoConfig(t, issuer))
	page := behindNginx(t, b)
	startKeycloak(t, port, page)
	retryFor(t, 15*time.Minute, func() (bool, string) {
		status, text := getFrom("127.0.0.1", page+"login/oidc", http.Header{})
		return status == http.StatusFound, text
	})

	for client, accepted := range map[string]bool{"script": true, "wiki": false} {
		token, err := (&clientcredentials.Config{ClientID: client, ClientSecret: "s3cret", TokenURL: issuer + "/protocol/openid-connect/token"}).Token(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(program, "keys", "--api", b.page, "--api-key", token.AccessToken).CombinedOutput()
		if (err == nil) != accepted || !accepted && !strings.Contains(string(out), "expected audience") {
			t.Errorf("with the token of %s: %v: %s", client, err, out)
		}
	}
	p := openTab(t, page)
	p.logInAtProvider("ann")
	p.see(".person", "oidc:ann")
	p.until("admin access", `(await fetch('api/v1/keys')).ok`)
	p = openTab(t, page)
	p.logInAtProvider("bob")
	p.see("[role=alert]", "not in any group")
}
