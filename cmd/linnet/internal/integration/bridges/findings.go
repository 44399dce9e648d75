package bridges

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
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
)

// finding is an alarm that a rule has raised for a topic. Its JSON is a storage format.
type finding struct {
	Rule  string    `json:"rule"`
	Topic string    `json:"topic"` // "" stands for all topics beyond maxFindings
	Text  string    `json:"text"`
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`

	stored time.Time // the value of Until in the store
	hidden bool      // as of the last call of alarms
}

func (f *finding) key() string {
	return fmt.Sprintf("%s%x", findingPrefix, sha256.Sum256([]byte(f.Rule+" "+f.Topic)))
}

// findings holds the alarms that rules have raised.
type findings struct {
	book    *mqtt.Notebook
	tenants *mqtt.Tenants // nil if they are disabled

	writing sync.Mutex // keeps the store in the order of the changes; taken before mu
	mu      sync.Mutex
	byRule  map[string]map[string]*finding // by topic
}

func (fs *findings) load(book *mqtt.Notebook, log *slog.Logger) {
	fs.book, fs.byRule = book, map[string]map[string]*finding{}
	err := book.Range(findingPrefix, findingEnd, func(_ string, value []byte) bool {
		if f := new(finding); json.Unmarshal(value, f) == nil {
			f.stored = f.Until
			fs.topicsOf(f.Rule)[f.Topic] = f
		}
		return true
	})
	if err != nil {
		log.Warn("cannot load the alarms that rules have raised", "err", err)
	}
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
	name, lasts := r.Name, 15*time.Minute
	if r.Silence > 0 {
		lasts = 30 * 24 * time.Hour
	}
	lasts = cmp.Or(r.To[number].AlarmDuration, lasts)
	w, err := rules.NewRewriter(bridge.Deliver(func(ctx context.Context, m *bridge.Message) error {
		return fs.raise(ctx, name, m, lasts)
	}), "", r.To[number].Alarm)
	if m, ok := errors.AsType[*rules.Mistake](err); ok {
		return nil, &rules.Mistake{Option: "alarm", Err: m.Err}
	}
	w.Origin = originOf(r, sources)
	return w, err
}

func isAlarm(t config.RuleTarget) bool { return t.Alarm != "" }

// raise adds or extends an alarm. It stores an extension only if that is more than a tenth of the duration.
func (fs *findings) raise(ctx context.Context, rule string, m *bridge.Message, lasts time.Duration) error {
	fs.writing.Lock()
	defer fs.writing.Unlock()
	fs.mu.Lock()
	all, topic, now := fs.topicsOf(rule), strings.Clone(textfile.Excerpt(m.Topic, maxFindingText)), time.Now()
	var evicted []mqtt.Note
	if all[topic] == nil && !fs.hasRoom(all, topic) {
		if evicted = evictHidden(all); evicted == nil {
			topic, lasts = "", min(lasts, time.Hour) // no message clears it
		}
	}
	f := cmp.Or(all[topic], &finding{Rule: rule, Topic: topic, Since: now})
	f.Text, f.Until = strings.Clone(textfile.Excerpt(strings.ToValidUTF8(string(m.Payload), "?"), maxFindingText)), now.Add(lasts)
	all[topic], f.hidden = f, false
	fs.mu.Unlock()
	if f.Until.Sub(f.stored).Abs() <= lasts/10 {
		return nil
	}
	value, err := json.Marshal(f)
	if err == nil {
		err = fs.book.Write(ctx, append(evicted, mqtt.Note{Key: f.key(), Value: value})...)
	}
	if err == nil {
		f.stored = f.Until
	}
	return err
}

// evictHidden deletes one hidden finding, and returns the deletion to store. It returns nil if none is hidden.
func evictHidden(all map[string]*finding) []mqtt.Note {
	for topic, f := range all {
		if f.hidden {
			delete(all, topic)
			return []mqtt.Note{{Key: f.key()}}
		}
	}
	return nil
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

// alarms returns the findings that are neither hidden nor ended, and deletes the ended ones unless a write is in progress.
func (fs *findings) alarms(ended, hidden func(*finding) bool) (all []rest.Alarm) {
	mayDelete := fs.writing.TryLock()
	if mayDelete {
		defer fs.writing.Unlock()
	}
	var deleted []mqtt.Note
	fs.mu.Lock()
	for rule, byTopic := range fs.byRule {
		var active []*finding
		for topic, f := range byTopic {
			if time.Now().Before(f.Until) && !ended(f) {
				if f.hidden = hidden(f); !f.hidden {
					active = append(active, f)
				}
			} else if mayDelete {
				delete(byTopic, topic)
				deleted = append(deleted, mqtt.Note{Key: f.key()})
			}
		}
		if all = append(all, fs.alarmsOf(rule, active)...); len(byTopic) == 0 {
			delete(fs.byRule, rule)
		}
	}
	fs.mu.Unlock()
	if deleted != nil {
		ctx, cancel := context.WithTimeout(context.Background(), findingTimeout)
		defer cancel()
		_ = fs.book.Write(ctx, deleted...) // otherwise, the next run deletes them
	}
	return all
}

func (fs *findings) alarmsOf(rule string, active []*finding) (all []rest.Alarm) {
	slices.SortFunc(active, func(a, b *finding) int { return cmp.Or(a.Since.Compare(b.Since), strings.Compare(a.Topic, b.Topic)) })
	help := "this alarm comes from rule " + rule
	listed := map[*mqtt.Tenant]int{}
	for _, f := range active {
		if t := fs.tenants.OfTopic(f.Topic); f.Topic != "" && listed[t] < listedFindings && len(all) < maxListed {
			listed[t]++
			all = append(all, rest.Alarm{Name: "rule_alarm", Subject: rule + ": " + f.Topic, Text: f.Text, Help: help})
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
	fs.writing.Lock()
	defer fs.writing.Unlock()
	var own []*finding
	var deleted []mqtt.Note
	fs.mu.Lock()
	for _, byTopic := range fs.byRule {
		for topic, f := range byTopic {
			if strings.HasPrefix(topic, t.Name()+"/") {
				own, deleted = append(own, f), append(deleted, mqtt.Note{Key: f.key()})
			}
		}
	}
	fs.mu.Unlock()
	if deleted == nil {
		return nil
	}
	if err := fs.book.Write(ctx, deleted...); err != nil {
		return err
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, f := range own {
		delete(fs.byRule[f.Rule], f.Topic)
	}
	return nil
}

// hasEnded reports whether a finding's rule no longer raises alarms, or its topic is no longer silent.
func (rs *Rules) hasEnded(f *finding) bool {
	r := rs.named(f.Rule)
	return r == nil || !slices.ContainsFunc(r.config.To, isAlarm) || r.hook.Tracks(f.Topic)
}

// isHidden reports whether a finding's topic is not monitored. It is kept, since the filter may only have been mistyped.
func (rs *Rules) isHidden(f *finding) bool {
	r := rs.named(f.Rule)
	return r == nil || f.isUnmonitored(&r.config)
}

// isUnmonitored reports whether a silence rule's filters no longer match the topic, so that no message could clear the alarm.
// That is unknown if the topic was omitted, truncated, or computed by an envelope.
func (f *finding) isUnmonitored(r *config.Rule) bool {
	if r.Silence == 0 || r.Envelope || f.Topic == "" || len(f.Topic) > maxFindingText { // an excerpt's marker adds to its length
		return false
	}
	return !matchesAny(r.Filters, f.Topic)
}
