package bridges

import (
	"fmt"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/rest"
)

// Alarms reports targets that do not answer, and conflicts over client IDs.
func (set *Set) Alarms() (all []rest.Alarm) {
	all = set.conflicts.alarms()
	for _, b := range set.running() {
		if s := b.hook.Status(); !s.Connected && s.LastError != "" {
			all = append(all, targetAlarm(&s, b.config.MQTT.OfflineQueue))
		}
	}
	return all
}

// targetAlarm describes a bridge that is down, and what happens to its messages.
func targetAlarm(s *bridge.Status, offlineQueue string) rest.Alarm {
	state, help := "is unreachable", "run linnet bridges try "+s.Name+" to reconnect immediately and see the error. "
	switch {
	case s.Degraded:
		state, help = "is connected, but some messages are not forwarded", "correct the cause; the bridge retries automatically"
	case offlineQueue == "none":
		help += "Messages are discarded until the target is reachable"
	case offlineQueue == "except_qos0":
		help += "QoS 0 messages are discarded, and others are queued until the target is reachable"
	default:
		help += "Messages are queued until the target is reachable"
	}
	return rest.Alarm{Name: "bridge", Subject: s.Name, Text: fmt.Sprintf("the target of bridge %s %s: %s", s.Name, state, quote.Omit(s.LastError)), Help: help}
}

// Alarms reports targets of bridges, rules and webhooks that refuse every message or have dead letters.
// Only the alarm of a bridge has the reason, like its other alarm:
// a rule's reason may contain values of a message.
func (dlq Refused) Alarms() (all []rest.Alarm) {
	for _, b := range dlq.all() {
		s := b.Status()
		if !s.Refusing {
			if s.Refused > 0 {
				all = append(all, rest.Alarm{
					Name: "dead_letters", Subject: s.Name, Text: fmt.Sprintf("the dead-letter queue of %s is not empty (%d undelivered)", s.Name, s.Refused),
					Help: "run linnet bridges refused " + s.Name + " to see the reasons, then resend or delete the messages",
				})
			}
			continue
		}
		text := fmt.Sprintf("the target of %s refuses every message (%d in the dead-letter queue, %d queued)", s.Name, s.Refused, s.Waiting)
		if dlq.Bridges.named(s.Name) != nil {
			text += ": " + quote.Omit(s.LastError)
		}
		all = append(all, rest.Alarm{
			Name: "bridge_refusing", Subject: s.Name, Text: text,
			Help: "linnet bridges refused " + s.Name + " shows the reasons; fix the cause, then resend the messages",
		})
	}
	return all
}

// limitAlarmTime is how long the alarm lasts after a message has reached a limit of a rule.
const limitAlarmTime = 10 * time.Minute

// Alarms reports rules that have recently reached a limit, and those whose targets are down.
func (rs *Rules) Alarms() (all []rest.Alarm) {
	all = rs.conflicts.alarms()
	for _, r := range rs.running() {
		if s := r.hook.Stats(); s.LastLimit != nil && time.Since(s.LastLimitAt) < limitAlarmTime {
			all = append(all, rest.Alarm{
				Name: "rule_limit", Subject: r.name, Text: fmt.Sprintf("rule %s reached a limit: %v", r.name, s.LastLimit),
				Help: fmt.Sprintf("%d messages have been affected so far; linnet rules shows examples", s.Limited),
			})
		}
		if s := r.hook.Status(); !s.Connected && s.LastError != "" && s.Waiting > 0 {
			all = append(all, rest.Alarm{
				Name: "rule_target", Subject: r.name, Text: fmt.Sprintf("a target of rule %s is not accepting messages (%d queued)", r.name, s.Waiting),
				Help: "run linnet rules to see the cause",
			})
		}
	}
	return all
}

// Failures returns, for each rule, the number of messages that it could not be evaluated for.
func (rs *Rules) Failures() map[string]int64 {
	counts := make(map[string]int64)
	for _, r := range rs.running() {
		counts[r.name] = r.hook.Stats().Failed
	}
	return counts
}
