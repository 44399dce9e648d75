package dashboard_test

import (
	"compress/gzip"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/dashboard"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/need"
)

const secret = "correct horse battery staple"

// site is a broker's page with the API behind it.
type site struct {
	*httptest.Server
	t    *testing.T
	keys *rest.Keys
}

func newSite(t *testing.T) *site {
	t.Helper()
	page, keys := newPage(t)
	s := &site{httptest.NewServer(page), t, keys}
	t.Cleanup(s.Close)
	return s
}

// newPage is a site without a network.
func newPage(t *testing.T) (http.Handler, *rest.Keys) {
	t.Helper()
	keys, err := rest.OpenKeys(filepath.Join(t.TempDir(), "keys.json"))
	if err != nil {
		t.Fatal(err)
	}
	api, err := rest.New(rest.Options{Server: mqtt.New(nil), Logger: slog.New(slog.DiscardHandler), Secret: secret, Keys: keys})
	if err != nil {
		t.Fatal(err)
	}
	page, err := dashboard.New(dashboard.Options{API: api, Name: t.Name()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { page.Close(); api.Close() })
	return page, keys
}

// visitor is a browser as far as cookies go.
type visitor struct {
	http.Client
	site *site
}

func (s *site) visitor() *visitor {
	jar, err := cookiejar.New(nil)
	if err != nil {
		s.t.Fatal(err)
	}
	// No timeout: the first request for the manual renders all of it, which is slow with the race detector.
	return &visitor{http.Client{Jar: jar}, s}
}

// reply is an answer without its body.
type reply struct {
	StatusCode int
	Header     http.Header
	Cookies    []*http.Cookie
}

// ask sends a request with headers (name, value, ...) and returns the answer.
func (v *visitor) ask(method, path, body string, headers ...string) (reply, string) {
	v.site.t.Helper()
	r, err := http.NewRequestWithContext(v.site.t.Context(), method, v.site.URL+path, strings.NewReader(body))
	if err != nil {
		v.site.t.Fatal(err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	answer, err := v.Do(r)
	if err != nil {
		v.site.t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		v.site.t.Fatal(err)
	}
	return reply{answer.StatusCode, answer.Header, answer.Cookies()}, string(text)
}

// expect asks as the page does, and fails the test if the status is another.
func (v *visitor) expect(status int, method, path, body string) string {
	v.site.t.Helper()
	answer, text := v.ask(method, path, body, "Origin", v.site.URL)
	if answer.StatusCode != status {
		v.site.t.Fatalf("%s %s: status %d, want %d: %s", method, path, answer.StatusCode, status, text)
	}
	return text
}

func (v *visitor) logIn(password string) {
	v.site.t.Helper()
	v.expect(http.StatusOK, "POST", "/login", fmt.Sprintf(`{"username":"admin","password":%q}`, password))
}

func TestLogin(t *testing.T) {
	s := newSite(t)
	v := s.visitor()
	v.expect(http.StatusNoContent, "GET", "/login", "")
	v.expect(http.StatusUnauthorized, "POST", "/login", `{"username":"admin","password":"wrong"}`)
	v.expect(http.StatusBadRequest, "POST", "/login", `username=admin`)
	answer, _ := v.ask("POST", "/login", `{"username":"admin","password":"`+secret+`"}`, "Origin", s.URL)
	cookie := answer.Cookies[0]
	if !cookie.HttpOnly || cookie.SameSite != http.SameSiteStrictMode || cookie.Path != "" || cookie.Secure {
		t.Errorf("cookie %v: want HttpOnly, SameSite=Strict, and no Path", cookie)
	}
	if text := v.expect(http.StatusOK, "GET", "/login", ""); !strings.Contains(text, `"scopes":["metrics","inspect","read","publish","admin"]`) {
		t.Errorf("who has logged in: %s", text)
	}
	v.expect(http.StatusOK, "GET", "/api/v1/stats", "")
	v.expect(http.StatusOK, "POST", "/api/v1/publish", `{"topic":"a","payload":"b"}`)
	v.expect(http.StatusNoContent, "DELETE", "/login", "")
	if answer, _ = v.ask("GET", "/api/v1/stats", ""); answer.StatusCode != http.StatusUnauthorized || answer.Header.Get("WWW-Authenticate") != "" {
		t.Errorf("after logging out: status %d, WWW-Authenticate %q: want 401 and none, or the browser asks by a dialog", answer.StatusCode, answer.Header.Get("WWW-Authenticate"))
	}
	v.expect(http.StatusOK, "GET", "/healthz", "")
}

// A proxy with a login of its own passes on its password with each request.
func TestOneTimePassword(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	page, ok := s.Config.Handler.(*dashboard.Handler)
	if !ok {
		t.Fatal("the site serves no dashboard")
	}
	form := func(username, code string) string { return `{"username":"` + username + `","password":"` + code + `"}` }
	first, second := s.visitor(), s.visitor()
	expired := page.OneTimePassword("admin", secret, 0)
	first.expect(http.StatusUnauthorized, "POST", "/login", form("admin", expired))
	code := page.OneTimePassword("admin", secret, time.Hour)
	first.expect(http.StatusUnauthorized, "POST", "/login", form("other", code))
	first.logIn(code)
	second.expect(http.StatusUnauthorized, "POST", "/login", form("admin", code))
	first.expect(http.StatusOK, "GET", "/api/v1/stats", "")
	second.logIn(secret)
}

func TestLoginBehindOther(t *testing.T) {
	s := newSite(t)
	v := s.visitor()
	v.logIn(secret)
	for _, test := range []struct {
		authorization string
		status        int
	}{
		{"Basic cHJveHk6c2VjcmV0", http.StatusOK},
		{"bearer linnet_none", http.StatusUnauthorized},
	} {
		if answer, text := v.ask("GET", "/api/v1/stats", "", "Authorization", test.authorization); answer.StatusCode != test.status {
			t.Errorf("with the cookie and %s: status %d, want %d: %s", test.authorization, answer.StatusCode, test.status, text)
		}
	}
}

func TestCookieNameIsTheBrokersOwn(t *testing.T) {
	names := map[string]bool{}
	for _, name := range []string{"one", "two"} {
		t.Run(name, func(t *testing.T) { // the name of the test is that of the broker
			s := newSite(t)
			answer, _ := s.visitor().ask("POST", "/login", `{"username":"admin","password":"`+secret+`"}`, "Origin", s.URL)
			names[answer.Cookies[0].Name] = true
		})
	}
	if len(names) != 2 {
		t.Errorf("cookies of two brokers have the names %v", names)
	}
}

// What a page of another site makes a browser send is refused, though the cookie
// is with it.
func TestOtherOrigins(t *testing.T) {
	s := newSite(t)
	v := s.visitor()
	v.logIn(secret)
	publish := `{"topic":"a","payload":"b"}`
	for _, test := range []struct {
		name, method, path string
		headers            []string
		status             int
	}{
		{"own page", "POST", "/api/v1/publish", []string{"Origin", s.URL}, 200},
		{"own page behind a proxy that changes Host", "POST", "/api/v1/publish", []string{"Sec-Fetch-Site", "same-origin", "Origin", "https://broker.example"}, 200},
		{"other site", "POST", "/api/v1/publish", []string{"Origin", "https://other.example"}, 403},
		{"other port", "POST", "/api/v1/publish", []string{"Origin", "http://127.0.0.1:1"}, 403},
		{"same site, other origin", "POST", "/api/v1/publish", []string{"Sec-Fetch-Site", "same-site", "Origin", s.URL}, 403},
		{"no origin", "POST", "/api/v1/publish", nil, 403},
		{"opaque origin", "POST", "/api/v1/publish", []string{"Origin", "null"}, 403},
		{"WebSocket of another site", "GET", "/api/v1/stats", []string{"Origin", "https://other.example", "Upgrade", "websocket", "Connection", "Upgrade"}, 403},
		{"logging out from another site", "DELETE", "/login", []string{"Origin", "https://other.example"}, 403},
	} {
		t.Run(test.name, func(t *testing.T) {
			body := publish
			if test.method != "POST" {
				body = ""
			}
			if answer, text := v.ask(test.method, test.path, body, test.headers...); answer.StatusCode != test.status {
				t.Errorf("status %d, want %d: %s", answer.StatusCode, test.status, text)
			}
		})
	}
}

func TestLoginByKey(t *testing.T) {
	s := newSite(t)
	key, token, err := s.keys.Create("wall", []apitypes.Scope{apitypes.ScopeRead}, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	v := s.visitor()
	v.logIn(token)
	v.expect(http.StatusOK, "GET", "/api/v1/clients", "")
	v.expect(http.StatusForbidden, "POST", "/api/v1/publish", `{"topic":"a","payload":"b"}`)
	v.expect(http.StatusForbidden, "DELETE", "/login?everybody=true", "")
	if err := s.keys.Revoke(key.ID); err != nil {
		t.Fatal(err)
	}
	v.expect(http.StatusUnauthorized, "GET", "/api/v1/clients", "")
}

func TestEverybodyLogsOut(t *testing.T) {
	s := newSite(t)
	one, other := s.visitor(), s.visitor()
	one.logIn(secret)
	other.logIn(secret)
	one.expect(http.StatusNoContent, "DELETE", "/login?everybody=true", "")
	other.expect(http.StatusUnauthorized, "GET", "/api/v1/stats", "")
}

// A stream ends with the login that it was opened by.
func TestStreamEndsWithLogin(t *testing.T) {
	s := newSite(t)
	v := s.visitor()
	v.logIn(secret)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/api/v1/events", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	stream, err := v.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	v.expect(http.StatusNoContent, "DELETE", "/login", "")
	if _, err := io.Copy(io.Discard, stream.Body); err != nil {
		t.Errorf("the stream ended with %v", err)
	}
}

// The time is fake, since each second forgives a failure.
func TestThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		page, _ := newPage(t)
		guess := func() *httptest.ResponseRecorder {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/login", strings.NewReader(`{"username":"admin","password":"wrong"}`))
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("Origin", "http://localhost")
			answer := httptest.NewRecorder()
			page.ServeHTTP(answer, r)
			return answer
		}
		for i := range 20 {
			if answer := guess(); answer.Code != http.StatusUnauthorized {
				t.Fatalf("status %d after %d failures: %s", answer.Code, i, answer.Body)
			}
		}
		if answer := guess(); answer.Code != http.StatusTooManyRequests || answer.Header().Get("Retry-After") == "" {
			t.Errorf("status %d, Retry-After %q after 20 failures", answer.Code, answer.Header().Get("Retry-After"))
		}
	})
}

func TestFiles(t *testing.T) {
	s := newSite(t)
	v := s.visitor()
	answer, _ := v.ask("GET", "/", "")
	policy := answer.Header.Get("Content-Security-Policy")
	for _, want := range []string{"default-src 'none'", "script-src 'self';", "style-src 'self';", "require-trusted-types-for 'script'"} {
		if !strings.Contains(policy, want) {
			t.Errorf("Content-Security-Policy %q lacks %s", policy, want)
		}
	}
	if again, _ := v.ask("GET", "/", "", "If-None-Match", answer.Header.Get("ETag")); again.StatusCode != http.StatusNotModified {
		t.Errorf("the same page again: status %d, want 304", again.StatusCode)
	}
	for path, status := range map[string]int{
		"/dashboard/main.js": 200, "/dashboard/pages/overview.js": 200, "/dashboard/": 404, "/dashboard/pages": 404, "/dashboard/none.js": 404,
		"/dashboard/..%2fdashboard.go": 404,
	} {
		if answer, _ := v.ask("GET", path, ""); answer.StatusCode != status {
			t.Errorf("%s: status %d, want %d", path, answer.StatusCode, status)
		}
	}
	v.expect(http.StatusMethodNotAllowed, "POST", "/", "")
}

func TestFilesAreCompressed(t *testing.T) {
	v := newSite(t).visitor()
	_, plain := v.ask("GET", "/dashboard/style.css", "", "Accept-Encoding", "identity")
	for accepted, want := range map[string]string{"gzip, br": "gzip", "br, GZIP;q=0.5": "gzip", "gzip;q=0": "", "br": ""} {
		answer, text := v.ask("GET", "/dashboard/style.css", "", "Accept-Encoding", accepted)
		if h := answer.Header; h.Get("Content-Encoding") != want || h.Get("Vary") != "Accept-Encoding" || !strings.HasPrefix(h.Get("Content-Type"), "text/css") {
			t.Fatalf("%s: headers %v, want the coding %q", accepted, h, want)
		}
		if want == "gzip" {
			r, err := gzip.NewReader(strings.NewReader(text))
			if err != nil {
				t.Fatal(err)
			}
			whole, _ := io.ReadAll(r)
			text = string(whole)
		}
		if text != plain {
			t.Errorf("%s: the file is another", accepted)
		}
	}
}

// The manual is there without a login, below the policy of the page, and at the addresses
// that messages say.
func TestManual(t *testing.T) {
	s := newSite(t)
	v := s.visitor()
	v.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	page, _ := v.ask("GET", "/", "")
	for _, tt := range []struct {
		path     string
		status   int
		location string
	}{
		{"/docs/", 200, ""},
		{"/docs/cluster.html", 200, ""},
		{"/docs/dashboard/why.png", 200, ""},
		{"/docs", 302, "docs/"},
		{"/docs/cluster.md", 302, "cluster.html"},
		{"/docs/scale/cluster.md", 302, "../cluster.html"},
		{"/docs/none.html", 404, ""},
		{"/docs//example.com/a.md", 404, ""},
		{"/docsx", 401, ""}, // the API's
	} {
		answer, text := v.ask("GET", tt.path, "")
		if answer.StatusCode != tt.status || answer.Header.Get("Location") != tt.location {
			t.Errorf("%s: status %d to %q, want %d to %q: %s", tt.path, answer.StatusCode, answer.Header.Get("Location"), tt.status, tt.location, text)
		}
		if tt.status == 200 && answer.Header.Get("Content-Security-Policy") != page.Header.Get("Content-Security-Policy") {
			t.Errorf("%s has another policy than the page", tt.path)
		}
	}
}

// The page works below any path of a proxy, and no data becomes markup.
func TestSources(t *testing.T) {
	need.NoRace(t)
	forbidden := map[string]*regexp.Regexp{
		"an address that is not relative": regexp.MustCompile(`(href|src|from|import|fetch|get|send|listen)[=( ]+["'` + "`" + `](/|https?:)`),
		"markup from text":                regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|document\.write|DOMParser|srcdoc|javascript:`),
	}
	err := fs.WalkDir(os.DirFS("static"), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join("static", path))
		for what, pattern := range forbidden {
			if found := pattern.Find(text); found != nil {
				t.Errorf("%s has %s: %s", path, what, found)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestOptions(t *testing.T) {
	if _, err := dashboard.New(dashboard.Options{}); err == nil {
		t.Error("a dashboard without API was made")
	}
}
