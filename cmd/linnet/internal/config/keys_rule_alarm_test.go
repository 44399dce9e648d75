package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestRuleAlarmsThatWouldMislead(t *testing.T) {
	t.Parallel()
	const crossing = "when: 'payload > 30 && previous(payload, 0) <= 30'"
	for _, tt := range []struct{ settings, duration, want string }{
		{crossing, "auto", "warning: rule r: the rule fires only once"},
		{crossing, "1h", "remove the comparison with previous()"},
		{"when: 'previous(float(payload.t))>=5 and float(payload.t)<5'", "auto", "warning"},
		{`when: 'held(payload == 1, "5m")'`, "auto", ""},
		{"when: changed(payload)", "auto", "warning"},
		{"when: changed(payload)", "5m", ""},
		{"when: payload > 30", "auto", ""},
		{"when: 'payload > 30 && previous(payload) > 30'", "condition", ""},
		{"when: 'payload - previous(payload) > 5'", "condition", ""},
		{"silence: 1m", "condition", ""},
		{crossing, "condition", "the next message would resolve"},
		{"when: changed(payload)", "condition", "the next message would resolve"},
		{"value: payload", "condition", "requires when or silence"},
		{"window: 1m, when: window.count > 1", "condition", "second rule"},
	} {
		have := ""
		c, err := Parse("f", fmt.Appendf(nil, "rules: [{name: r, filters: [a], %s, to: [{alarm: x, alarm_duration: %s}]}]", tt.settings, tt.duration))
		if err == nil {
			err = c.Validate()
		}
		if err != nil {
			have = err.Error()
		} else if all := c.Warnings(); len(all) > 0 {
			have = "warning: " + all[0]
		}
		if !strings.Contains(have, tt.want) || (have == "") != (tt.want == "") {
			t.Errorf("%s, %s: have %q, want %q", tt.settings, tt.duration, have, tt.want)
		}
	}
}

func TestAlarmFollowsItsConditionWhereverItCan(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]bool{
		"when: payload > 30": true, `when: 'held(payload == 1, "5m")'`: true, "silence: 1m": true,
		"value: payload": false, "when: changed(payload)": false, "window: 1m, when: window.count > 1": false,
		"when: payload - previous(payload) > 5": false, `when: 'payload == 1 && previous(payload) == 0'`: false,
	} {
		r := ParseRule("{name: r, filters: [a], " + settings + ", to: [{alarm: x}]}")
		if r.AlarmFollowsCondition() != want {
			t.Errorf("%s: want %t", settings, want)
		}
		if r.To[0].AlarmDuration = time.Hour; r.AlarmFollowsCondition() {
			t.Errorf("%s: the timer is ignored", settings)
		}
	}
}
