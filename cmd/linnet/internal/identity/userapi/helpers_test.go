package userapi

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const jsonType = "application/json"

// testAPI is the management API with an empty user database.
type testAPI struct {
	API
	t       testing.TB
	handler *rest.Handler
	login   string // "" for admin
	header  http.Header
	audit   strings.Builder
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newTestAPI(t testing.TB, options ...func(*API)) *testAPI {
	server := mqtt.New(&mqtt.Options{Tenants: true})
	db, err := userdb.Open(server, userdb.Options{})
	must(t, err)
	a := &testAPI{DB: func() *userdb.DB { return db }, Enabled: func() bool { return true }, t: t}
	a.Explain = func(_ context.Context, q userdb.Request) (auth.Explanation, error) {
		d, err := db.Try(q, nil)
		return auth.Explanation{Decision: d.Result, Rule: d.Rule}, err
	}
	for _, option := range options {
		option(&a.API)
	}
	o := rest.Options{
		Server: server, Secret: "secret", Logger: slog.New(slog.DiscardHandler), Audit: slog.New(slog.NewTextHandler(&a.audit, nil)),
		Accounts: []rest.Account{{Name: "customer", Password: "secret", Scopes: []apitypes.Scope{apitypes.ScopeAdmin}, Tenant: "acme"}},
	}
	o.AddRoutes("user-database", a.Register)
	a.handler, err = rest.New(o)
	must(t, err)
	t.Cleanup(func() { a.handler.Close(); db.Stop(); server.Close() })
	return a
}

// do sends a request such as "GET users". A path without a leading slash is under /user-database.
func (a *testAPI) do(request, kind string, body io.Reader) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(request, " ")
	if path[0] != '/' {
		path = "/user-database/" + path
	}
	r, w := httptest.NewRequestWithContext(a.t.Context(), method, "/api/v1"+path, body), httptest.NewRecorder()
	r.SetBasicAuth(cmp.Or(a.login, "admin"), "secret")
	r.Header.Set("Content-Type", kind)
	maps.Copy(r.Header, a.header)
	a.handler.ServeHTTP(w, r)
	return w
}

// expect checks the status of a response and a part of its body, which it returns.
func (a *testAPI) expect(request, kind, body string, status int, want string) string {
	a.t.Helper()
	w := a.do(request, kind, strings.NewReader(body))
	if w.Code != status || !strings.Contains(w.Body.String(), want) {
		a.t.Errorf("%s %.200q: got %d %.2000s, want %d %s", request, body, w.Code, w.Body, status, want)
	}
	return w.Body.String()
}

func (a *testAPI) get(path, want string) string {
	a.t.Helper()
	return a.expect("GET "+path, "", "", 200, want)
}
