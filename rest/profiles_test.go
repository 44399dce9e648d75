package rest

import (
	"io"
	"net/http"
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Profiles of the process are for whoever may do everything.
func TestProfilesNeedAdmin(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) {
		o.Profiles = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, "of "+r.URL.Path) })
	})
	for _, tt := range []struct {
		name string
		who  func(*http.Request)
		want int
	}{
		{"nobody", nobody, 401},
		{"a reader", as(a.token(apitypes.ScopeRead)), 403},
		{"a publisher", as(a.token(apitypes.ScopePublish, apitypes.ScopeRead)), 403},
		{"an administrator by key", as(a.token(apitypes.ScopeAdmin)), 200},
		{"the user admin", func(*http.Request) {}, 200},
	} {
		for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap"} {
			status, text := a.text("GET", path, "", tt.who)
			if status != tt.want || (text == "of "+path) != (tt.want == 200) {
				t.Errorf("%s asks for %s: %d %s, want %d", tt.name, path, status, text, tt.want)
			}
		}
	}
	if status, _ := newTestAPI(t).text("GET", "/debug/pprof/", ""); status != 404 {
		t.Errorf("without the option: %d", status)
	}
}
