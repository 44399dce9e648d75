package rest

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

// Rule is the configuration and the statistics of a rule.
type Rule struct {
	Name    string       `json:"name"`
	Filters []string     `json:"filters" nullable:"false" doc:"Topics whose messages it looks at."`
	When    string       `json:"when,omitempty" doc:"The expression that selects among them; missing: all pass."`
	Value   string       `json:"value,omitempty" doc:"The expression for the outgoing payload; missing: it is unchanged."`
	Split   string       `json:"split,omitempty" doc:"The expression for a list, each element of which is passed on separately."`
	Silence int64        `json:"silence_seconds,omitempty" doc:"How long a topic must be quiet before its last message is passed on; missing: each is passed on at once."`
	Window  int64        `json:"window_seconds,omitempty" doc:"The span of clock time over which it aggregates messages; missing: it has no window."`
	Every   int64        `json:"every_seconds,omitempty" doc:"How often a window ends; missing: windows do not overlap."`
	Per     string       `json:"per,omitempty" doc:"The expression for the key by which state is kept separately; missing: the topic."`
	Watch   []string     `json:"watch,omitempty" doc:"Topics whose last messages latest() knows."`
	To      []RuleTarget `json:"to" nullable:"false" doc:"Where they go, all of them to each."`

	Matched        int64            `json:"matched" doc:"Messages that it has evaluated since it was created or changed."`
	Passed         int64            `json:"passed" doc:"Evaluated messages that passed."`
	Failed         int64            `json:"failed" doc:"Evaluated messages on which its expressions failed."`
	Limited        int64            `json:"limited,omitempty" doc:"Messages that reached one of its limits."`
	Keys           int64            `json:"keys,omitempty" doc:"Topics, or values of per, that it has state for."`
	Forwarded      int64            `json:"forwarded" doc:"Messages delivered to its targets."`
	Waiting        int              `json:"waiting" doc:"Messages not yet delivered to its targets."`
	WaitingMaximum int              `json:"waiting_maximum"`
	Oldest         time.Time        `json:"oldest,omitzero" doc:"When the oldest waiting message arrived; missing: none is waiting, or the time is unknown."`
	Dropped        map[string]int64 `json:"dropped" nullable:"false" doc:"Messages that its targets will never get, by reason."`
	Connected      bool             `json:"connected" doc:"Whether its targets answer."`
	Refusing       bool             `json:"refusing,omitempty" doc:"Whether a target refuses every message; last_error has its answer."`

	LastError   string    `json:"last_error,omitempty" doc:"The last error with a target, and how to fix it."`
	LastErrorAt time.Time `json:"last_error_at,omitzero"`

	Failure   string        `json:"failure,omitempty" doc:"Why the first of those failed."`
	FailureAt time.Time     `json:"failure_at,omitzero"`
	Failures  []RuleFailure `json:"failures,omitempty" doc:"One for each kind of error, at most 20, the latest first."`

	Recent []RuleOutcome `json:"recent" nullable:"false" doc:"Some of the messages that it evaluated most recently, newest last."`
}

// RuleFailure groups the messages on which a rule failed with one kind of error.
type RuleFailure struct {
	Error   string      `json:"error" doc:"What is wrong, and what helps."`
	Count   int64       `json:"count"`
	At      time.Time   `json:"at" doc:"When the last one failed, to within a second."`
	Message RuleMessage `json:"message" doc:"That message, with at most 16 KiB of its payload."`
}

// RuleTarget is a destination for the output of a rule. Its strings may contain placeholders, like
// alarms/${topic[1]}.
type RuleTarget struct {
	Publish string `json:"publish,omitempty" doc:"A topic of this broker."`
	QoS     byte   `json:"qos,omitempty"`
	Retain  bool   `json:"retain,omitempty"`
	Bridge  string `json:"bridge,omitempty" doc:"The bridge whose target gets them."`
	Topic   string `json:"topic,omitempty" doc:"The topic at the target; missing: as configured for the bridge."`
	Key     string `json:"key,omitempty" doc:"The key of records in Kafka; missing: as configured for the bridge."`
	Payload string `json:"payload,omitempty" doc:"What is sent; missing: the payload that the rule produced."`
}

// RuleMessage is a message as rules see it.
type RuleMessage struct {
	Topic       string          `json:"topic" minLength:"1" maxLength:"65535"`
	Payload     string          `json:"payload,omitempty"`
	Base64      string          `json:"payload_base64,omitempty" doc:"The payload if it is not UTF-8. In a request it takes the place of payload."`
	ContentType string          `json:"content_type,omitempty" maxLength:"65535"`
	User        *[]RuleProperty `json:"user_properties,omitempty" maxItems:"1000"`
	ClientID    string          `json:"client_id,omitempty" maxLength:"65535"`
	Username    string          `json:"username,omitempty" maxLength:"65535"`
	QoS         byte            `json:"qos,omitempty" minimum:"0" maximum:"2"`
	Retain      bool            `json:"retain,omitempty"`
	At          time.Time       `json:"at,omitzero" doc:"When it arrived; missing: now."`
}

// RuleProperty is a User Property of a RuleMessage.
type RuleProperty struct {
	Key   string `json:"key" maxLength:"65535"`
	Value string `json:"value" maxLength:"65535"`
}

// RuleOutput is a message that a rule produces.
type RuleOutput struct {
	Bridge  string `json:"bridge,omitempty" doc:"Where it goes; missing: it is published in this broker."`
	Topic   string `json:"topic"`
	Payload string `json:"payload"`
	QoS     byte   `json:"qos,omitempty"`
	Retain  bool   `json:"retain,omitempty"`
}

// RuleOutcome is the result of evaluating a rule on a message.
type RuleOutcome struct {
	Rule    string       `json:"rule"`
	Message RuleMessage  `json:"message"`
	Result  string       `json:"result" enum:"passes,stays,fails,other_topic" doc:"stays: it does not pass. other_topic: no filter of the rule matches."`
	Why     string       `json:"why,omitempty" doc:"The error, or the values that the expressions have read."`
	Makes   []RuleOutput `json:"makes" nullable:"false" doc:"The resulting messages."`
	Later   bool         `json:"later,omitempty" doc:"No message arrived, but a window or the time of held() ended; message is the last one, with that time."`
	Steps   []RuleStep   `json:"steps,omitempty" doc:"The parts of its expressions, in evaluation order."`
}

// RuleStep is a part of an expression, and its result.
type RuleStep struct {
	Key        string `json:"key" doc:"The key that has the expression, like when."`
	Expression string `json:"expression"`
	Depth      int    `json:"depth" doc:"Its nesting depth in the expression; 0 is the whole expression."`
	Value      string `json:"value,omitempty" doc:"As JSON, but bytes as 0x and hexadecimal digits; cut after 200 bytes."`
	Error      string `json:"error,omitempty" doc:"Why it has no value."`
}

// RuleTrial specifies the rules and the messages for a dry run.
type RuleTrial struct {
	Rule     map[string]any `json:"rule,omitempty" doc:"An entry of rules in the configuration. It needs no name, and no to."`
	YAML     string         `json:"yaml,omitempty" maxLength:"262144" doc:"Instead of rule: one entry, a list of them, or a text with the key rules."`
	Name     string         `json:"name,omitempty" doc:"Instead of both: a rule from the configuration. If none of the three is given, all running rules are tried."`
	Messages []RuleMessage  `json:"messages,omitempty" maxItems:"100" doc:"In order; a rule keeps its state from one to the next. Missing: for each rule, up to 20 recent messages on its topics that are retained or that running rules have seen."`
	Listen   int            `json:"listen_seconds,omitempty" minimum:"0" maximum:"8" doc:"If no messages are given: how long to wait for new ones as well."`
}

// RuleMistake is a validation error that prevents a dry run.
type RuleMistake struct {
	Key     string `json:"key" doc:"Like when or to[0].publish; of several rules, like rules[1].when. It may be empty."`
	Message string `json:"message"`
}

// RuleTrialResult is the result of a RuleTrial.
type RuleTrialResult struct {
	Mistakes []RuleMistake `json:"mistakes" nullable:"false"`
	Outcomes []RuleOutcome `json:"outcomes" nullable:"false" doc:"Rule by rule: one for each message, and one for each window or time of held() that ends between or after them. Empty if there are mistakes."`
}

// RuleTrier is an optional interface that Rules may implement.
type RuleTrier interface {
	// Trial runs rules with fresh state, and forwards nothing that they produce. It stops waiting for
	// messages when ctx is done.
	Trial(ctx context.Context, t RuleTrial) RuleTrialResult
}

// Rules gives access to a broker's rule engine. It is safe for concurrent use.
type Rules interface {
	// List returns all rules, in configuration order.
	List() []Rule
	// Try evaluates each rule on a message without forwarding anything. State from earlier messages is
	// ignored.
	Try(m RuleMessage) []RuleOutcome
}

type ruleList struct {
	Rules []Rule `json:"rules" nullable:"false" doc:"In the order of the configuration."`
}

type ruleOutcomes struct {
	Outcomes []RuleOutcome `json:"outcomes" nullable:"false" doc:"One for each rule, in the order of the configuration."`
}

type ruleTrial struct{ Body RuleMessage }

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
		id: "listRules", method: http.MethodGet, path: "/rules", scope: ScopeAdmin, tag: "rules", summary: "List rules, with some of the last messages and why they passed or not",
	}, func(context.Context, *struct{}) (*body[ruleList], error) {
		list := ruleList{Rules: []Rule{}}
		if api.rules != nil {
			list.Rules = append(list.Rules, api.rules.List()...)
		}
		return respond(list), nil
	})
	register(a, operation{
		id: "tryRules", method: http.MethodPost, path: "/rules/try", scope: ScopeAdmin, tag: "rules", readOnly: true,
		summary:     "Show what each rule does with a message, and why",
		description: "Nothing is published. State that a rule keeps from earlier messages is ignored.",
	}, func(_ context.Context, in *ruleTrial) (*body[ruleOutcomes], error) {
		all := ruleOutcomes{Outcomes: []RuleOutcome{}}
		if api.rules != nil {
			all.Outcomes = append(all.Outcomes, api.rules.Try(in.Body)...)
		}
		return respond(all), nil
	})
	register(a, operation{
		id: "trialRules", method: http.MethodPost, path: "/rules/trial", scope: ScopeAdmin, tag: "rules", readOnly: true,
		summary:     "Try a rule, configured or not, step by step against recent messages on its topics",
		description: "Nothing is published. Mistakes in the rule are part of the answer.",
	}, func(ctx context.Context, in *struct{ Body RuleTrial }) (*body[RuleTrialResult], error) {
		result := RuleTrialResult{Mistakes: []RuleMistake{}, Outcomes: []RuleOutcome{}}
		if rules, ok := api.rules.(RuleTrier); ok {
			trial := rules.Trial(ctx, in.Body)
			result.Mistakes, result.Outcomes = append(result.Mistakes, trial.Mistakes...), append(result.Outcomes, trial.Outcomes...)
		} else {
			result.Mistakes = append(result.Mistakes, RuleMistake{Message: "this broker cannot try rules"})
		}
		return respond(result), nil
	})
}
