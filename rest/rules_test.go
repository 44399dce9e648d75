package rest

import (
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// oneRule is a rule that passes everything on.
type oneRule struct{}

func (oneRule) List() []apitypes.Rule {
	return []apitypes.Rule{{Name: "hot", Matched: 3, Dropped: map[string]int64{}, Recent: []apitypes.RuleOutcome{}}}
}

func (oneRule) Try(m apitypes.RuleMessage) []apitypes.RuleOutcome {
	return []apitypes.RuleOutcome{{Rule: "hot", Message: m, Result: "passes", Makes: []apitypes.RuleOutput{{Topic: "alarms", Payload: m.Payload}}}}
}

func TestRules(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) { o.Rules = oneRule{} })
	if list := want[ruleList](a, 200, "GET", "/api/v1/rules", "").Rules; len(list) != 1 || list[0].Matched != 3 {
		t.Errorf("%+v", list)
	}
	result := want[ruleOutcomes](a, 200, "POST", "/api/v1/rules/try", `{"topic":"a","payload":"1"}`).Outcomes
	if len(result) != 1 || result[0].Makes[0].Payload != "1" || result[0].Message.Topic != "a" {
		t.Errorf("%+v", result)
	}
	want[any](a, 422, "POST", "/api/v1/rules/try", `{"payload":"1"}`)
	none := newTestAPI(t)
	if list := want[ruleList](none, 200, "GET", "/api/v1/rules", "").Rules; len(list) != 0 {
		t.Errorf("%+v", list)
	}
	if result := want[ruleOutcomes](none, 200, "POST", "/api/v1/rules/try", `{"topic":"a"}`).Outcomes; len(result) != 0 {
		t.Errorf("%+v", result)
	}
}
