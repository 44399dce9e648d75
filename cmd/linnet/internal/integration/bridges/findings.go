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
	"github.com/linnetmq/linnet/internal/restext"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

const (
	findingPrefix  = "finding/"
	findingEnd     = "finding0" // the first key after those with the prefix
	maxFindings    = 1000       // per rule
	listedFindings = 10         // per rule and tenant; one more alarm counts the others
	maxListed      = 100        // per rule; as many beyond maxFindings are reserved for tenants that have few
	maxFindingText = 1000       // bytes; also applies to the topic
	findingTimeout = 3 * time.Second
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

	stored time.Time // the value of Until in the store
	hidden bool      // as of the last call of alarms
	polled bool      // a call of alarms has seen it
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
	urgent  bool                           // unsaved has more than new message text and small extensions
	lastMet time.Time                      // of the newest message that has met a condition
	lastEnd time.Time                      // no message up to this time can raise an alarm again; see conditionAlarm.deliver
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
	switch {
	case r.To[number].FollowsCondition():
		lasts = 0
	case r.Silence > 0:
		lasts = cmp.Or(r.To[number].AlarmDuration, 30*24*time.Hour)
	}
	deliver := func(ctx context.Context, m *bridge.Message) error { return fs.raise(ctx, name, m, lasts) }
	if followsMessages(r) {
		deliver = (&conditionAlarm{findings: fs, rule: name}).deliver
	}
	w, err := rules.NewRewriter(bridge.Deliver(deliver), "", r.To[number].Alarm)
	if m, ok := errors.AsType[*rules.Mistake](err); ok {
		return nil, &rules.Mistake{Option: "alarm", Err: m.Err}
	}
	w.Origin = originOf(r, sources)
	return w, err
}

func isAlarm(t config.RuleTarget) bool { return t.Alarm != "" }

// raise adds or extends an alarm, and stores it. If lasts is 0, the alarm has no timer.
func (fs *findings) raise(ctx context.Context, rule string, m *bridge.Message, lasts time.Duration) error {
	fs.mu.Lock()
	fs.raiseLocked(rule, m, lasts)
	fs.mu.Unlock()
	return fs.save(ctx)
}

// raiseLocked adds or extends an alarm. An extension is stored at once only if it is more than a tenth of the duration.
func (fs *findings) raiseLocked(rule string, m *bridge.Message, lasts time.Duration) {
	all, topic, now := fs.topicsOf(rule), textfile.Excerpt(m.Topic, maxFindingText), time.Now()
	if all[topic] == nil && !fs.makeRoomLocked(all, topic) {
		topic, lasts = "", min(cmp.Or(lasts, time.Hour), time.Hour) // no message clears it
	}
	f, wasActive := all[topic], all[topic].isActive()
	if f == nil {
		f = &finding{Rule: rule, Topic: strings.Clone(topic), Since: now}
		all[f.Topic] = f
	}
	text := textfile.Excerpt(strings.ToValidUTF8(string(m.Payload), "?"), maxFindingText)
	f.Until, f.EndReason, f.hidden = time.Time{}, "", false
	f.polled = f.polled && wasActive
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
	f.Until, f.EndReason = time.Now(), reason
	fs.lastEnd = slices.MaxFunc([]time.Time{fs.lastEnd, fs.lastMet, f.Until.Round(0)}, time.Time.Compare)
	fs.unsaved[f.key()] = f
	fs.saveSoonLocked()
}

func (fs *findings) deleteLocked(f *finding) {
	delete(fs.byRule[f.Rule], f.Topic)
	fs.unsaved[f.key()] = nil
	fs.saveSoonLocked()
}

// makeRoomLocked reports whether a rule can have a finding for another topic, if necessary in place of a hidden or ended one.
func (fs *findings) makeRoomLocked(all map[string]*finding, topic string) bool {
	if fs.hasRoom(all, topic) {
		return true
	}
	for _, f := range all {
		if f.hidden || !f.isActive() {
			fs.deleteLocked(f)
			return true
		}
	}
	return false
}

// hasRoom reports whether a rule with these findings can have another one for a topic.
func (fs *findings) hasRoom(all map[string]*finding, topic string) bool {
	if len(all) < maxFindings {
		return true
	}
	if len(all) >= maxFindings+maxListed {
		return false
	}
	tenant, own := fs.tenants.OfTopic(topic), 0
	for other := range all {
		if fs.tenants.OfTopic(other) == tenant {
			if own++; own == listedFindings {
				return false
			}
		}
	}
	return true
}

// alarms returns the active findings that are not hidden, followed by those that have ended recently.
// endReason returns "" for a finding that its rule still supports.
func (fs *findings) alarms(endReason func(*finding) string, hidden func(*finding) bool) (all []rest.Alarm) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for rule, byTopic := range fs.byRule {
		var active, ended []*finding
		for _, f := range byTopic {
			if reason := endReason(f); f.isActive() && reason != "" {
				fs.endLocked(f, reason)
			}
			if !f.isActive() {
				ended = append(ended, f)
				if time.Since(f.Until).Abs() >= endedRetention {
					fs.deleteLocked(f)
				}
				continue
			}
			f.hidden, f.polled = hidden(f), true
			if !f.hidden {
				active = append(active, f)
			}
		}
		all = slices.Concat(all, fs.alarmsOf(rule, active), endedAlarms(ended))
		if len(byTopic) == 0 {
			delete(fs.byRule, rule)
		}
	}
	if len(fs.unsaved) > 0 { // new message text, or a write has failed
		fs.saveSoonLocked()
	}
	return all
}

// endedAlarms reports why the findings of a rule have ended. A problem that began and was resolved between two polls
// is first reported as active, so that it is notified.
func endedAlarms(ended []*finding) (all []rest.Alarm) {
	brief := 0
	for _, f := range ended {
		if f.Topic == "" {
			continue
		}
		a := f.alarm()
		isBrief := !f.polled && (f.EndReason == restext.AlarmResolved || f.EndReason == restext.AlarmDismissed)
		if isBrief && brief < listedFindings {
			all = append(all, a)
			brief++
		}
		a.EndReason, f.polled = f.EndReason, true
		all = append(all, a)
	}
	return all
}

func (f *finding) alarm() rest.Alarm {
	help := "this alarm comes from rule " + f.Rule
	if f.Until.IsZero() {
		help += ", and lasts until a message resolves it, or you dismiss it"
	}
	return rest.Alarm{Name: "rule_alarm", Subject: f.Rule + ": " + f.Topic, Text: f.Text, Help: help}
}

func (fs *findings) alarmsOf(rule string, active []*finding) (all []rest.Alarm) {
	slices.SortFunc(active, func(a, b *finding) int { return cmp.Or(a.Since.Compare(b.Since), strings.Compare(a.Topic, b.Topic)) })
	help := "this alarm comes from rule " + rule
	listed := map[*mqtt.Tenant]int{}
	for _, f := range active {
		if t := fs.tenants.OfTopic(f.Topic); f.Topic != "" && listed[t] < listedFindings && len(all) < maxListed {
			listed[t]++
			all = append(all, f.alarm())
		}
	}
	if n := len(active) - len(all); n > 0 {
		all = append(all, rest.Alarm{
			Name: "rule_alarm", Subject: rule, Help: help,
			Text: fmt.Sprintf("rule %s has raised its alarm for more topics (at least %d), most recently: %s", rule, n, active[len(active)-1].Text),
		})
	}
	return all
}

// deleteTenant deletes the findings for a tenant's topics, which no message could clear any longer.
func (fs *findings) deleteTenant(ctx context.Context, t *mqtt.Tenant) error {
	fs.mu.Lock()
	for _, byTopic := range fs.byRule {
		for topic, f := range byTopic {
			if strings.HasPrefix(topic, t.Name()+"/") {
				fs.endLocked(f, restext.AlarmWithdrawn)
				fs.deleteLocked(f)
			}
		}
	}
	fs.mu.Unlock()
	return fs.save(ctx)
}

// raisedAlarms returns the alarms that the rules have raised.
func (rs *Rules) raisedAlarms() []rest.Alarm {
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
		return restext.AlarmWithdrawn
	case r.hook.Tracks(f.Topic): // it is no longer silent
		return restext.AlarmResolved
	case hasTimer && !time.Now().Before(f.Until):
		return restext.AlarmExpired
	case !hasTimer && !r.config.AlarmTarget().FollowsCondition():
		return restext.AlarmWithdrawn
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
