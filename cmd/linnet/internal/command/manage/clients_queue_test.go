package manage

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestPurgeNamesWhatStays(t *testing.T) {
	t.Parallel()
	bridges := []apitypes.Bridge{{Name: "stream", Target: "kafka", Waiting: 1}, {Name: "idle", Target: "mqtt"}, {Name: "site", Target: "mqtt", Waiting: 3}}
	text := describePurge(apitypes.PurgeResult{InBridges: 2, Delayed: 1}, true, bridges)
	for _, want := range []string{"2 messages in the queues of MQTT bridges not removed", "bridges\n  bridge site has 3 messages queued in all\n1 delayed message not removed"} {
		if !strings.Contains(text, want) {
			t.Errorf("the output %q lacks %q", text, want)
		}
	}
}

func TestPurgeNamesRulesWithABacklog(t *testing.T) {
	t.Parallel()
	text := describeRuleBacklogs([]apitypes.Rule{{Name: "idle"}, {Name: "fanout", Waiting: 2}})
	if !strings.HasPrefix(text, "rule fanout has 2 messages queued") || strings.Contains(text, "idle") {
		t.Errorf("the output is %q", text)
	}
}
