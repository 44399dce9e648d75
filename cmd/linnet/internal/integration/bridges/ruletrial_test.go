package bridges

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// brief is a result in a line for each mistake and outcome.
func brief(result apitypes.RuleTrialResult) string {
	var lines []string
	for _, m := range result.Mistakes {
		lines = append(lines, m.Key+": "+m.Message)
	}
	for _, o := range result.Outcomes {
		line := fmt.Sprint(o.Message.Topic, " ", o.Message.Payload, " ", o.Result)
		for _, made := range o.Makes {
			line += " => " + strings.TrimSpace(made.Topic+" "+made.Payload)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

func TestTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, set := ruling(t, configOf(t, `
rules:
  - {name: running, filters: [t/a], when: "false", to: [{publish: out}]}
  - {name: "off", enabled: false, filters: [t/+], when: payload > 1, to: [{publish: out}]}`))
		c := mqtttest.Dial(t, s, mqtttest.Connect("device"))
		c.Publish("t/a", "1", 1, true)
		c.Publish("t/b", "2", 1, true)
		c.Publish("limit", "5", 1, true)
		if list := set.List(); len(list) != 1 {
			t.Errorf("%+v", list)
		}
		one := []apitypes.RuleMessage{{Topic: "t/a", Payload: "7"}}
		for _, tt := range []struct {
			asked apitypes.RuleTrial
			want  string
		}{
			{apitypes.RuleTrial{}, "t/a 1 stays"},
			{apitypes.RuleTrial{Name: "off"}, "t/b 2 passes => out 2\nt/a 1 stays"},
			{apitypes.RuleTrial{Name: "none"}, `: unknown rule "none"; use the name from the configuration`},
			{apitypes.RuleTrial{Rule: map[string]any{"filters": []string{"t/+"}, "window": "1m", "value": "window.sum(payload)"}}, "t/b 2 stays\nt/a 1 stays\nt/b 2 passes => 2\nt/a 1 passes => 1"},
			{apitypes.RuleTrial{YAML: "filters: [t/a]\nwhen: held(payload > 5, '5m')", Messages: one}, "t/a 7 stays\nt/a 7 passes => 7"},
			{apitypes.RuleTrial{YAML: "- {filters: [t/a], value: payload - latest('limit')}\n- {filters: [x]}", Messages: one}, "t/a 7 passes => 2\nt/a 7 other_topic"},
			{apitypes.RuleTrial{YAML: "rules: [{filters: [b], value: uint8(bytes)}]", Messages: []apitypes.RuleMessage{{Topic: "b", Base64: "/w=="}}}, "b \ufffd passes => 255"},
			{apitypes.RuleTrial{YAML: "{filters: [t], when: 'payload >'}"}, "when: column 9: unexpected token EOF"},
			{apitypes.RuleTrial{YAML: "{filters: [t], value: \"lookup('devices', 1)\"}"}, "value: unknown table devices; add it to tables, for example [{name: devices, file: devices.csv}]"},
			{apitypes.RuleTrial{YAML: "{filters: [t], window: 5m, every: 2m}"}, "every: must be a whole number of seconds that divides the window into 1 to 60 equal parts, for example 1m for a 5m window"},
			{apitypes.RuleTrial{YAML: "[{filters: [t]}, {name: b}]"}, "rules[1].filters: at least one topic filter is required, for example [sensors/#]"},
		} {
			if got := brief(set.Trial(t.Context(), tt.asked)); got != tt.want {
				t.Errorf("%+v\nhave %s\nwant %s", tt.asked, got, tt.want)
			}
		}
		var publishing sync.WaitGroup
		publishing.Go(func() {
			<-time.After(time.Second)
			c.Publish("new", "3", 1, false)
		})
		if got := brief(set.Trial(t.Context(), apitypes.RuleTrial{YAML: "{filters: [new], value: client_id}", Listen: 2})); got != "new 3 passes => device" {
			t.Errorf("while it listens: %s", got)
		}
		publishing.Wait()
	})
}
