package apitypes

import "time"

// WrittenRule is a rule as written in the configuration file.
type WrittenRule struct {
	Name    string `json:"name"`
	Enabled bool   `json:"enabled"`
	Text    string `json:"text" doc:"The rule's settings in YAML, including comments."`
	Source  string `json:"source,omitempty" doc:"Where the entry comes from: file, environment, startup or stored."`
	ETag    string `json:"etag" doc:"The value to send in If-Match when changing the rule, including the quotes."`
}

// WrittenRules are the rules in the configuration file, including those that
// are disabled or await a reload.
type WrittenRules struct {
	File     string        `json:"file,omitempty" doc:"The name of the configuration file. Omitted if the broker does not use a file in its native format."`
	ReadOnly string        `json:"read_only,omitempty" doc:"Why rules cannot be changed through the API, and how to fix that. Omitted if they can be changed."`
	Rules    []WrittenRule `json:"rules" nullable:"false" doc:"In file order."`
}

// Rule is the configuration and the statistics of a rule.
type Rule struct {
	Name      string       `json:"name"`
	Filters   []string     `json:"filters" nullable:"false" doc:"The topic filters whose messages the rule evaluates."`
	Events    []string     `json:"events,omitempty" doc:"The events on which the rule runs. Default: published."`
	Observers []string     `json:"observers,omitempty" doc:"The client IDs that do not count as receivers for outcomes."`
	When      string       `json:"when,omitempty" doc:"The condition that messages must meet. Omitted if all messages pass."`
	Value     string       `json:"value,omitempty" doc:"The expression for the outgoing payload. Omitted if the payload is unchanged."`
	Split     string       `json:"split,omitempty" doc:"An expression that returns a list. Each element is forwarded as a separate message."`
	Silence   int64        `json:"silence_seconds,omitempty" doc:"How long a topic must be silent before its last message is forwarded. Omitted if messages are forwarded immediately."`
	Window    int64        `json:"window_seconds,omitempty" doc:"The length of the wall-clock window over which messages are aggregated. Omitted if the rule has no window."`
	Every     int64        `json:"every_seconds,omitempty" doc:"The interval at which sliding windows close. Omitted if windows do not overlap."`
	Per       string       `json:"per,omitempty" doc:"The expression for the key that partitions the rule's state. Default: the topic."`
	Watch     []string     `json:"watch,omitempty" doc:"The topics whose last messages are available to latest()."`
	To        []RuleTarget `json:"to" nullable:"false" doc:"The rule's targets. Every target receives every output message."`

	Matched        int64            `json:"matched" doc:"Messages evaluated since the rule was created or changed."`
	Passed         int64            `json:"passed" doc:"Evaluated messages that passed."`
	Failed         int64            `json:"failed" doc:"Evaluated messages for which an expression failed."`
	Limited        int64            `json:"limited,omitempty" doc:"Messages that reached one of the rule's limits."`
	Keys           int64            `json:"keys,omitempty" doc:"The number of topics, or values of per, for which the rule has state."`
	Forwarded      int64            `json:"forwarded" doc:"Messages delivered to the rule's targets."`
	Waiting        int              `json:"waiting" doc:"Messages queued for the rule's targets."`
	WaitingMaximum int              `json:"waiting_maximum" doc:"2147483647 if only the size is limited."`
	Oldest         time.Time        `json:"oldest,omitzero" doc:"When the oldest queued message arrived. Omitted if the queue is empty or the time is unknown."`
	Dropped        map[string]int64 `json:"dropped" nullable:"false" doc:"Messages dropped before reaching the rule's targets, by reason. The counts survive a restart."`
	Connected      bool             `json:"connected" doc:"Whether the rule's targets are reachable."`
	Paused         bool             `json:"paused,omitempty" doc:"Whether delivery to a target is paused, for example because its bridge is paused."`
	Refusing       bool             `json:"refusing,omitempty" doc:"Whether a target is rejecting every message. last_error contains its response."`

	TotalForwarded int64 `json:"total_forwarded,omitempty" doc:"Like forwarded, but the count survives a restart."`

	Degraded     bool        `json:"degraded,omitempty" doc:"Whether connected is false only because some messages do not get through, as for a refused destination."`
	MissingTable string      `json:"missing_table,omitempty" doc:"A lookup table that has not loaded yet. The rule's messages are queued until it has."`
	Queues       []RuleQueue `json:"queues,omitempty" doc:"The rule's queues that have messages or dead letters."`

	// Looped has the topics on which the rule has recently stopped a loop. Only the diagnosis of a topic shows them.
	Looped []LoopedTopic `json:"-"`

	LastError   string    `json:"last_error,omitempty" doc:"The last error from a target, and how to fix it."`
	LastErrorAt time.Time `json:"last_error_at,omitzero"`

	Failure   string        `json:"failure,omitempty" doc:"The error of the first failed evaluation."`
	FailureAt time.Time     `json:"failure_at,omitzero"`
	Failures  []RuleFailure `json:"failures,omitempty" doc:"One entry per distinct error, most recent first, up to 20."`

	Recent []RuleOutcome `json:"recent" nullable:"false" doc:"A sample of recently evaluated messages, newest last."`
}

// RuleFailure groups the messages on which a rule failed with one kind of error.
type RuleFailure struct {
	Error   string      `json:"error" doc:"The error, and how to fix it."`
	Count   int64       `json:"count"`
	At      time.Time   `json:"at" doc:"When the error last occurred, to within a second."`
	Message RuleMessage `json:"message" doc:"The last message that caused the error, with up to 16 KiB of its payload."`
}

// RuleTarget is a destination for the output of a rule. Its strings may contain placeholders, like
// alarms/${topic[1]}.
type RuleTarget struct {
	Publish string `json:"publish,omitempty" doc:"The topic to publish to on this broker."`
	QoS     byte   `json:"qos,omitempty"`
	Retain  bool   `json:"retain,omitempty"`
	Bridge  string `json:"bridge,omitempty" doc:"The bridge that forwards the messages."`
	Topic   string `json:"topic,omitempty" doc:"The topic on the target system. Default: the bridge's setting."`
	Key     string `json:"key,omitempty" doc:"The Kafka record key. Default: the bridge's setting."`
	Payload string `json:"payload,omitempty" doc:"The payload to send. Default: the payload that the rule produced."`
	Alarm   string `json:"alarm,omitempty" doc:"The text of the alarm to raise."`
}

// RuleMessage is a message as rules see it.
type RuleMessage struct {
	Topic       string          `json:"topic" minLength:"1" maxLength:"65535"`
	Payload     string          `json:"payload,omitempty"`
	Base64      string          `json:"payload_base64,omitempty" doc:"The payload, if it is not UTF-8. In a request, it overrides payload."`
	ContentType string          `json:"content_type,omitempty" maxLength:"65535"`
	User        *[]RuleProperty `json:"user_properties,omitempty" maxItems:"1000"`
	ClientID    string          `json:"client_id,omitempty" maxLength:"65535"`
	Username    string          `json:"username,omitempty" maxLength:"65535"`
	QoS         byte            `json:"qos,omitempty" minimum:"0" maximum:"2"`
	Retain      bool            `json:"retain,omitempty"`
	At          time.Time       `json:"at,omitzero" doc:"When the message arrived. Default: now."`
}

// RuleProperty is a User Property of a RuleMessage.
type RuleProperty struct {
	Key   string `json:"key" maxLength:"65535"`
	Value string `json:"value" maxLength:"65535"`
}

// RuleOutput is a message that a rule produces.
type RuleOutput struct {
	Bridge  string `json:"bridge,omitempty" doc:"The destination bridge. Omitted if the message is published on this broker."`
	Topic   string `json:"topic"`
	Payload string `json:"payload" doc:"The payload as text, or in hexadecimal with the prefix 0x if it is not UTF-8."`
	QoS     byte   `json:"qos,omitempty"`
	Retain  bool   `json:"retain,omitempty"`
	Alarm   bool   `json:"alarm,omitempty" doc:"Whether the output is an alarm, with the payload as its text."`
}

// RuleOutcome is the result of evaluating a rule on a message.
type RuleOutcome struct {
	Rule        string       `json:"rule"`
	Message     RuleMessage  `json:"message"`
	Result      string       `json:"result" enum:"passes,stays,fails,other_topic" doc:"stays: the message does not pass the rule. other_topic: none of the rule's filters matches the topic."`
	Why         string       `json:"why,omitempty" doc:"The error, or the values that the expressions read."`
	Makes       []RuleOutput `json:"makes" nullable:"false" doc:"The resulting messages."`
	Later       bool         `json:"later,omitempty" doc:"Whether a timer caused this outcome: a window closed or the duration of held() elapsed. message is then the last message, with the timer's time."`
	Steps       []RuleStep   `json:"steps,omitempty" doc:"The subexpressions, in evaluation order."`
	ResetsTimer bool         `json:"resets_timer,omitempty" doc:"Whether the rule has silence, and so sends the resulting messages only if no other message follows."`
}

// RuleStep is a part of an expression, and its result.
type RuleStep struct {
	Key        string `json:"key" doc:"The setting that contains the expression, such as when."`
	Expression string `json:"expression"`
	Depth      int    `json:"depth" doc:"The nesting depth of the subexpression. 0 is the whole expression."`
	Value      string `json:"value,omitempty" doc:"The value as JSON, truncated to 200 bytes. Binary values are shown in hexadecimal with a 0x prefix."`
	Error      string `json:"error,omitempty" doc:"Why the subexpression has no value."`
}

// RuleTrial specifies the rules and the messages for a dry run.
type RuleTrial struct {
	Rule     map[string]any `json:"rule,omitempty" doc:"A rule as it would appear in the rules section of the configuration. The settings name and to are optional."`
	YAML     string         `json:"yaml,omitempty" maxLength:"262144" doc:"An alternative to rule: YAML with one rule, a list of rules, or a rules section."`
	Name     string         `json:"name,omitempty" doc:"An alternative to rule and yaml: the name of a configured rule. If all three are omitted, all running rules are tested."`
	Messages []RuleMessage  `json:"messages,omitempty" maxItems:"100" doc:"The test messages, in order. Rule state carries over from one message to the next. Default: for each rule, up to 20 recent messages on its topics that are retained or were seen by running rules."`
	Listen   int            `json:"listen_seconds,omitempty" minimum:"0" maximum:"8" doc:"If messages is omitted, how long to also listen for new messages."`
}

// RuleMistake is a validation error that prevents a dry run.
type RuleMistake struct {
	Key     string `json:"key" doc:"The setting with the error, such as when or to[0].publish, or rules[1].when if there are several rules. May be empty."`
	Message string `json:"message"`
}

// RuleTrialResult is the result of a RuleTrial.
type RuleTrialResult struct {
	Mistakes []RuleMistake `json:"mistakes" nullable:"false"`
	Outcomes []RuleOutcome `json:"outcomes" nullable:"false" doc:"The outcomes, grouped by rule: one per message, and one for each window or held() duration that ends between or after the messages. Empty if the rules have errors."`
}

// RuleQueue is one of the queues of a rule.
type RuleQueue struct {
	Name    string `json:"name" doc:"The name of its dead-letter queue. Its client ID is linnet:bridge: followed by this name."`
	Bridge  string `json:"bridge,omitempty" doc:"The bridge to whose target it sends, if it serves only one."`
	Waiting int    `json:"waiting" doc:"The number of queued messages."`
	Refused int    `json:"refused" doc:"The number of dead letters."`
}
