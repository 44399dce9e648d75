package rest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// pausedBody is an empty part of a body, which calls a function when it is read.
type pausedBody func()

func (f pausedBody) Read([]byte) (int, error) { f(); return 0, io.EOF }

// postParts passes a request to the handler, and returns its status. A length of -1 is unknown.
func (a *testAPI) postParts(path string, login func(*http.Request), length int, parts ...io.Reader) int {
	r, w := httptest.NewRequest("POST", "/api/v1"+path, io.MultiReader(parts...)), httptest.NewRecorder()
	r.ContentLength = int64(length)
	r.Header.Set("Content-Type", "application/json")
	login(r)
	a.handler.ServeHTTP(w, r)
	return w.Code
}

func messageOfSize(size int) string {
	return `{"topic":"t","payload":"` + strings.Repeat(",", size) + `"}`
}

func TestBodiesCountAgainstTheMemoryBudget(t *testing.T) {
	t.Parallel()
	for _, tenants := range []bool{false, true} {
		a := newTestAPIWith(t, mqtttest.NewServerWith(t, &mqtt.Options{Tenants: tenants, MemoryBudget: 4 << 20}))
		login, other := as(a.token(apitypes.ScopeAdmin)), as(a.token(apitypes.ScopeAdmin))
		if tenants {
			a.expect("POST /tenants", `{"name":"a"}`, 201, "")
			a.expect("POST /tenants", `{"name":"b"}`, 201, "")
			login, other = a.keyOf("a"), a.keyOf("b")
		}
		expect := func(what string, got, want int) {
			t.Helper()
			if got != want {
				t.Errorf("tenants %t, %s: got %d, want %d", tenants, what, got, want)
			}
		}
		half, unread := messageOfSize(500_000), pausedBody(func() { t.Error("a refused body was read") })
		expect("the first request", a.postParts("/publish", login, len(half), pausedBody(func() {
			expect("a concurrent one", a.postParts("/publish", login, len(half), unread), 503)
			a.expect("POST /publish", messageOfSize(100), 200, "", login)
			a.expect("POST /publish", messageOfSize(200_000), 200, "", other)
		}), strings.NewReader(half)), 200)
		a.expect("POST /publish", half, 200, "", login)
		expect("many short lines", a.postParts("/retained/import", login, -1, strings.NewReader(strings.Repeat(messageOfSize(10_000)+"\n", 120))), 200)
		expect("a declared length", a.postParts("/publish/bulk", login, 60<<20, unread), 413)
		expect("an unknown length", a.postParts("/publish", login, -1, strings.NewReader(messageOfSize(1<<20))), 413)
		expect("a long line", a.postParts("/retained/import", login, -1, strings.NewReader(messageOfSize(1<<20))), 413)
		a.expect("POST /publish/bulk", `{"messages":[`+strings.Repeat("0,", 20_000)+"0]}", 413, "memory budget", login)
	}
}

func TestRevokedKeyCannotFinishARequest(t *testing.T) {
	t.Parallel()
	for path, first := range map[string]string{"/retained/import": `{"topic":"before","payload":"x"}` + "\n", "/publish": " "} {
		a := newTestAPI(t)
		login, revoke := as(a.token(apitypes.ScopeAdmin)), pausedBody(func() { a.keys.Revoke(a.keys.List()[0].ID) })
		status := a.postParts(path, login, -1, strings.NewReader(first), revoke, strings.NewReader(`{"topic":"after","payload":"x","retain":true}`))
		if _, published := a.server.RetainedMessage("after"); published || status != 401 {
			t.Errorf("%s: status %d, published = %t", path, status, published)
		}
	}
}

func TestTenantCannotFloodTheAuditLog(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	key, other := a.keyOf("acme"), a.keyOf(otherTenant)
	path, body := "/clients/"+strings.Repeat("c", 1000)+"/unsubscribe", `{"filters":["`+strings.Repeat("f", 1000)+`"]}`
	for range 1500 {
		a.postParts(path, key, -1, strings.NewReader(body))
	}
	if text := a.audit.String(); len(text) > 1<<20+50_000 || strings.Contains(text, strings.Repeat("f", 300)) {
		t.Errorf("the audit log has %d bytes", len(text))
	}
	a.clientOf("acme", "c")
	a.postParts("/clients/c/disconnect", key, -1, strings.NewReader("{}"))
	a.postParts("/clients/none/disconnect", other, -1, strings.NewReader("{}"))
	for _, want := range []string{"/clients/c/disconnect", `"suppressed":`, "/clients/none/disconnect"} {
		if !strings.Contains(a.audit.String(), want) {
			t.Errorf("the audit log lacks %s", want)
		}
	}
}
