package rest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/recorder"
	"github.com/linnetmq/linnet/test/dirsync"
	"github.com/linnetmq/linnet/test/proxytest"
)

func TestKeysAreCreatedUsedAndRevoked(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	made := want[newKey](a, 201, "POST", "/api/v1/keys", `{"name":"graphs","scopes":["read","read"]}`)
	if !strings.HasPrefix(made.Token, "linnet_"+made.ID+"_") || len(made.Token) < 60 || len(made.Scopes) != 1 {
		t.Errorf("%+v", made)
	}
	want[apitypes.Stats](a, 200, "GET", "/api/v1/stats", "", as(made.Token))
	want[apitypes.Stats](a, 200, "GET", "/api/v1/stats", "", func(r *http.Request) { r.SetBasicAuth("whoever", made.Token) })
	list := want[keyList](a, 200, "GET", "/api/v1/keys", "")
	if len(list.Keys) != 1 || list.Keys[0].Name != "graphs" || list.Keys[0].Used.IsZero() {
		t.Errorf("%+v", list)
	}
	text, err := os.ReadFile(a.keys.path)
	if err != nil {
		t.Fatal(err)
	}
	secret := made.Token[strings.LastIndex(made.Token, "_")+1:]
	if strings.Contains(string(text), secret) || strings.Contains(a.audit.String(), secret) {
		t.Error("the token stands in a file")
	}
	if info, err := os.Stat(a.keys.path); err != nil || info.Mode().Perm() != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("%v %v", info.Mode(), err)
	}
	again, err := OpenKeys(a.keys.path)
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := again.check(made.Token); !ok {
		t.Error("the key is lost by a restart")
	}
	for _, wrong := range []string{"", "linnet_", "linnet__", made.Token + "x", made.Token[:len(made.Token)-1], strings.TrimPrefix(made.Token, "linnet_"), "linnet_" + made.ID + "_"} {
		if _, ok := again.check(wrong); ok {
			t.Errorf("token %q is accepted", wrong)
		}
	}
	want[any](a, 204, "DELETE", "/api/v1/keys/"+made.ID, "")
	if status, _ := a.text("GET", "/api/v1/stats", "", as(made.Token)); status != 401 {
		t.Errorf("the revoked key: %d", status)
	}
}

func TestKeysRefused(t *testing.T) {
	t.Parallel()
	k, err := OpenKeys(filepath.Join(t.TempDir(), "keys"))
	if err != nil {
		t.Fatal(err)
	}
	for name, f := range map[string]func() error{
		"no name":    func() error { _, _, err := k.Create("", []apitypes.Scope{apitypes.ScopeRead}, time.Time{}); return err },
		"no scope":   func() error { _, _, err := k.Create("n", nil, time.Time{}); return err },
		"odd scope":  func() error { _, _, err := k.Create("n", []apitypes.Scope{"root"}, time.Time{}); return err },
		"expired":    func() error { _, _, err := k.Create("n", []apitypes.Scope{apitypes.ScopeRead}, time.Now()); return err },
		"no such id": func() error { return k.Revoke("x") },
	} {
		if f() == nil {
			t.Errorf("%s is accepted", name)
		}
	}
	gone := &Keys{path: filepath.Join(t.TempDir(), "no", "such", "folder"), list: map[string]*storedKey{}}
	if _, _, err := gone.Create("n", []apitypes.Scope{apitypes.ScopeRead}, time.Time{}); err == nil || len(gone.List()) != 0 {
		t.Errorf("a key that could not be stored: %v", err)
	}
	for name, text := range map[string]string{"no JSON": "{", "null": "[null]", "no hash": `[{"id":"x"}]`} {
		path := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenKeys(path); err == nil {
			t.Errorf("a file with %s is accepted", name)
		}
	}
}

func TestKeysSurviveAPowerCut(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	k, err := OpenKeys(filepath.Join(dir, "keys"))
	if err != nil {
		t.Fatal(err)
	}
	var made apitypes.Key
	dirsync.Expect(t, dir, "keys", func() { made, _, err = k.Create("n", []apitypes.Scope{apitypes.ScopeRead}, time.Time{}) })
	if err != nil {
		t.Fatal(err)
	}
	dirsync.Expect(t, dir, "keys", func() { err = k.Revoke(made.ID) })
	if err != nil {
		t.Fatal(err)
	}
}

func TestKeysExpire(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k, err := OpenKeys(filepath.Join(t.TempDir(), "keys"))
		if err != nil {
			t.Fatal(err)
		}
		_, token, err := k.Create("n", []apitypes.Scope{apitypes.ScopeRead}, time.Now().Add(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Hour - time.Second)
		if _, ok := k.check(token); !ok {
			t.Error("expired too soon")
		}
		<-time.After(time.Second)
		if _, ok := k.check(token); ok {
			t.Error("it does not expire")
		}
	})
}

// whileTimeStands gives f an API, and a way to GET from it, in fake time: failed logins are
// forgiven second by second.
func whileTimeStands(t *testing.T, secret string, f func(t *testing.T, keys *Keys, get getter)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		keys, err := OpenKeys(filepath.Join(t.TempDir(), "api-keys.json"))
		if err != nil {
			t.Fatal(err)
		}
		h, err := New(Options{Server: mqtttest.NewServer(t).Server, Logger: slog.New(slog.DiscardHandler), Secret: secret, Keys: keys})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		f(t, keys, func(path string, login func(*http.Request)) *httptest.ResponseRecorder {
			r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, http.NoBody), httptest.NewRecorder()
			login(r)
			h.ServeHTTP(w, r)
			return w
		})
	})
}

type getter func(path string, login func(*http.Request)) *httptest.ResponseRecorder

func asAdmin(password string) func(*http.Request) {
	return func(r *http.Request) { r.SetBasicAuth(AdminUser, password) }
}

func TestGuessingIsSlowedDown(t *testing.T) {
	t.Parallel()
	whileTimeStands(t, testSecret, func(t *testing.T, _ *Keys, get getter) {
		for i := range freeFailures {
			if status := get("/api/v1/stats", asAdmin("guess")).Code; status != 401 {
				t.Fatalf("failure %d: %d", i, status)
			}
		}
		w := get("/api/v1/stats", asAdmin(testSecret)) // also the right password, or guessing would go on
		if w.Code != 429 || w.Header().Get("Retry-After") == "" || w.Header().Get("Content-Type") != "application/problem+json" {
			t.Errorf("%d %v", w.Code, w.Header())
		}
		if status := get("/healthz", asAdmin(testSecret)).Code; status != 200 {
			t.Errorf("health: %d", status)
		}
	})
}

// Behind a proxy all have one address. Who guesses there locks out nobody whose
// login cannot be guessed, nor other users.
func TestGuessingLocksOutNobodyElse(t *testing.T) {
	t.Parallel()
	secret := rand.Text()
	whileTimeStands(t, secret, func(t *testing.T, keys *Keys, get getter) {
		_, token, err := keys.Create("test", []apitypes.Scope{apitypes.ScopeRead}, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		for range freeFailures + 1 {
			get("/api/v1/stats", asAdmin("guess"))
			get("/api/v1/stats", as("linnet_wrong_key"))
		}
		for _, tt := range []struct {
			name   string
			login  func(*http.Request)
			status int
		}{
			{"who guesses", asAdmin("guess"), 429},
			{"who guesses keys", as("linnet_wrong_key"), 429},
			{"the generated secret", asAdmin(secret), 200},
			{"a key", as(token), 200},
			{"a key as password", asAdmin(token), 200},
		} {
			if w := get("/api/v1/stats", tt.login); w.Code != tt.status {
				t.Errorf("%s: %d %s, want %d", tt.name, w.Code, w.Body, tt.status)
			}
		}
	})
}

func TestRandomPasswords(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		rand.Text(): true, rand.Text()[:25]: false, "correct horse battery staple": false, "": false,
	} {
		if got := newPassword(text).random; got != want {
			t.Errorf("%q: random %t, want %t", text, got, want)
		}
	}
}

func TestGuessesFromOneNetwork(t *testing.T) {
	t.Parallel()
	for _, v := range proxytest.Visitors {
		t.Run(v.Name, func(t *testing.T) {
			t.Parallel()
			whileTimeStands(t, testSecret, func(t *testing.T, _ *Keys, get getter) {
				ask := func(from, password string) int {
					return get("/api/v1/stats", func(r *http.Request) {
						r.RemoteAddr = net.JoinHostPort(from, "40000")
						r.SetBasicAuth(AdminUser, password)
					}).Code
				}
				for range freeFailures {
					if code := ask(v.First, "guess"); code != http.StatusUnauthorized {
						t.Fatalf("a guess: %d", code)
					}
				}
				want := http.StatusOK
				if v.One {
					want = http.StatusTooManyRequests
				}
				if code := ask(v.Second, testSecret); code != want {
					t.Errorf("the right password after guesses: %d, want %d", code, want)
				}
			})
		})
	}
}

func TestThrottleRecovers(t *testing.T) {
	t.Parallel()
	x := newThrottle()
	now := time.Now()
	from := func(addr string) throttleKey { return throttleKeyOf(netip.MustParseAddr(addr), "ann") }
	one, two := from("2001:db8::1"), from("2001:db8::2") // of one /64
	other := from("::ffff:10.0.0.1")
	another := throttleKey{one.source, one.name + 1} // of the same address
	for range freeFailures {
		x.Add(one, 1, now)
	}
	if x.Wait(two, now) == 0 || x.Wait(other, now) != 0 || x.Wait(another, now) != 0 || x.Wait(throttleKey{}, now) != 0 {
		t.Error("the wrong ones are blocked")
	}
	if x.Wait(one, now.Add(2*time.Second)) != 0 {
		t.Error("it is not forgiven after a while")
	}
}

func TestEveryChangeIsAudited(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	a.lasting("c")
	token := a.token(apitypes.ScopePublish)
	a.text("POST", "/api/v1/publish", `{"topic":"t","payload":"hush"}`, as(token))
	a.text("POST", "/api/v1/clients/c/disconnect", `{}`)
	a.text("POST", "/unsubscribe", "topic=a&clientId=c", header("Content-Type", "application/x-www-form-urlencoded"))
	a.text("DELETE", "/api/v1/clients/c", "", as(token))
	a.text("DELETE", "/api/v1/clients/c", "", nobody)
	a.text("GET", "/api/v1/clients", "")
	type line struct {
		Who, From, Method, Path, Operation, Topic, Filter string
		ClientID                                          string `json:"client_id"`
		Status                                            int
	}
	var got []line
	for text := range strings.Lines(a.audit.String()) {
		var l line
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(l.From, "127.0.0.1:") {
			t.Errorf("from %q", l.From)
		}
		if strings.HasPrefix(l.Who, "key ") {
			l.Who = "key"
		}
		l.From = ""
		got = append(got, l)
	}
	want := []line{
		{Who: "key", Method: "POST", Path: "/api/v1/publish", Operation: "publish", Topic: "t", Status: 200},
		{Who: "admin", Method: "POST", Path: "/api/v1/clients/c/disconnect", Operation: "disconnectClient", ClientID: "c", Status: 202},
		{Who: "admin", Method: "POST", Path: "/unsubscribe", ClientID: "c", Filter: "a", Status: 200},
		{Who: "key", Method: "DELETE", Path: "/api/v1/clients/c", Status: 403},
		{Who: "nobody", Method: "DELETE", Path: "/api/v1/clients/c", Status: 401},
	}
	if len(got) != len(want) {
		t.Fatalf("%d lines, want %d: %+v", len(got), len(want), got)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("line %d: %+v, want %+v", i, got[i], want[i])
		}
	}
	if strings.Contains(a.audit.String(), "hush") {
		t.Error("the payload is in the audit log")
	}
}

// Whoever fails to log in is noted, by any method, with name and address, but does not push out
// what admins have changed.
func TestFailedLoginsAreRecordedSeparately(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		audit := &logBuffer{}
		h, err := New(Options{
			Server: mqtttest.NewServer(t).Server, Logger: slog.New(slog.DiscardHandler), Secret: testSecret, Audit: slog.New(slog.NewJSONHandler(audit, nil)),
			From: func(r *http.Request) string { return r.Header.Get("X-Forwarded-For") },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		ask := func(method, path, name, password string) string {
			r := httptest.NewRequestWithContext(t.Context(), method, path, http.NoBody)
			r.Header.Set("X-Forwarded-For", "192.0.2.7")
			if name != "" {
				r.SetBasicAuth(name, password)
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			return w.Body.String()
		}
		ask("DELETE", "/api/v1/retained/message?topic=a", AdminUser, testSecret)
		for range recorder.RecentLimit {
			ask("DELETE", "/api/v1/clients/c", "", "")
		}
		ask("GET", "/api/v1/clients", "mallory", "guess")
		ask("GET", "/api/v1/clients", "x", "linnet_abcdefgh_hush")
		ask("GET", "/api/v1/clients", "", "") // a browser does so before it asks for a password
		r := httptest.NewRequestWithContext(t.Context(), "POST", "/login", http.NoBody)
		r.Header.Set("X-Forwarded-For", "192.0.2.8")
		if _, err := h.LogIn(r, "eve", "hush"); err == nil {
			t.Error("a wrong password is right")
		}
		var changes changeList
		var refused failedLoginList
		for path, v := range map[string]any{"/api/v1/changes": &changes, "/api/v1/logins/refused?limit=4": &refused} {
			if err := json.Unmarshal([]byte(ask("GET", path, AdminUser, testSecret)), v); err != nil {
				t.Fatal(err)
			}
		}
		if len(changes.Changes) != 1 || changes.Changes[0].Who != AdminUser || changes.Changes[0].From != "192.0.2.7" {
			t.Errorf("changes: %+v", changes.Changes)
		}
		got := ""
		for _, s := range refused.Refused {
			got += fmt.Sprintf("%s from %s: %s %s %d; ", s.Name, s.From, s.Method, s.Path, s.Status)
		}
		if want := "eve from 192.0.2.8: POST /login 401; key abcdefgh from 192.0.2.7: GET /api/v1/clients 401; " +
			"mallory from 192.0.2.7: GET /api/v1/clients 401;  from 192.0.2.7: DELETE /api/v1/clients/c 401; "; got != want {
			t.Errorf("strangers: %s\nwant %s", got, want)
		}
		lines := func() int { return strings.Count(audit.String(), "\n") }
		if n := lines(); n != 21 || strings.Contains(audit.String(), "hush") {
			t.Errorf("%d lines about one change and %d strangers", n, recorder.RecentLimit+3)
		}
		<-time.After(time.Minute)
		ask("GET", "/api/v1/clients", "mallory", "guess")
		if text := audit.String(); lines() != 22 || !strings.Contains(text, `"name":"mallory","from":"192.0.2.7"`) || !strings.Contains(text, `"suppressed":983`) {
			t.Errorf("a minute later: %s", text[strings.LastIndex(strings.TrimSpace(text), "\n"):])
		}
	})
}

// A page's login is decided by the connection of its request, too.
func TestLocalUsersLogInByPage(t *testing.T) {
	t.Parallel()
	type known struct{}
	a := newTestAPI(t, func(o *Options) {
		o.LocalUsers = map[string]string{"joe": "weak"}
		o.Local = func(r *http.Request) bool { return r.Context().Value(known{}) != nil }
	})
	r := httptest.NewRequestWithContext(context.WithValue(t.Context(), known{}, true), "POST", "/login", http.NoBody)
	if _, err := a.handler.LogIn(r, "joe", "weak"); err != nil {
		t.Error(err)
	}
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	good := a.handler.options
	for name, change := range map[string]func(*Options){
		"no server":         func(o *Options) { o.Server = nil },
		"no logger":         func(o *Options) { o.Logger = nil },
		"nobody":            func(o *Options) { o.Secret, o.Users, o.Keys = "", nil, nil },
		"an empty password": func(o *Options) { o.Users = map[string]string{"x": ""} },
	} {
		o := good
		change(&o)
		if _, err := New(o); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestWithoutKeys(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) { o.Keys, o.LogLevel = nil, nil })
	for path, status := range map[string]int{"GET /api/v1/keys": 200, "DELETE /api/v1/keys/x": 404, "GET /api/v1/log-level": 501} {
		method, path, _ := strings.Cut(path, " ")
		if got, text := a.text(method, path, ""); got != status {
			t.Errorf("%s %s: %d %s", method, path, got, text)
		}
	}
	if got, _ := a.text("POST", "/api/v1/keys", `{"name":"n","scopes":["read"]}`); got != 501 {
		t.Errorf("create: %d", got)
	}
	if got, _ := a.text("PUT", "/api/v1/log-level", `{"level":"info"}`); got != 501 {
		t.Errorf("level: %d", got)
	}
	if got, _ := a.text("GET", "/api/v1/stats", "", as("linnet_a_b")); got != 401 {
		t.Errorf("a key: %d", got)
	}
}

func TestLogLevelAtRunTime(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	want[levelSetting](a, 200, "PUT", "/api/v1/log-level", `{"level":"warn"}`)
	if got := want[levelSetting](a, 200, "GET", "/api/v1/log-level", ""); got.Level != "warn" || a.level.Level() != 4 {
		t.Errorf("%+v %v", got, a.level)
	}
	if status, _ := a.text("PUT", "/api/v1/log-level", `{"level":"loud"}`); status != 422 {
		t.Errorf("loud: %d", status)
	}
}

func TestHealth(t *testing.T) {
	t.Parallel()
	var reasons []string
	a := newTestAPI(t, func(o *Options) { o.NotReady = func() []string { return reasons } })
	if status, _ := a.text("GET", "/readyz", "", nobody); status != 200 {
		t.Errorf("ready: %d", status)
	}
	reasons = []string{"the store is full"}
	if status, text := a.text("GET", "/readyz", "", nobody); status != 503 || strings.Contains(text, "store") {
		t.Errorf("not ready: %d %s", status, text)
	}
	if got := want[healthView](a, 200, "GET", "/api/v1/health", ""); got.Ready || len(got.Reasons) != 1 {
		t.Errorf("%+v", got)
	}
	if status, text := a.text("GET", "/healthz", "", nobody); status != 200 || text != "ok\n" {
		t.Errorf("alive: %d %s", status, text)
	}
	a.handler.Close()
	if got := want[healthView](a, 200, "GET", "/api/v1/health", ""); len(got.Reasons) != 2 {
		t.Errorf("%+v", got)
	}
}

// A browser asks for a password by its own dialog when somebody opens an address,
// but not in front of a page whose login has ended.
func TestWhoIsAskedForAPassword(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	cookie := header("Cookie", "linnet_0123=ended")
	for _, tt := range []struct {
		name   string
		change func(*http.Request)
		asked  bool
	}{
		{"a program", func(r *http.Request) { r.Header.Del("Cookie") }, true},
		{"an address", header("Sec-Fetch-Mode", "navigate"), true},
		{"a page", header("Sec-Fetch-Mode", "cors"), false},
		{"a page without TLS", cookie, false},
		{"an address without TLS", header("Accept", "text/html,*/*"), true},
	} {
		resp := a.do("GET", "/api/v1/stats", "", cookie, nobody, tt.change)
		if request := resp.Header.Get("WWW-Authenticate") != ""; resp.StatusCode != 401 || request != tt.asked {
			t.Errorf("%s: %d, asked: %t, want %t", tt.name, resp.StatusCode, request, tt.asked)
		}
	}
}

// A local user's password is good for requests of this machine alone, and another
// one for the same name goes on.
func TestLocalUsers(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) {
		o.LocalUsers = map[string]string{AdminUser: "weak", "joe": "weak"}
		o.Local = func(r *http.Request) bool { return r.Header.Get("Via") == "" && r.Host != "" }
	})
	for _, tt := range []struct {
		name, password, via string
		want                int
	}{
		{AdminUser, "weak", "", 200},
		{"joe", "weak", "", 200},
		{AdminUser, "weak", "1.1 proxy", 401},
		{"joe", "weak", "1.1 proxy", 401},
		{"ann", "weak", "", 401},
		{AdminUser, testSecret, "1.1 proxy", 200},
	} {
		status, _ := a.text("GET", "/api/v1/stats", "", func(r *http.Request) {
			r.SetBasicAuth(tt.name, tt.password)
			if tt.via != "" {
				r.Header.Set("Via", tt.via)
			}
		})
		if status != tt.want {
			t.Errorf("%s with %q via %q: %d, want %d", tt.name, tt.password, tt.via, status, tt.want)
		}
		r := httptest.NewRequestWithContext(t.Context(), "POST", "http://localhost/login", http.NoBody)
		r.Header.Set("Via", tt.via)
		if _, err := a.handler.LogIn(r, tt.name, tt.password); (err == nil) != (tt.want == 200) {
			t.Errorf("LogIn of %s with %q via %q: %v", tt.name, tt.password, tt.via, err)
		}
	}
	if _, err := New(Options{Server: a.server.Server, Logger: slog.New(slog.DiscardHandler), Secret: "x", LocalUsers: map[string]string{"a": "b"}}); err == nil {
		t.Error("local users without a way to know them are accepted")
	}
}
