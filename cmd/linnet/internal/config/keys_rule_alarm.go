package config

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// whileCondition is the AlarmDuration for the word "condition".
const whileCondition time.Duration = -1

// AlarmFollowsCondition reports whether the rule has an alarm that lasts as long as its condition, and has no timer.
func (r *Rule) AlarmFollowsCondition() bool {
	t := r.AlarmTarget()
	if t == nil || t.AlarmDuration != 0 {
		return t != nil && t.AlarmDuration == whileCondition
	}
	// A condition with previous() may describe a change, such as a jump, that the next message says nothing about.
	return r.whyAlarmNeedsTimer() == "" && (r.Silence > 0 || !previousCall.MatchString(r.When))
}

func (t *RuleTarget) alarmDuration() *Scalar {
	timer := or(Duration(&t.AlarmDuration, 0, time.Minute, 366*day, time.Second), &t.AlarmDuration, "auto")
	return timer.orZero("condition", func() bool { return t.AlarmDuration == whileCondition }, func() { t.AlarmDuration = whileCondition }).defaulting("auto")
}

// AlarmTarget returns the rule's target that raises an alarm, or nil.
func (r *Rule) AlarmTarget() *RuleTarget {
	if i := slices.IndexFunc(r.To, func(t RuleTarget) bool { return t.Alarm != "" }); i >= 0 {
		return &r.To[i]
	}
	return nil
}

// whyAlarmNeedsTimer returns why the rule's alarm would never be resolved, or would be resolved while the problem lasts, or "".
func (r *Rule) whyAlarmNeedsTimer() string {
	switch {
	case r.Window > 0, r.Per != "", r.Envelope:
		return "condition follows the messages of one topic, so it cannot be combined with window, per or envelope; publish the result, and raise the alarm in a second rule"
	case r.isOnOutcomes():
		return "condition follows the messages of one topic, so it cannot be combined with outcomes; set a duration"
	case r.Silence > 0:
	case r.When == "" && r.Split == "":
		return "condition requires when or silence, for example when: payload > 30"
	case detectsCrossing(r.When), changedCall.MatchString(r.When):
		return "when is true only at a change, so the next message would resolve the alarm; remove previous() or changed(), as in when: payload > 30"
	}
	return ""
}

var (
	changedCall  = regexp.MustCompile(`\bchanged\s*\(`)
	previousCall = regexp.MustCompile(`\bprevious\s*\(`)
	// previousComparison captures the first argument of previous(), and the operator after the call.
	previousComparison = regexp.MustCompile(`previous\(((?:[^,()]|\([^()]*\))+)[^()]*\)(<|>|==|!=)`)
	oppositeOperators  = map[string]string{"<": ">", ">": "<", "==": "!=", "!=": "=="}
)

// detectsCrossing reports whether a condition compares a value and its predecessor in opposite ways, as in
// payload > 30 && previous(payload, 0) <= 30.
func detectsCrossing(when string) bool {
	when = strings.Join(strings.Fields(when), "")
	return slices.ContainsFunc(previousComparison.FindAllStringSubmatch(when, -1), func(match []string) bool {
		return strings.Contains(when, match[1]+oppositeOperators[match[2]])
	})
}

// AlarmWarning returns how to fix a rule whose alarm expires even while messages keep reporting the problem, or "".
func (r *Rule) AlarmWarning() string {
	const firesOnce = "the rule fires only once, so its alarm expires even if the problem continues; "
	switch t := r.AlarmTarget(); {
	case t == nil, t.AlarmDuration == whileCondition, r.isOnOutcomes(), r.Silence > 0, r.Window > 0, r.Per != "", r.Envelope:
	case detectsCrossing(r.When):
		return firesOnce + "remove the comparison with previous() from when, and set no alarm_duration"
	case t.AlarmDuration == 0 && changedCall.MatchString(r.When):
		return firesOnce + "remove changed() from when, or set alarm_duration to keep the timer"
	}
	return ""
}

// ParseRule returns the rule that some YAML describes, or nil if that is invalid.
func ParseRule(text string) *Rule {
	if t, err := RuleList.Single(text); err == nil && len(t.config.Rules) == 1 {
		return &t.config.Rules[0]
	}
	return nil
}

func (c *Config) ruleAlarmWarnings() (all []string) {
	for i := range c.Rules {
		if advice := c.Rules[i].AlarmWarning(); advice != "" {
			all = append(all, "rule "+c.Rules[i].Name+": "+advice)
		}
	}
	return all
}
