package bridges

import (
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// conditionAlarm raises and resolves the alarms of a rule as its messages arrive. It bypasses the rule's queue, so that
// another target that is down cannot delay an alarm, or replay one that has ended.
type conditionAlarm struct {
	findings *findings
	rule     string
	template string
	text     *rules.Rewriter
}

// followsMessages reports whether a rule's alarm depends on the last message of each topic.
func followsMessages(r *config.Rule) bool {
	return r.AlarmFollowsCondition() && r.Silence == 0
}

// probeAlarm returns the rules.Probes of an alarm that follows messages.
func probeAlarm(r *config.Rule) []rules.Probe {
	if !followsMessages(r) {
		return nil
	}
	o := rules.Options{When: r.When, SkipMissingFields: true}
	if r.When == "" {
		o.Split = r.Split
	}
	return rules.Probes(o)
}

// AlarmAdvice shows an incomplete message that resolves the alarm, or else returns config.Rule.AlarmWarning, which is serious.
func AlarmAdvice(r *config.Rule) (advice string, serious bool) {
	for _, p := range probeAlarm(r) {
		if !p.Unmet {
			continue
		}
		missing := "the condition's fields"
		if len(p.Missing) > 0 {
			missing = strings.Join(p.Missing, " and ")
		}
		return "a message without " + missing + ", such as " + p.Payload + ", can resolve the alarm; if heartbeats on the topic must not do that, " +
			"test only one field, as in payload.bar > 8, or let another rule select the readings with when, and publish the condition as its value " +
			"to a separate topic, for an alarm with when: payload == true", false
	}
	warning := r.AlarmWarning()
	return warning, warning != ""
}

// observer returns the conditionAlarm of a rule for which followsMessages is true.
func (fs *findings) observer(r *config.Rule, sources *rules.Sources) (rules.Observer, error) {
	template := r.AlarmTarget().Alarm
	text, err := rules.NewRewriter(nil, "", template)
	if err != nil {
		return nil, err
	}
	text.Origin = originOf(r, sources)
	return &conditionAlarm{findings: fs, rule: r.Name, template: template, text: text}, nil
}

// Met implements rules.Observer.
func (c *conditionAlarm) Met(m *bridge.Message, payload []byte) { c.MetBy(m, payload, nil, nil) }

// MetBy implements rules.AlternativesObserver.
func (c *conditionAlarm) MetBy(m *bridge.Message, payload []byte, met, open []string) {
	output := *m
	output.Payload = payload
	alarm, err := c.text.Rewrite(&output)
	if err != nil { // the dead-letter queue gets the error
		alarm = &bridge.Message{Topic: m.Topic, Payload: []byte(c.template)}
	}
	fs := c.findings
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if m.At.After(fs.lastMet) {
		fs.lastMet = m.At.Round(0)
	}
	if fs.tenants.OfTopic(m.Topic).Deleted() {
		return
	}
	before := fs.findLocked(c.rule, m.Topic)
	causes, separate := append(before.causesAmong(open), met...), len(open) > 0 && (!before.isActive() || before.Separate)
	fs.raiseLocked(c.rule, alarm, 0)
	if f := fs.findLocked(c.rule, m.Topic); f != nil {
		fs.setCausesLocked(f, causes, separate)
	}
}

// UnmetWithout implements rules.AlternativesObserver. A device that sends all fields with a problem may omit one when it is
// healthy. One that sends them separately says nothing about the fields that a message lacks.
func (c *conditionAlarm) UnmetWithout(topic string, open []string) {
	fs := c.findings
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.findLocked(c.rule, topic)
	if f.isActive() && !f.Separate {
		open = nil
	}
	fs.keepCausesLocked(f, open)
}

// Undecided implements rules.AlternativesObserver.
func (c *conditionAlarm) Undecided(topic string, open []string) {
	fs := c.findings
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.keepCausesLocked(fs.findLocked(c.rule, topic), open)
}

// keepCausesLocked removes the causes that are not open, and ends the alarm with the last one; f may be nil.
func (fs *findings) keepCausesLocked(f *finding, open []string) {
	if causes := f.causesAmong(open); len(causes) > 0 {
		fs.setCausesLocked(f, causes, f.Separate)
	} else if f.isActive() {
		fs.endLocked(f, apitypes.AlarmResolved)
	}
}

// causesAmong returns the alternatives that may be causes of the alarm; f may be nil.
func (f *finding) causesAmong(alternatives []string) []string {
	if !f.isActive() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(alternatives), func(a string) bool { return len(f.Causes) > 0 && !slices.Contains(f.Causes, a) })
}

func (fs *findings) setCausesLocked(f *finding, causes []string, separate bool) {
	slices.Sort(causes)
	if causes = slices.Compact(causes); !slices.Equal(f.Causes, causes) || f.Separate != separate {
		f.Causes, f.Separate, fs.unsaved[f.key()] = causes, separate, f
		fs.saveSoonLocked()
	}
}

// Unmet implements rules.Observer.
func (c *conditionAlarm) Unmet(topic string) {
	fs := c.findings
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if f := fs.findLocked(c.rule, topic); f.isActive() {
		fs.endLocked(f, apitypes.AlarmResolved)
	}
}

// recoverLocked receives the rule's output from its queue. If the alarm is missing although none has ended since the
// message arrived, a crash has lost it, and it is raised again.
func (c *conditionAlarm) recoverLocked(m *bridge.Message) {
	fs := c.findings
	if !fs.findLocked(c.rule, m.Topic).isActive() && m.At.After(fs.lastEnd) {
		fs.raiseLocked(c.rule, m, 0)
	}
}

func (fs *findings) findLocked(rule, topic string) *finding {
	return fs.byRule[rule][textfile.Excerpt(topic, maxFindingText)]
}

var _ rules.AlternativesObserver = (*conditionAlarm)(nil)
