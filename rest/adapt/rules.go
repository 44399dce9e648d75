package adapt

import (
	"slices"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt/ruleview"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Rules lets the API show the statistics of rules and evaluate them on a test message. It shows the payloads
// that a rule produces, but not its targets, and cannot edit rules.
func Rules(all ...*rules.Hook) rest.Rules { return ruleHooks(slices.Clone(all)) }

type ruleHooks []*rules.Hook

func viewOf(o *rules.HookOptions) *ruleview.Rule {
	return &ruleview.Rule{Name: o.Name, Filters: o.Filters, Silence: o.Silence}
}

func (all ruleHooks) List() []apitypes.Rule {
	list := []apitypes.Rule{}
	for _, h := range all {
		o := h.Options()
		list = append(list, viewOf(&o).State(h))
	}
	return list
}

func (all ruleHooks) Try(written apitypes.RuleMessage) (outcomes []apitypes.RuleOutcome) {
	for _, h := range all {
		o := h.Options()
		outcome, err := try(&o, &written)
		if err != nil {
			outcome = apitypes.RuleOutcome{Rule: o.Name, Message: written, Result: "fails", Why: err.Error(), Makes: []apitypes.RuleOutput{}}
		}
		outcomes = append(outcomes, outcome)
	}
	return outcomes
}

// try evaluates a rule on one message, with fresh state.
func try(o *rules.HookOptions, written *apitypes.RuleMessage) (apitypes.RuleOutcome, error) {
	m, err := ruleview.Message(written, time.Now())
	if err != nil {
		return apitypes.RuleOutcome{}, err
	}
	trial, err := rules.NewTrial(*o)
	if err != nil {
		return apitypes.RuleOutcome{}, err
	}
	return viewOf(o).Try(trial, []*bridge.Message{m}, true)[0], nil // each message has an outcome
}
