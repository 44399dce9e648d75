package upgradecheck

import (
	"strings"
	"testing"
)

func TestSessionsNearDefaultLimits(t *testing.T) {
	const clients = `{"clients": [{"client_id": "long", "queued": 100000}, {"client_id": "large", "queued_bytes": 200000000},
		{"client_id": "short", "queued": 10}, {"client_id": "linnet:bridge:b", "queued": 100000}]}`
	for settings, want := range map[string]string{"queues: {}": "long large", "queues: {durable_maximum_messages: 100000}": ""} {
		got, err := sessionsNearDefaultLimits(t.Context(), installationOf(t, settings, map[string]string{"/clients": clients}))
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v", settings, got, err)
		}
	}
}
