package rest

import (
	"slices"
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// comqtt's blacklist are the bans of a client identifier alone.
func TestComqttBlacklist(t *testing.T) {
	t.Parallel()
	bans := &memoryBans{}
	a := newTestAPI(t, func(o *Options) { o.Bans = bans })
	listed := func(ids ...string) {
		t.Helper()
		if got := want[[]string](a, 200, "GET", "/api/v1/mqtt/blacklist", ""); got == nil || !slices.Equal(got, ids) {
			t.Errorf("listed: %q, want %q", got, ids)
		}
	}
	listed()
	if got := want[string](a, 200, "POST", "/api/v1/mqtt/blacklist/dev%2F1", ""); got != "dev/1" {
		t.Errorf("added: %q", got)
	}
	want[any](a, 204, "POST", "/api/v1/bans", `{"client_id":"c","network":"10.0.0.0/8"}`)
	want[any](a, 204, "POST", "/api/v1/bans", `{"username":"joe"}`)
	want[any](a, 204, "POST", "/api/v1/bans", `{"client_id":"d","until":"2999-01-01T00:00:00Z"}`)
	listed("dev/1", "d")
	if got := want[string](a, 200, "DELETE", "/api/v1/mqtt/blacklist/dev%2F1", ""); got != "dev/1" {
		t.Errorf("removed: %q", got)
	}
	if status, text := a.text("DELETE", "/api/v1/mqtt/blacklist/c", ""); status != 200 || text != "" || len(bans.List()) != 3 {
		t.Errorf("one that is not listed: %d %q, %+v", status, text, bans.List())
	}
	listed("d")
	for _, method := range []string{"POST", "DELETE"} {
		if text := want[string](a, 500, method, "/api/v1/mqtt/blacklist/fail", ""); text == "" {
			t.Errorf("%s that fails: no text", method)
		}
		want[any](a, 403, method, "/api/v1/mqtt/blacklist/x", "", as(a.token(apitypes.ScopeRead)))
	}
	want[[]string](a, 200, "GET", "/api/v1/mqtt/blacklist", "", as(a.token(apitypes.ScopeRead)))
	none := newTestAPI(t)
	want[[]string](none, 200, "GET", "/api/v1/mqtt/blacklist", "")
	want[string](none, 501, "POST", "/api/v1/mqtt/blacklist/c", "")
	want[string](none, 501, "DELETE", "/api/v1/mqtt/blacklist/c", "")
}
