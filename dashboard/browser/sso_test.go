package browser

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"

	"github.com/linnetmq/linnet/test/testport"
)

// withGroups puts the example provider's first user in the group ops. Only UserInfo reports it.
type withGroups struct{ *storage.Storage }

func (s withGroups) SetUserinfoFromToken(ctx context.Context, info *oidc.UserInfo, token, subject, origin string) error {
	if subject == "id1" {
		info.AppendClaims("groups", []string{"ops"})
	}
	return s.Storage.SetUserinfoFromToken(ctx, info, token, subject, origin)
}

// newProvider returns the issuer of ZITADEL's example provider, and a function that starts it for some dashboards.
// Its host name makes it another site than the broker, so that SameSite applies.
func newProvider(t *testing.T) (issuer string, start func(pages ...string)) {
	address := testport.Address(t)
	issuer = "http://" + strings.Replace(address, "127.0.0.1", "localhost", 1) + "/"
	return issuer, func(pages ...string) {
		var callbacks []string
		for _, page := range pages {
			callbacks = append(callbacks, page+"login/oidc/callback")
		}
		clients := map[string]*storage.Client{"linnet": storage.WebClient("linnet", "s3cret", callbacks...)}
		users := withGroups{storage.NewStorageWithClients(storage.NewUserStore(issuer), clients)}
		handler := exampleop.SetupServer(issuer, users, slog.New(slog.DiscardHandler), false)
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		server := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
		server.Start()
		t.Cleanup(server.Close)
	}
}

// ssoConfig writes a configuration that trusts a provider, and proxies at 127.0.0.1 and 127.0.0.2.
func ssoConfig(t *testing.T, issuer string) string {
	path := filepath.Join(t.TempDir(), "linnet.yaml")
	text := fmt.Sprintf(`admin:
  proxy_trusted: [127.0.0.0/8]
  oidc: {issuer: %q, client_id: linnet, client_secret: s3cret, api_audience: linnet-api, grants: {admin: [ops]}}
  trusted_headers: {enabled: true, networks: [127.0.0.1/32, 127.0.0.2/32], grants: {read: [staff]}}
`, issuer)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// getFrom connects from a loopback address. It returns the status and body of a response, or 0 and the error.
func getFrom(source, address string, header http.Header) (int, string) {
	r, _ := http.NewRequest(http.MethodGet, address, nil)
	r.Header = header
	transport := &http.Transport{DisableKeepAlives: true, DialContext: (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}).DialContext}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

// awaitResponse polls a URL, as a user of the proxy, until the response has a status and contains a string.
func awaitResponse(t *testing.T, address string, status int, want string) {
	t.Helper()
	retryFor(t, 4*patience, func() (bool, string) {
		got, text := getFrom("127.0.0.2", address, http.Header{"Remote-User": {"bob"}, "Remote-Groups": {"staff"}})
		return got == status && strings.Contains(text, want), fmt.Sprint(got, " ", text)
	})
}

func retryFor(t *testing.T, limit time.Duration, try func() (ok bool, result string)) {
	t.Helper()
	for end := time.Now().Add(limit); ; <-time.After(100 * time.Millisecond) {
		ok, result := try()
		if ok {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("the last result was: %s", result)
		}
	}
}

func (p *tab) logInAtProvider(name string) {
	p.t.Helper()
	p.click("Log in with single sign-on")
	p.until("the provider's form", `document.querySelector('#password') && document.readyState === 'complete'`)
	p.until("the submission", fmt.Sprintf(`{
		const { form } = document.querySelector('#password');
		form.elements.username.value = %s;
		form.elements.password.value = 'verysecure';
		form.submit();
		return true;
	}`, quote(name)))
}

// The broker starts before its provider, behind nginx with a path prefix.
func TestSingleSignOn(t *testing.T) {
	t.Parallel()
	issuer, startProvider := newProvider(t)
	b := startBroker(t, "--config", ssoConfig(t, issuer))
	page := behindNginx(t, b)
	p := openTab(t, page)
	p.click("Log in with single sign-on")
	p.see("[role=alert]", "the identity provider is unavailable")
	p.click("Back to the login page")
	p.logInAs("admin", b.secret())
	awaitResponse(t, page+"api/v1/alarms", 200, "sso_provider")
	p.click("Log out")

	startProvider(page)
	awaitResponse(t, page+"login/oidc", 302, "")
	p.logInAtProvider("test-user2")
	p.see("[role=alert]", "not in any group")
	p.click("Back to the login page")
	p.see("button", "Log in with single sign-on")
	p.open("#/clients")
	p.logInAtProvider("test-user@localhost")
	p.see(".person", "oidc:test-user@localhost")
	p.see("h1", "Clients")
	awaitResponse(t, page+"metrics", 200, `linnet_sso_authentications_total{method="oidc",outcome="denied"} 1`)
	awaitResponse(t, page+"metrics", 200, "linnet_sso_provider_up 1")

	b.stop()
	b.start()
	p.until("the login after a restart", `(await fetch('api/v1/keys')).ok`)
	p.click("Log out")
	p.see("button", "Log in with single sign-on")
	if audit, err := os.ReadFile(filepath.Join(b.data, "audit.log")); !strings.Contains(string(audit), `"who":"oidc:test-user@localhost","sub":"id1"`) {
		t.Errorf("the audit log does not name the user: %v\n%s", err, audit)
	}
}

// The nodes connect to each other from 127.0.0.1, which is trusted. Their clients must not inherit that.
func TestSingleSignOnInCluster(t *testing.T) {
	t.Parallel()
	issuer, startProvider := newProvider(t)
	config := ssoConfig(t, issuer)
	peers := []string{testport.Address(t), testport.Address(t), testport.Address(t)}
	var pages []string
	for _, peer := range peers {
		pages = append(pages, startNode(t, config, "--cluster", peer, "--cluster-peers", strings.Join(peers, ",")).page)
		awaitResponse(t, pages[0]+"api/v1/cluster", 200, "") // at first, without a leader
	}
	pages = append(pages, startNode(t, config, "--cluster-join", peers[0]).page)
	startProvider(pages...)
	for _, page := range pages {
		awaitResponse(t, page+"login", 200, "proxy:bob")
		forged := http.Header{"Remote-User": {"bob"}, "Remote-Groups": {"staff"}, "X-Forwarded-For": {"127.0.0.2"}}
		retryFor(t, 4*patience, func() (bool, string) { // an election may interrupt any request
			status, text := getFrom("127.0.0.3", page+"api/v1/stats", forged)
			if status == http.StatusOK {
				t.Fatalf("%s accepted the headers of an untrusted peer", page)
			}
			return status == http.StatusUnauthorized, text
		})
		retryFor(t, 4*patience, func() (bool, string) {
			user, err := logInWithoutBrowser(page)
			return strings.Contains(user, "oidc:test-user@localhost"), fmt.Sprint(user, err)
		})
	}
}

func TestAuthenticatingProxy(t *testing.T) {
	t.Parallel()
	issuer, _ := newProvider(t)
	b := startBroker(t, "--config", ssoConfig(t, issuer))
	p := openTab(t, "about:blank")
	p.call(network.Enable, network.EnableParams{})
	p.call(network.SetExtraHTTPHeaders, network.SetExtraHTTPHeadersParams{Headers: network.Headers{"Remote-User": "bob", "Remote-Groups": "guests"}})
	p.run(chromedp.Navigate(b.page))
	p.see("[role=alert]", "not in any group")
	p.call(network.SetExtraHTTPHeaders, network.SetExtraHTTPHeadersParams{Headers: network.Headers{"Remote-User": "bob", "Remote-Groups": "staff"}})
	p.run(chromedp.Reload())
	p.see(".person", "proxy:bob")
	p.gone("button", "Log out")
}

// logInWithoutBrowser runs the code flow, and returns the dashboard's description of the user.
func logInWithoutBrowser(page string) (string, error) {
	jar, _ := cookiejar.New(nil)
	client := http.Client{Jar: jar}
	form, err := client.Get(page + "login/oidc")
	if err != nil {
		return "", err
	}
	defer form.Body.Close()
	at := form.Request.URL
	back, err := client.PostForm(at.String(), url.Values{"id": at.Query()["authRequestID"], "username": {"test-user@localhost"}, "password": {"verysecure"}})
	if err != nil {
		return "", err
	}
	defer back.Body.Close()
	user, err := client.Get(page + "login")
	if err != nil {
		return "", err
	}
	defer user.Body.Close()
	text, err := io.ReadAll(user.Body)
	return string(text), err
}
