package bridges

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	findingPrefix = "finding/"
	findingEnd    = "finding0" // the first key after those with the prefix
	maxFindings   = 20_000     // per rule
	// Beyond maxFindings, a rule has room for reservedFindings more, for tenants that have fewer than tenantFindings.
	reservedFindings = 1000
	tenantFindings   = 10
	maxFindingText   = 1000 // bytes; also applies to the topic
	findingTimeout   = 3 * time.Second
	// endedRetention is how long the end of an alarm is reported: until the list of alarms has stored it, but not until
	// that list would take it for a new alarm.
	endedRetention = 30 * time.Second
)

// finding is an alarm that a rule has raised for a topic. Its JSON is a storage format.
type finding struct {
	Rule  string    `json:"rule"`
	Topic string    `json:"topic"` // "" stands for all topics beyond maxFindings
	Text  string    `json:"text"`
	Since time.Time `json:"since"`
	Until time.Time `json:"until"` // zero while it follows the rule's condition
	// EndReason is set once the alarm has ended. Until is then the time of its end.
	EndReason string `json:"end_reason,omitzero"`
	// Causes name the alternatives of the condition that were true when last decided; empty if that is unknown.
	Causes []string `json:"causes,omitzero"`
	// Separate means that each message that has met the condition lacked the fields of an alternative.
	Separate bool `json:"separate,omitzero"`

	stored time.Time // the value of Until in the store
	hidden bool      // as of the last call of alarms
}

func (f *finding) isActive() bool { return f != nil && f.EndReason == "" }

func (f *finding) key() string {
	return fmt.Sprintf("%s%x", findingPrefix, sha256.Sum256([]byte(f.Rule+" "+f.Topic)))
}

// findings holds the alarms that rules have raised.
type findings struct {
	book    *mqtt.Notebook
	tenants *mqtt.Tenants // nil if they are disabled

	log *slog.Logger

	wake       chan struct{} // for the writer; one signal covers all changes
	stopWriter func()

	writing sync.Mutex // keeps the store in the order of the changes; taken before mu
	mu      sync.Mutex
	byRule  map[string]map[string]*finding // by topic
	unsaved map[string]*finding            // by key; nil for a deletion
	full    map[string]*fullRule           // by rule; discarded by each call of alarms
	urgent  bool                           // unsaved has more than new message text and small extensions
	lastMet time.Time                      // of the newest message that has met a condition
	lastEnd time.Time                      // no message up to this time can raise an alarm again; see conditionAlarm.recoverLocked
}

func (fs *findings) topicsOf(rule string) map[string]*finding {
	if fs.byRule[rule] == nil {
		fs.byRule[rule] = map[string]*finding{}
	}
	return fs.byRule[rule]
}

// target returns a rule's target that raises alarms.
func (fs *findings) target(r *config.Rule, number int, sources *rules.Sources) (bridge.Target, error) {
	if slices.ContainsFunc(r.To[:number], isAlarm) {
		return nil, &rules.Mistake{Option: "alarm", Err: errors.New("a rule can have only one alarm; create another rule")}
	}
	name, lasts := r.Name, cmp.Or(r.To[number].AlarmDuration, 15*time.Minute)
	if r.AlarmFollowsCondition() {
		lasts = 0
	}
	target := &alarmTarget{findings: fs, applyLocked: func(m *bridge.Message) { fs.raiseLocked(name, m, lasts) }}
	if followsMessages(r) {
		target.applyLocked = (&conditionAlarm{findings: fs, rule: name}).recoverLocked
	}
	w, err := rules.NewRewriter(target, "", r.To[number].Alarm)
	if m, ok := errors.AsType[*rules.Mistake](err); ok {
		return nil, &rules.Mistake{Option: "alarm", Err: m.Err}
	}
	w.Origin = originOf(r, sources)
	return w, err
}

func isAlarm(t config.RuleTarget) bool { return t.Alarm != "" }

// raiseLocked adds or extends an alarm, which has no timer if lasts is 0.
// An extension is stored at once only if it is more than a tenth of the duration.
func (fs *findings) raiseLocked(rule string, m *bridge.Message, lasts time.Duration) {
	all, topic, now := fs.topicsOf(rule), textfile.Excerpt(m.Topic, maxFindingText), time.Now()
	if all[topic] == nil && !fs.makeRoomLocked(rule, topic) {
		topic, lasts = "", min(cmp.Or(lasts, time.Hour), time.Hour) // no message clears it
	}
	f, wasActive := all[topic], all[topic].isActive()
	if f == nil {
		f = &finding{Rule: rule, Topic: strings.Clone(topic), Since: now}
		all[f.Topic] = f
	}
	text := textfile.Excerpt(strings.ToValidUTF8(string(m.Payload), "?"), maxFindingText)
	f.Until, f.EndReason, f.hidden = time.Time{}, "", false
	if lasts > 0 {
		f.Until = now.Add(lasts)
	}
	if !wasActive || f.Until.Sub(f.stored).Abs() > lasts/10 {
		fs.unsaved[f.key()] = f
		fs.saveSoonLocked()
	} else if lasts == 0 && text != f.Text {
		fs.unsaved[f.key()] = f
	}
	f.Text = text
}

// endLocked ends an active alarm.
func (fs *findings) endLocked(f *finding, reason string) {
	f.Until, f.EndReason, f.Causes = time.Now(), reason, nil
	fs.lastEnd = slices.MaxFunc([]time.Time{fs.lastEnd, fs.lastMet, f.Until.Round(0)}, time.Time.Compare)
	fs.unsaved[f.key()] = f
	fs.saveSoonLocked()
}

func (fs *findings) deleteLocked(f *finding) {
	delete(fs.byRule[f.Rule], f.Topic)
	fs.unsaved[f.key()] = nil
	fs.saveSoonLocked()
}

// fullRule describes the findings of a rule that has reached maxFindings, so that not every message has to scan them.
type fullRule struct {
	hidden    []*finding
	perTenant map[*mqtt.Tenant]int
}

// makeRoomLocked reports whether a rule can have a finding for another topic, if necessary in place of a hidden one.
func (fs *findings) makeRoomLocked(rule, topic string) bool {
	all := fs.byRule[rule]
	if len(all) < maxFindings {
		return true
	}
	full := fs.full[rule]
	if full == nil {
		full = &fullRule{perTenant: map[*mqtt.Tenant]int{}}
		fs.full[rule] = full
		for _, f := range all {
			full.perTenant[fs.tenants.OfTopic(f.Topic)]++
			if f.hidden {
				full.hidden = append(full.hidden, f)
			}
		}
	}
	for len(full.hidden) > 0 {
		f := full.hidden[0]
		if full.hidden = full.hidden[1:]; f.hidden && all[f.Topic] == f {
			fs.deleteLocked(f)
			return true
		}
	}
	tenant := fs.tenants.OfTopic(topic)
	if len(all) >= maxFindings+reservedFindings || full.perTenant[tenant] >= tenantFindings {
		return false
	}
	full.perTenant[tenant]++
	return true
}

// alarms returns the findings that are active or have ended recently, unless they are hidden, oldest first.
// endReason returns "" for a finding that its rule still supports.
func (fs *findings) alarms(endReason func(*finding) string, hidden func(*finding) bool) []apitypes.Alarm {
	found := fs.poll(endReason, hidden)
	slices.SortFunc(found, func(a, b finding) int {
		return cmp.Or(a.Since.Compare(b.Since), strings.Compare(a.Rule, b.Rule), strings.Compare(a.Topic, b.Topic))
	})
	all := make([]apitypes.Alarm, len(found))
	for i := range found {
		all[i] = found[i].alarm()
	}
	return all
}

// poll ends and deletes the findings that are due, and returns copies of those to report.
func (fs *findings) poll(endReason func(*finding) string, hidden func(*finding) bool) (found []finding) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	clear(fs.full)
	for rule, byTopic := range fs.byRule {
		for _, f := range byTopic {
			if f.isActive() {
				f.hidden = hidden(f)
				if reason := endReason(f); reason != "" {
					fs.endLocked(f, reason)
				}
			}
			if !f.hidden {
				found = append(found, *f)
			}
			if !f.isActive() && (f.hidden || time.Since(f.Until).Abs() >= endedRetention) {
				fs.deleteLocked(f)
			}
		}
		if len(byTopic) == 0 {
			delete(fs.byRule, rule)
		}
	}
	if len(fs.unsaved) > 0 { // new message text, or a write has failed
		fs.saveSoonLocked()
	}
	return found
}

func (f *finding) alarm() apitypes.Alarm {
	a := apitypes.Alarm{Name: "rule_alarm", Subject: f.Rule + ": " + f.Topic, Text: f.Text, Help: "this alarm comes from rule " + f.Rule}
	switch {
	case !f.isActive():
		a.Ended, a.EndReason = f.Until, f.EndReason
	case f.Until.IsZero():
		a.Help += ", and lasts until a message resolves it, or you dismiss it"
	}
	if f.Topic == "" {
		a.Subject = f.Rule
		a.Text = fmt.Sprintf("rule %s has raised its alarm for more topics than the limit of %d, most recently: %s", f.Rule, maxFindings, f.Text)
	}
	return a
}

// deleteTenant deletes the findings for a tenant's topics, which no message could clear any longer.
func (fs *findings) deleteTenant(ctx context.Context, t *mqtt.Tenant) error {
	fs.mu.Lock()
	for _, byTopic := range fs.byRule {
		for topic, f := range byTopic {
			if strings.HasPrefix(topic, t.Name()+"/") {
				fs.endLocked(f, apitypes.AlarmWithdrawn)
				fs.deleteLocked(f)
			}
		}
	}
	fs.mu.Unlock()
	return fs.save(ctx)
}

// raisedAlarms returns the alarms that the rules have raised.
func (rs *Rules) raisedAlarms() []apitypes.Alarm {
	if !rs.changing.TryLock() { // a new or edited rule can raise an alarm before its settings are visible here
		return rs.findings.alarms(func(*finding) string { return "" }, func(f *finding) bool { return f.hidden })
	}
	defer rs.changing.Unlock()
	return rs.findings.alarms(rs.endReason, rs.isHidden)
}

// endReason returns why a finding ends now, or "" if it does not.
func (rs *Rules) endReason(f *finding) string {
	r, hasTimer := rs.named(f.Rule), !f.Until.IsZero()
	switch {
	case r == nil || r.config.AlarmTarget() == nil:
		return apitypes.AlarmWithdrawn
	case r.hook.Tracks(f.Topic): // it is no longer silent
		return apitypes.AlarmResolved
	case hasTimer && !time.Now().Before(f.Until):
		return apitypes.AlarmExpired
	case !hasTimer && !r.config.AlarmFollowsCondition():
		return apitypes.AlarmWithdrawn
	}
	return ""
}

// isHidden reports whether a finding's topic is not monitored. It is kept, since the filter may only have been mistyped.
func (rs *Rules) isHidden(f *finding) bool {
	r := rs.named(f.Rule)
	return r == nil || f.isUnmonitored(&r.config)
}

// isUnmonitored reports whether a rule's filters no longer match the topic, so that no message could clear the alarm.
// That is unknown if the topic was omitted, truncated, or computed by an envelope.
func (f *finding) isUnmonitored(r *config.Rule) bool {
	endsByMessage := r.Silence > 0 || f.Until.IsZero()
	if !endsByMessage || r.Envelope || f.Topic == "" || len(f.Topic) > maxFindingText { // an excerpt's marker adds to its length
		return false
	}
	return !matchesAny(r.Filters, f.Topic)
}
