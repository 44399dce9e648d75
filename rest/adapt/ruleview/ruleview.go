// Package ruleview converts the state of rules, and their results on a message, to the types of the
// management API. The linnet command uses it for configured rules, and package adapt for the rules
// of applications that embed the broker.
//
// It is importable only because those two share it, and is not part of the module's stable API.
package ruleview

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/errinfo"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

// Rule is what outcomes say of their rule.
type Rule struct {
	Name    string
	Filters []string
	Silence time.Duration
	// Outputs returns what the rule's targets get for a message that has passed, if anything,
	// and the error of a target that gets nothing; if nil, only the payload is shown.
	Outputs func(m *bridge.Message) ([]apitypes.RuleOutput, error)
}

// State returns how the rule is doing in its hook, without its targets.
func (r *Rule) State(h *rules.Hook) apitypes.Rule {
	decided, sent, o := h.Stats(), h.Status(), h.Options()
	one := apitypes.Rule{
		Name: r.Name, Filters: slices.Concat([]string{}, r.Filters), Events: o.Events, When: o.When, Value: o.Value, Split: o.Split,
		Silence: int64(r.Silence.Seconds()), To: []apitypes.RuleTarget{},
		Window: int64(o.Window.Seconds()), Every: int64(o.Every.Seconds()), Per: o.Per, Watch: o.Watch, Observers: o.Observers,
		Matched: decided.Matched, Passed: decided.Passed, Failed: decided.Failed, Limited: decided.Limited, Keys: decided.Keys,
		Forwarded: sent.Forwarded, Waiting: sent.Waiting, WaitingMaximum: sent.WaitingMaximum, Oldest: sent.Oldest, Dropped: sent.TotalDropped,
		Connected: sent.Connected, Paused: sent.Paused, Refusing: sent.Refusing, LastError: sent.LastError, LastErrorAt: sent.LastErrorAt, Recent: []apitypes.RuleOutcome{},
	}
	one.Looped, one.Degraded, one.MissingTable, one.TotalForwarded = Looped(sent.Looped), sent.Degraded, h.MissingTable(), sent.TotalForwarded
	if f := decided.Failure; f != nil {
		one.Failure, one.FailureAt = f.Topic+": "+f.Err.Error(), f.At
	}
	for _, f := range h.Failures() {
		one.Failures = append(one.Failures, apitypes.RuleFailure{Error: f.Err.Error(), Count: f.Count, At: f.At, Message: shown(f.Message)})
	}
	for _, e := range h.Recent() {
		one.Recent = append(one.Recent, r.outcome(&e))
	}
	return one
}

// Looped converts the topics on which a rule or bridge has stopped a loop.
func Looped(recent []bridge.LoopedTopic) (all []apitypes.LoopedTopic) {
	for _, topic := range recent {
		all = append(all, apitypes.LoopedTopic(topic))
	}
	return all
}

// Try feeds messages to a trial of the rule, then advances time. others says whether a message
// that the rule does not get has an outcome.
func (r *Rule) Try(t *rules.Trial, messages []*bridge.Message, others bool) (all []apitypes.RuleOutcome) {
	add := func(examples []rules.Example) {
		for i := range examples {
			all = append(all, r.outcome(&examples[i]))
		}
	}
	filters := slices.Concat(r.Filters, t.Watches())
	for _, m := range messages {
		if slices.ContainsFunc(filters, func(filter string) bool { return topics.Match(filter, m.Topic) }) {
			add(t.Ask(m))
		} else if others {
			why := "the rule's filters are " + strings.Join(r.Filters, ", ")
			all = append(all, apitypes.RuleOutcome{Rule: r.Name, Message: shown(m), Result: "other_topic", Why: why, Makes: []apitypes.RuleOutput{}})
		}
	}
	add(t.Finish())
	return all
}

// outcome says what the rule has made of a message.
func (r *Rule) outcome(e *rules.Example) apitypes.RuleOutcome {
	o := apitypes.RuleOutcome{Rule: r.Name, Message: shown(&e.Message), Later: e.Later, Result: "stays", Makes: []apitypes.RuleOutput{}}
	for _, s := range e.Steps {
		step := apitypes.RuleStep{Key: s.Option, Expression: s.Expression, Depth: s.Depth, Value: s.Value}
		if e, ok := errors.AsType[errinfo.Setting](s.Err); ok {
			_, step.Error = e.Setting()
		} else if s.Err != nil {
			step.Error = s.Err.Error()
		}
		o.Steps = append(o.Steps, step)
	}
	failure, why := e.Err, []string{e.Note}
	for _, payload := range e.Payloads[:min(len(e.Payloads), mostShown)] {
		o.Result = "passes"
		made := e.Message
		if made.Payload = payload; r.Outputs == nil {
			o.Makes = append(o.Makes, apitypes.RuleOutput{Payload: Readable(payload)})
			continue
		}
		outputs, err := r.Outputs(&made)
		o.Makes, failure = append(o.Makes, outputs...), cmp.Or(err, failure)
	}
	switch {
	case failure != nil:
		o.Result, why = "fails", append(why, failure.Error())
	case o.Result == "passes" && r.Silence > 0:
		o.ResetsTimer, why = true, append(why, "after no further message for "+r.Silence.String())
	case len(e.Payloads) > mostShown:
		why = append(why, fmt.Sprintf("the first %d of %d elements are shown", mostShown, len(e.Payloads)))
	}
	o.Why = strings.Join(slices.DeleteFunc(append(why, valuesOf(e.Values)), func(text string) bool { return text == "" }), "; ")
	return o
}

// mostShown limits how many of a rule's outputs for one message are shown, and how many
// User Properties of a message.
const mostShown = 100

// Message returns a message that a user has written. If it has no time, the given time is used.
// Only its payload_base64 can be invalid.
func Message(w *apitypes.RuleMessage, at time.Time) (m *bridge.Message, err error) {
	if !w.At.IsZero() {
		at = w.At.Local()
	}
	m = &bridge.Message{
		Event: bridge.Published, At: at, ClientID: w.ClientID, Username: w.Username,
		Topic: w.Topic, Payload: []byte(w.Payload), QoS: w.QoS, Retain: w.Retain,
	}
	if m.Properties.ContentType = w.ContentType; w.Base64 != "" {
		if m.Payload, err = base64.StdEncoding.DecodeString(w.Base64); err != nil {
			return nil, errors.New("payload_base64 is not valid Base64")
		}
	}
	if w.User != nil {
		for _, p := range *w.User {
			m.Properties.User = append(m.Properties.User, packets.UserProperty(p))
		}
	}
	return m, nil
}

// Readable returns a rule's output as text, or in hexadecimal, such as 0x0100d7, if it is not UTF-8.
func Readable(payload []byte) string {
	if !utf8.Valid(payload) {
		return fmt.Sprintf("%#x", payload)
	}
	return string(payload)
}

func shown(m *bridge.Message) apitypes.RuleMessage {
	out := apitypes.RuleMessage{
		Topic: m.Topic, Payload: strings.ToValidUTF8(string(m.Payload), "\ufffd"), ContentType: m.Properties.ContentType, ClientID: m.ClientID, Username: m.Username,
		QoS: m.QoS, Retain: m.Retain, At: m.At,
	}
	if user := m.Properties.User[:min(len(m.Properties.User), mostShown)]; len(user) > 0 {
		out.User = new([]apitypes.RuleProperty)
		for _, p := range user {
			*out.User = append(*out.User, apitypes.RuleProperty(p))
		}
	}
	if !utf8.Valid(m.Payload) {
		out.Base64 = base64.StdEncoding.EncodeToString(m.Payload)
	}
	return out
}

// valuesOf writes what expressions have read, like payload.temp = 31, topic[1] = "attic".
func valuesOf(values map[string]any) string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		list = append(list, name+" = "+rules.ShowValue(values[name]))
	}
	return strings.Join(list, ", ")
}
