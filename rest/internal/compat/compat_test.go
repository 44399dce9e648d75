package compat

import (
	"cmp"
	"net/http"
	"strings"
	"testing"
)

// The responses are tested through package rest. This test covers what rest relies on: no route that
// makes a change, shows payloads or shows the configuration is registered with too narrow a scope.
func TestScopes(t *testing.T) {
	t.Parallel()
	special := map[string]string{
		"POST /publish": scopePublish, "POST /api/v1/mqtt/message": scopePublish,
		"GET /api/v1/mqtt/retained": scopeRead, "GET /api/v1/mqtt/config": scopeAdmin,
	}
	Register(Options{Handle: func(pattern, scope string, _ http.HandlerFunc) {
		want := scopeAdmin
		if strings.HasPrefix(pattern, "GET ") {
			want = scopeInspect
		}
		if want = cmp.Or(special[pattern], want); scope != want {
			t.Errorf("%s has the scope %s, want %s", pattern, scope, want)
		}
		delete(special, pattern)
	}})
	if len(special) > 0 {
		t.Errorf("not registered: %v", special)
	}
}
