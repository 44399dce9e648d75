package rest

import (
	"net/http/httptest"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

func TestChangesNameTheOnlyMemberTheyApplyTo(t *testing.T) {
	t.Parallel()
	member := newTestAPIWith(t, mqtttest.NewServerWith(t, &mqtt.Options{Members: &mqtt.MembersOptions{Name: "a"}}))
	single := newTestAPI(t)
	for _, tt := range []struct{ method, path, want string }{
		{"DELETE", "/api/v1/users/alice", "a"},
		{"DELETE", "/api/v1/bans?client_id=x", "a"},
		{"DELETE", "/api/v1/keys/1", "a"},
		{"DELETE", "/api/v1/clients/x", "a"},
		{"POST", "/api/v1/mqtt/blacklist/x", "a"},
		{"GET", "/api/v1/keys", ""},
		{"DELETE", "/api/v1/retained/message?topic=t", ""},
		{"POST", "/api/v1/publish", ""},
	} {
		var statuses []int
		for a, want := range map[*testAPI]string{member: tt.want, single: ""} {
			w, r := httptest.NewRecorder(), httptest.NewRequest(tt.method, tt.path, nil)
			r.SetBasicAuth("admin", testSecret)
			a.handler.ServeHTTP(w, r)
			if statuses = append(statuses, w.Code); w.Header().Get(MemberOnlyHeader) != want {
				t.Errorf("%s %s: %d %v, want %q", tt.method, tt.path, w.Code, w.Header(), want)
			}
		}
		if statuses[0] != statuses[1] {
			t.Errorf("%s %s: a member and a single broker answer %v", tt.method, tt.path, statuses)
		}
	}
}
