package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// RuleTrier is an optional interface that Rules may implement.
type RuleTrier interface {
	// Trial runs rules with fresh state, and forwards nothing that they produce. It stops waiting for
	// messages when ctx is done.
	Trial(ctx context.Context, t apitypes.RuleTrial) apitypes.RuleTrialResult
}

// Rules gives access to a broker's rule engine. It is safe for concurrent use.
type Rules interface {
	// List returns all rules, in configuration order.
	List() []apitypes.Rule
	// Try evaluates each rule on a message without forwarding anything. State from earlier messages is
	// ignored.
	Try(m apitypes.RuleMessage) []apitypes.RuleOutcome
}

type ruleList struct {
	Rules []apitypes.Rule `json:"rules" nullable:"false" doc:"In configuration order."`
}

type ruleOutcomes struct {
	Outcomes []apitypes.RuleOutcome `json:"outcomes" nullable:"false" doc:"One outcome per rule, in configuration order."`
}

type ruleTrial struct{ Body apitypes.RuleMessage }

// ruleAPI implements the operations for the rule engine.
type ruleAPI struct {
	rules    Rules
	ruleFile RuleFile
}

func (api *ruleAPI) register(a huma.API) {
	api.ruleOperations(a)
	api.ruleFileOperations(a)
}

func (api *ruleAPI) ruleOperations(a huma.API) {
	register(a, operation{
		id: "listRules", method: http.MethodGet, path: "/rules", scope: apitypes.ScopeAdmin, tag: "rules", summary: "List rules with recent messages and their outcomes",
	}, func(context.Context, *struct{}) (*body[ruleList], error) {
		list := ruleList{Rules: []apitypes.Rule{}}
		if api.rules != nil {
			list.Rules = append(list.Rules, api.rules.List()...)
		}
		return respond(list), nil
	})
	register(a, operation{
		id: "tryRules", method: http.MethodPost, path: "/rules/try", scope: apitypes.ScopeAdmin, tag: "rules", readOnly: true,
		summary:     "Test a message against all rules",
		description: "Nothing is published. Rule state from earlier messages is ignored.",
	}, func(_ context.Context, in *ruleTrial) (*body[ruleOutcomes], error) {
		all := ruleOutcomes{Outcomes: []apitypes.RuleOutcome{}}
		if api.rules != nil {
			all.Outcomes = append(all.Outcomes, api.rules.Try(in.Body)...)
		}
		return respond(all), nil
	})
	register(a, operation{
		id: "trialRules", method: http.MethodPost, path: "/rules/trial", scope: apitypes.ScopeAdmin, tag: "rules", readOnly: true,
		summary:     "Test a new or configured rule step by step against recent messages",
		description: "Nothing is published. Errors in the rule are reported in the response.",
	}, func(ctx context.Context, in *struct{ Body apitypes.RuleTrial }) (*body[apitypes.RuleTrialResult], error) {
		result := apitypes.RuleTrialResult{Mistakes: []apitypes.RuleMistake{}, Outcomes: []apitypes.RuleOutcome{}}
		if rules, ok := api.rules.(RuleTrier); ok {
			trial := rules.Trial(ctx, in.Body)
			result.Mistakes, result.Outcomes = append(result.Mistakes, trial.Mistakes...), append(result.Outcomes, trial.Outcomes...)
		} else {
			result.Mistakes = append(result.Mistakes, apitypes.RuleMistake{Message: "this broker does not support testing rules"})
		}
		return respond(result), nil
	})
}
