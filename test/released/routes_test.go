package released

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/test/program"
)

// wildcard matches a parameter in the path of a route.
var wildcard = regexp.MustCompile(`\{.*?\}`)

// TestRoutes checks the released routes that the OpenAPI document does not describe, such as
// those of gmqtt and comqtt. The last release lists them in routes.txt.
func TestRoutes(t *testing.T) {
	t.Parallel()
	const secret = "a secret for this test"
	h, err := rest.New(rest.Options{
		Server: mqtt.New(nil), Logger: slog.New(slog.DiscardHandler), Secret: secret,
		Metrics: http.NotFoundHandler(),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	for route := range strings.Lines(recorded(t, "routes.txt")) {
		method, path, _ := strings.Cut(strings.TrimSpace(route), " ")
		// No route has this method, so the answer lists the methods of the path and changes nothing.
		request := httptest.NewRequestWithContext(t.Context(), http.MethodTrace, wildcard.ReplaceAllString(path, "x"), http.NoBody)
		request.SetBasicAuth(rest.AdminUser, secret)
		answer := httptest.NewRecorder()
		if h.ServeHTTP(answer, request); !strings.Contains(answer.Header().Get("Allow"), method) {
			t.Errorf("%s %s is gone: status %d, Allow: %s", method, path, answer.Code, answer.Header().Get("Allow"))
		}
	}
}

// TestBinaryRoutes checks the routes outside of the OpenAPI document that the binary adds to those of
// package rest. The last release lists them in routes-binary.txt.
func TestBinaryRoutes(t *testing.T) {
	t.Parallel()
	m := layout{}.create(t, program.Linnet(t), t.TempDir())
	defer m.kill()
	if status, _, _ := m.send("admin", http.MethodGet, "/debug/pprof/", ""); status != http.StatusOK { // accepts any method
		t.Errorf("GET /debug/pprof/: status %d", status)
	}
	for route := range strings.Lines(recorded(t, "routes-binary.txt")) {
		method, path, _ := strings.Cut(strings.TrimSpace(route), " ")
		status, header, _ := m.send("admin", http.MethodTrace, wildcard.ReplaceAllString(path, "x"), "") // see TestRoutes
		if !strings.Contains(header.Get("Allow"), method) {
			t.Errorf("%s %s is gone: status %d, Allow: %s", method, path, status, header.Get("Allow"))
		}
	}
}

// openAPINames describes the names that generated clients get from an OpenAPI document.
func openAPINames(t *testing.T, text []byte) []string {
	t.Helper()
	var doc struct {
		Paths map[string]map[string]struct {
			ID string `json:"operationId"`
		}
		Components struct{ Schemas map[string]any }
	}
	if err := json.Unmarshal(text, &doc); err != nil {
		t.Fatal(err)
	}
	names := facts{}
	for path, methods := range doc.Paths {
		for method, op := range methods {
			names.add(method + " " + path + " is " + op.ID)
		}
	}
	for name := range doc.Components.Schemas {
		names.add("schema " + name)
	}
	return names.sorted()
}
