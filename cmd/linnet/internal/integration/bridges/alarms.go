package bridges

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Alarms reports targets that do not answer, conflicts over client IDs, and losses on a new store. It is not safe for concurrent use.
func (set *Set) Alarms() (all []apitypes.Alarm) {
	all = append(set.conflicts.alarms(), set.newStore.alarms()...)
	stalls := set.stalls
	set.stalls = map[string]stall{}
	isDown := map[string]bool{}
	for _, b := range set.runningQueues() {
		s := b.hook.Status()
		if all = append(all, placeholderAlarms(&s)...); !s.Connected && s.LastError != "" {
			if !isDown[b.config.Name] { // both queues have the same connection
				all = append(all, targetAlarm(&s, b.config.MQTT.OfflineQueue))
			}
			isDown[b.config.Name] = true
		} else if set.stalls[s.Name] = stalls[s.Name].after(&s); set.stalls[s.Name].lasts() {
			all = append(all, apitypes.Alarm{
				Name: "bridge", Subject: s.Name,
				Text: fmt.Sprintf("the target of bridge %s has not accepted a message for %v: %d messages are queued", s.Name, time.Since(set.stalls[s.Name].since).Round(time.Second), s.Waiting),
				Help: "check whether the target is full or unresponsive; linnet bridges shows the last error",
			})
		}
	}
	return all
}

func placeholderAlarms(s *bridge.Status) []apitypes.Alarm {
	if len(s.EmptyPlaceholders) == 0 {
		return nil
	}
	return []apitypes.Alarm{{
		Name: "empty_placeholder", Subject: s.Name, Text: fmt.Sprintf("no message for %s has had a value for %s", s.Name, strings.Join(s.EmptyPlaceholders, ", ")),
		Help: "compare the placeholder with a real message, and correct it; if the value is rare, mute this alarm",
	}}
}

// stall is how long a target has had work without finishing any.
type stall struct {
	done  int64
	since time.Time // zero if it has no work
}

func (s stall) next(done int64, hasWork bool) stall {
	switch {
	case !hasWork:
		s.since = time.Time{}
	case done != s.done || s.since.IsZero():
		s.since = time.Now()
	}
	s.done = done
	return s
}

// after returns the stall of a bridge that now has this status. A target that refuses messages has its own alarm.
func (s stall) after(b *bridge.Status) stall {
	return s.next(b.Forwarded+b.Transfers+b.Dropped["refused"]+b.Dropped["loop"], b.Waiting > 0 && !b.Paused && !b.Refusing)
}

func (s stall) lasts() bool { return !s.since.IsZero() && time.Since(s.since) >= time.Minute }

// Alarms reports webhooks that have posted nothing for a minute although there were events, or are a minute behind.
// It omits their URLs, which often contain a secret. It is not safe for concurrent use.
func (ws *Webhooks) Alarms() []apitypes.Alarm { return ws.alarms(countsOf) }

func (ws *Webhooks) alarms(counts func(*bridge.Bridge) webhookCounts) (all []apitypes.Alarm) {
	stalls, lags := ws.stalls, ws.lags
	ws.stalls, ws.lags = map[string]stall{}, map[string]lag{}
	for i, w := range ws.running() {
		f := counts(w.hook)
		s := stalls[w.name].next(f.posted, f.waiting > 0) // dead letters have their own alarm
		ws.stalls[w.name] = s
		if !stalls[w.name].lasts() { // the time of an outage does not count as slowness
			ws.lags[w.name] = lags[w.name].next(f.posted+f.failed, f.waiting)
		}
		if s.lasts() {
			all = append(all, apitypes.Alarm{
				Name: "webhook", Subject: w.name, Text: fmt.Sprintf("the endpoint of %s is not accepting events (%d queued)", config.Element("webhooks", i), f.waiting),
				Help: "check the endpoint; the log has the error",
			})
		} else if ws.lags[w.name].isBehind() {
			all = append(all, apitypes.Alarm{
				Name: "webhook", Subject: w.name, Text: fmt.Sprintf("the endpoint of %s is more than a minute behind (%d queued)", config.Element("webhooks", i), f.waiting),
				Help: "if the queue is not shrinking, speed up the endpoint, send larger batches, or select fewer events",
			})
		}
	}
	return all
}

// targetAlarm describes a bridge that is down, and what happens to its messages.
func targetAlarm(s *bridge.Status, offlineQueue string) apitypes.Alarm {
	state, help := "is not accepting messages", "run linnet bridges try "+s.Name+" to reconnect immediately and see the error. "
	switch {
	case s.Degraded && s.Deferred > 0:
		state = fmt.Sprintf("refuses a destination (%d messages wait)", s.Deferred)
		help = "correct the cause; the bridge retries automatically. linnet bridges refused lists the messages"
	case s.Degraded:
		state, help = "is connected, but some messages are not forwarded", "correct the cause; the bridge retries automatically"
	case offlineQueue == "none":
		help += "Messages are discarded until the target accepts them"
	case offlineQueue == "except_qos0":
		help += "QoS 0 messages are discarded, and others are queued until the target accepts them"
	default:
		help += "Messages are queued until the target accepts them"
	}
	return apitypes.Alarm{Name: "bridge", Subject: s.Name, Text: fmt.Sprintf("the target of bridge %s %s: %s", s.Name, state, quote.Omit(s.LastError)), Help: help}
}

// deadLetterCommand returns the command that lists a dead-letter queue.
func deadLetterCommand(queue string) string {
	if group, found := strings.CutPrefix(queue, "consumers:"); found {
		return "linnet consumers dead-letters " + group
	}
	return "linnet bridges refused " + queue
}

// Alarms reports targets of bridges, rules and webhooks that refuse every message or have dead letters.
// Only the alarm of a bridge has the reason, like its other alarm:
// a rule's reason may contain values of a message.
func (dlq Refused) Alarms() (all []apitypes.Alarm) {
	for _, b := range dlq.all() {
		s := b.Status()
		if !s.Refusing {
			if s.Refused > 0 {
				all = append(all, apitypes.Alarm{
					Name: "dead_letters", Subject: s.Name, Text: fmt.Sprintf("the dead-letter queue of %s is not empty (%d undelivered)", s.Name, s.Refused),
					Help: "run " + deadLetterCommand(s.Name) + " to see the reasons, then resend or delete the messages",
				})
			}
			continue
		}
		text := fmt.Sprintf("the target of %s refuses every message (%d in the dead-letter queue, %d queued)", s.Name, s.Refused, s.Waiting)
		if dlq.Bridges.named(mainName(s.Name)) != nil {
			text += ": " + quote.Omit(s.LastError)
		}
		all = append(all, apitypes.Alarm{
			Name: "bridge_refusing", Subject: s.Name, Text: text,
			Help: "linnet bridges refused " + s.Name + " shows the reasons; fix the cause, then resend the messages",
		})
	}
	return all
}

// limitAlarmTime is how long the alarm lasts after a message has reached a limit of a rule.
const limitAlarmTime = 10 * time.Minute

// Alarms reports the findings of rules, rules that have recently reached a limit, and those whose targets fail.
// It is not safe for concurrent use.
func (rs *Rules) Alarms() (all []apitypes.Alarm) {
	all = append(rs.conflicts.alarms(), rs.raisedAlarms()...)
	stalls := rs.stalls
	rs.stalls = map[string]stall{}
	for _, r := range rs.running() {
		if s := r.hook.Stats(); s.LastLimit != nil && time.Since(s.LastLimitAt) < limitAlarmTime {
			all = append(all, apitypes.Alarm{
				Name: "rule_limit", Subject: r.name, Text: fmt.Sprintf("rule %s reached a limit: %v", r.name, s.LastLimit),
				Help: fmt.Sprintf("%d messages have been affected so far; linnet rules shows examples", s.Limited),
			})
		}
		if table := r.hook.MissingTable(); table != "" {
			all = append(all, apitypes.Alarm{
				Name: "rule_table", Subject: r.name,
				Text: fmt.Sprintf("rule %s is waiting for lookup table %s (%d messages queued)", r.name, table, r.hook.Status().Waiting),
				Help: "check the table's database; the log has the error",
			})
		}
		if at := r.hook.Stats().UnreportedAt; !at.IsZero() && time.Since(at) < time.Hour {
			all = append(all, apitypes.Alarm{
				Name: "silence_unreported", Subject: r.name, Text: fmt.Sprintf("rule %s has not reported a silent topic, because the rule was edited after the topic's last message", r.name),
				Help: "the log names the topics; check those devices",
			})
		}
		for _, s := range rs.statuses(r) {
			all = append(all, placeholderAlarms(&s)...)
			if r.hook.MissingTable() == "" { // or else its messages have not reached a target
				rs.stalls[s.Name] = stalls[s.Name].after(&s)
			}
			if !s.Connected && s.LastError != "" && s.Waiting > 0 || rs.stalls[s.Name].lasts() {
				all = append(all, apitypes.Alarm{
					Name: "rule_target", Subject: strings.TrimPrefix(s.Name, rules.NamePrefix),
					Text: fmt.Sprintf("a target of rule %s is not accepting messages (%d queued)", r.name, s.Waiting),
					Help: "run linnet rules to see the cause",
				})
			}
		}
	}
	return all
}

// IsSubjectRemoved reports whether an alarm is about a bridge, rule or source that a configuration does not have.
func IsSubjectRemoved(cfg *config.Config, alarm, subject string) bool {
	owner, isRule := subject, true
	switch alarm {
	case "source":
		return !slices.ContainsFunc(cfg.Sources, func(s config.Source) bool { return s.Name == subject })
	case "consumer_group_limit", "consumer_group_stalled", "consumer_group_inactive", "consumer_group_mismatch", "consumer_group_qos0":
		return !slices.Contains(config.ConsumerList.Names(cfg), subject)
	case "bridge", "bridge_client_id":
		return cfg.Bridge(mainName(subject)) == nil && !isRuleConnection(cfg, subject)
	case "bridge_refusing", "dead_letters", "empty_placeholder":
		if strings.HasPrefix(subject, "webhook-") { // the name is generated
			return false
		}
		if group, ok := strings.CutPrefix(subject, bridge.ConsumersPrefix); ok {
			return !slices.Contains(config.ConsumerList.Names(cfg), group)
		}
		owner, isRule = strings.CutPrefix(subject, rules.NamePrefix)
	case "rule_alarm", "rule_failing", "rule_limit", "rule_table", "rule_target", "silence_unreported":
	default:
		return false
	}
	if !isRule {
		return cfg.Bridge(mainName(owner)) == nil
	}
	owner, _, _ = strings.Cut(owner, ":") // a target or a topic may follow
	return !slices.Contains(config.RuleList.Names(cfg), owner)
}

// isRuleConnection reports whether a name is that of a rule's connection to the target of a bridge.
func isRuleConnection(cfg *config.Config, name string) bool {
	for i := range cfg.Rules {
		for number := range cfg.Rules[i].To {
			if b, _ := cfg.BridgeForRule(&cfg.Rules[i], number); b != nil && b.Name == name {
				return true
			}
		}
	}
	return false
}

// Failures returns, for each rule, the number of messages that it could not be evaluated for, and that of all its messages.
func (rs *Rules) Failures() (failed, matched map[string]int64) {
	failed, matched = map[string]int64{}, map[string]int64{}
	for _, r := range rs.running() {
		s := r.hook.Stats()
		failed[r.name], matched[r.name] = s.Failed, s.Matched
	}
	return failed, matched
}
