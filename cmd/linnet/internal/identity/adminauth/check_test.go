package adminauth

import (
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestConfigurationKnowsEveryScope(t *testing.T) {
	if got, want := fmt.Sprint(config.AdminScopes), fmt.Sprint(apitypes.Scopes()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCheck(t *testing.T) {
	_, hash, _ := passwd.NewSecret()
	const headers = "trusted_headers: {enabled: true, networks: [0.0.0.0/0], grants: {read: [a]}}"
	for _, c := range [][2]string{
		{"oidc: {client_id: a}", "issuer URL is required"},
		{"oidc: {issuer: 'http://id.test'}", "use https"},
		{"oidc: {issuer: 'https://id.test/.well-known/openid-configuration'}", "discovery document"},
		{"oidc: {issuer: 'https://id.test'}", "admin.oidc.client_id"},
		{"oidc: {issuer: 'https://id.test', client_id: a}", "nobody could log in"},
		{"oidc: {grants: {admin: ['']}}", "admin.oidc.grants.admin"},
		{oidcSettings + ", redirect_url: 'https://broker.test/'}", "followed by login/oidc/callback"},
		{oidcSettings + ", ca_file: missing}", "admin.oidc.ca_file"},
		{strings.Replace(oidcSettings, "client_secret", "client_secret_file", 1) + "}", "admin.oidc.client_secret_file"},
		{"trusted_headers: {enabled: true}", "admin.proxy_trusted does not apply"},
		{"trusted_headers: {networks: [192.0.2.1/32]}", "no effect"},
		{headers, "can act as any user"},
		{"address: ':80', " + headers + "}\nlisteners:\n- {protocol: ws, address: ':80', proxy_protocol: true", "PROXY header"},
		{"users: [{name: a, password: 12345678, scopes: []}]", "at least one scope"},
		{"users: [{name: a, password: 12345678, scopes: [write]}]", "publish or admin"},
		{"users: [{name: a, password: 12345678, password_hash: b}]", "not both"},
		{"users: [{name: a, password_hash: 12345678}]", "linnet passwd hash"},
		{"users: [{name: a, password: '" + hash + "'}]", "looks like a hash"},
	} {
		var warnings []string
		admin, err := parseAdmin(c[0])
		if err == nil {
			var a *Auth
			if a, err = New(admin, slog.New(slog.DiscardHandler)); err == nil {
				warnings = a.Warnings(admin)
			}
		}
		if got := fmt.Sprint(warnings, err); !strings.Contains(got, c[1]) {
			t.Errorf("%s: got %s, want %q", c[0], got, c[1])
		}
	}
}

func TestDiscoveryErrors(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, _, _ := strings.Cut(r.URL.Path[1:], "/")
		own := "https://" + r.Host + "/" + name
		endpoint := own
		switch name {
		case "plain":
			endpoint = "http://" + r.Host
		case "redirect":
			http.Redirect(w, r, "http://"+r.Host, http.StatusFound)
		case "large":
			fmt.Fprint(w, strings.Repeat(" ", maximumResponseBytes))
		}
		fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": %[1]q, "authorization_endpoint": %q, "token_endpoint": %[2]q}`, own, endpoint)
	}))
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ path, ca, want string }{
		{"/a", "", "set admin.oidc.ca_file"},
		{"/a/", ca, "trailing slash"},
		{"/a", ca, "no public signing key"},
		{"/plain", ca, "not an https URL"},
		{"/redirect", ca, "not an https URL"},
		{"/large", ca, "too large"},
	} {
		client, err := newClient(&config.OIDC{Issuer: server.URL + c.path, CAFile: c.ca})
		if err == nil {
			_, err = discover(t.Context(), client, server.URL+c.path)
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.path, err, c.want)
		}
	}
}
