package auth_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

func TestWithoutRules(t *testing.T) {
	t.Parallel()
	const about = "$SYS/broker/connection/clients"
	for _, tt := range []struct {
		action   auth.Action
		topic    string
		want     mqtt.Decision
		narrower bool
	}{
		{auth.Subscribe, "#", mqtt.Allow, false},
		{auth.Subscribe, "+/broker/#", mqtt.Allow, false},
		{auth.Subscribe, "$SYS/#", mqtt.Allow, true},
		{auth.Subscribe, "$SYS/broker/+/clients/c", mqtt.Allow, true},
		{auth.Subscribe, "$SYS/broker/clients/#", mqtt.Allow, false},
		{auth.Subscribe, about + "/#", mqtt.Deny, false},
		{auth.Subscribe, about + "/c/+", mqtt.Deny, false},
		{auth.Receive, about + "/c", mqtt.Deny, false},
		{auth.Receive, about + "/a/b", mqtt.Deny, false},
		{auth.Receive, "$SYS/broker/uptime", mqtt.Allow, false},
		{auth.Subscribe, auth.EMQXEvents, mqtt.Allow, false},
		{auth.Publish, "a", mqtt.Allow, false},
	} {
		if v := auth.Private(nil).WithoutRules(tt.action, tt.topic); v.Decision != tt.want || v.Narrower != tt.narrower || !v.NoRules || v.Rule == "" {
			t.Errorf("%v %s: %+v", tt.action, tt.topic, v)
		}
	}
}
