package rest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtttest"
)

// These tests rule out defects of other brokers' APIs.

// Nothing of the API answers who does not log in, or with what everybody knows,
// and no page of a browser may read it.
func TestAPIRejectsUnauthenticatedRequests(t *testing.T) {
	t.Parallel()
	logins := map[string]func(*http.Request){
		"no login":              func(r *http.Request) { r.Header.Del("Authorization") },
		"admin with no word":    func(r *http.Request) { r.SetBasicAuth(AdminUser, "") },
		"what others ship with": func(r *http.Request) { r.SetBasicAuth("admin", "admin") },
		"a token of nobody":     as("linnet_1_0000"),
		"a JWT of a known key":  as("eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhZG1pbiJ9.00"),
	}
	for what, login := range logins {
		a := newTestAPI(t) // each has its own count of failures
		for _, path := range []string{"/api/v1/clients", "/api/v1/stats", "/api/v1/keys", "/api/v1/retained", "/api/v1/users"} {
			if status, text := a.text("GET", path, "", login); status != http.StatusUnauthorized {
				t.Errorf("%s, %s: %d %s", path, what, status, text)
			}
		}
	}
	a := newTestAPI(t)
	fromAfar := func(r *http.Request) { r.Header.Set("Origin", "https://evil.example") }
	for _, method := range []string{"GET", "OPTIONS"} {
		for name := range a.do(method, "/api/v1/clients", "", fromAfar).Header {
			if strings.HasPrefix(name, "Access-Control-") {
				t.Errorf("%s: a foreign page gets the header %s", method, name)
			}
		}
	}
}

// A client that is connected is shown as connected, with all lists that have it.
func TestALiveClientIsShownAsConnected(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	connect := mqtttest.Connect("live")
	connect.Username, connect.UsernameFlag = "joe", true
	connect.Password, connect.PasswordFlag = []byte("joes secret"), true
	c := mqtttest.Dial(t, a.server, connect)
	c.Ping()
	for _, path := range []string{"/api/v1/clients/live", "/api/v1/clients", "/api/v1/clients?connected=true"} {
		status, text := a.text("GET", path, "")
		if status != http.StatusOK || !strings.Contains(text, `"client_id":"live"`) || !strings.Contains(text, `"connected":true`) {
			t.Errorf("%s: %d %s", path, status, text)
		}
		if strings.Contains(text, "secret") || strings.Contains(text, "password") {
			t.Errorf("%s shows a password: %s", path, text)
		}
	}
	if _, text := a.text("GET", "/api/v1/clients?connected=false", ""); strings.Contains(text, "live") {
		t.Errorf("among those without a connection: %s", text)
	}
}
