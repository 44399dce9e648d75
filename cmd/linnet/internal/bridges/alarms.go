package bridges

import (
	"fmt"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/rest"
)

// Alarms reports targets that do not answer.
func (x *Set) Alarms() (all []rest.Alarm) {
	for _, b := range x.running() {
		if s := b.hook.Status(); !s.Connected && s.LastError != "" {
			all = append(all, rest.Alarm{
				Name: "bridge", Subject: s.Name, Text: fmt.Sprintf("the target of bridge %s does not answer: %s", s.Name, quote.Omit(s.LastError)),
				Help: "messages for it wait; linnet bridges try " + s.Name + " connects at once and says what is wrong",
			})
		}
	}
	return all
}

// A target that has refused this many messages in a row, and accepted none for this long, raises an alarm.
const (
	refusedInRow = 3
	refusingTime = time.Minute
)

// Alarms reports targets of bridges, rules and webhooks that refuse every message. The text leaves out
// the reason, which may quote a message.
func (x Refused) Alarms() (all []rest.Alarm) {
	for _, b := range x.all() {
		if s := b.Status(); refusesAll(&s) {
			all = append(all, rest.Alarm{
				Name: "bridge_refusing", Subject: s.Name,
				Text: fmt.Sprintf("the target of %s has refused the last %d messages; %d more are queued", s.Name, s.RefusedInRow, s.Waiting),
				Help: "linnet bridges refused " + s.Name + " shows the reasons; fix the cause, then resend the messages",
			})
		}
	}
	return all
}

func refusesAll(s *bridge.Status) bool {
	return s.RefusedInRow >= refusedInRow && time.Since(s.RefusingSince) >= refusingTime
}

// limitAlarmTime is how long the alarm lasts after a message has reached a limit of a rule.
const limitAlarmTime = 10 * time.Minute

// Alarms reports rules that have recently reached a limit, and those whose targets are down.
func (x *Rules) Alarms() (all []rest.Alarm) {
	for _, r := range x.running() {
		if s := r.hook.Stats(); s.LastLimit != nil && time.Since(s.LastLimitAt) < limitAlarmTime {
			all = append(all, rest.Alarm{
				Name: "rule_limit", Subject: r.name, Text: fmt.Sprintf("rule %s is at a limit: %v", r.name, s.LastLimit),
				Help: fmt.Sprintf("%d messages were affected so far; linnet rules shows examples", s.Limited),
			})
		}
		if s := r.hook.Status(); !s.Connected && s.LastError != "" && s.Waiting > 0 {
			all = append(all, rest.Alarm{
				Name: "rule_target", Subject: r.name, Text: fmt.Sprintf("a target of rule %s accepts no messages: %d are queued", r.name, s.Waiting),
				Help: "last_error in linnet rules --json has the cause",
			})
		}
	}
	return all
}
