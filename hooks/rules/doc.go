// Package rules is the rule engine. It filters, transforms and routes messages with user-written expressions,
// like
//
//	payload.temp > 30 && topic[1] != "test"
//
// The language is that of github.com/expr-lang/expr. An expression may refer to
//
//	topic, topic[0]       the topic and its levels
//	payload, payload.a.b  the payload: parsed if it is JSON, otherwise a string
//	bytes                 the raw payload
//	client_id, username   the publisher
//	qos, retain           as published
//	at                    when the broker received the message
//	properties            the User Properties by name
//
// A rule on outcomes also has event, receiver and reason; see HookOptions.Events.
//
// The expr library parses and type-checks expressions, and provides most functions. This package evaluates
// them, with exact integers and a limit on the number of steps. It adds functions for binary data and table
// lookups, stateful functions such as changed(), and time windows. docs/guides/rules.md is the user manual.
//
// A Rule is independent of any broker: the caller supplies the messages. A Hook runs a rule in a broker, with
// a timer and a target.
package rules
