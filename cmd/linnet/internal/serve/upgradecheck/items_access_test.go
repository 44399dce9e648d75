package upgradecheck

import (
	"strings"
	"testing"
)

func TestAccessItems(t *testing.T) {
	const jwt = "access: {jwt: {secret: 0123456789abcdef0123456789abcdef"
	const bans = `{"bans": [{"client_id": "a"}, {"client_id": "@t/b"}, {"client_id": "c", "tenant": "t"}, {"client_id": "d", "automatic": true}, {"username": "e"}]}`
	for _, tt := range []struct {
		find           finder
		settings, want string
	}{
		{tokensWithoutAudience, jwt + "}}", "access.jwt"},
		{tokensWithoutAudience, jwt + ", audience: mqtt}}", ""},
		{tokensWithoutAudience, jwt + ", claims: [aud=mqtt]}}", ""},
		{listenersWithoutTrustedProxies, `listeners: [{id: a, address: ":1", proxy_protocol: true}, {id: b, address: "127.0.0.1:2", proxy_protocol: true},
  {id: c, address: ":3", proxy_protocol: true, proxy_trusted: [10.0.0.0/8]}, {id: d, address: ":4"}]`, "a"},
		{bansOfLocalClientIDs, "access: {user_database: true}\ntenants: {enabled: true}", "a"},
		{bansOfLocalClientIDs, "data_dir: .", ""},
	} {
		found, err := tt.find(t.Context(), installationOf(t, tt.settings, map[string]string{"/bans": bans}))
		if err != nil || strings.Join(found, " ") != tt.want {
			t.Errorf("%s: found %q, %v, want %q", tt.settings, found, err, tt.want)
		}
	}
}
