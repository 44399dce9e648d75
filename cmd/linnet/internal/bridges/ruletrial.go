package bridges

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt/ruleview"
	"github.com/linnetmq/linnet/topics"
)

// trial is a rule that is being tried.
type trial struct {
	*rules.Trial
	config  *config.Rule
	sources *rules.Sources
	last    []*bridge.Message // of its topics, the oldest first
}

const (
	// mostLast is how many of the last messages a rule is tried with, largestLast how large they may
	// be.
	mostLast    = 20
	largestLast = 16 << 10
)

// newTrials reads the selected rules of a configuration.
func (x *Rules) newTrials(cfg *config.Config, chosen func(*config.Rule) bool) (all []*trial, mistakes config.Problems) {
	for i := range cfg.Rules {
		r := &cfg.Rules[i]
		if !chosen(r) {
			continue
		}
		t := &trial{config: r, sources: x.trying}
		o, err := x.optionsOf(cfg, r, x.trying, slog.New(slog.DiscardHandler))
		if err == nil {
			t.Trial, err = rules.NewTrial(o)
		}
		if key := config.Element("rules", i); err == nil {
			all = append(all, t)
		} else if m, ok := errors.AsType[*rules.Mistake](err); ok {
			mistakes = append(mistakes, config.Problem{Key: key + "." + m.Option, Text: m.Err.Error()})
		} else {
			mistakes = append(mistakes, config.Problem{Key: key, Text: err.Error()})
		}
	}
	return all, mistakes
}

// recordBirths does for a trial without a broker what the broker does for Sparkplug messages: it gives
// them distinct times, and records the births.
func recordBirths(d *payload.Decoder, messages []*bridge.Message) {
	var last time.Time
	for _, m := range messages {
		if d.FormatOf(m.Topic, "") == payload.FormatSparkplug {
			if next := last.Add(time.Microsecond); m.At.Before(next) {
				m.At = next
			}
			last = m.At
			d.Births().Record(payload.Arrival{Topic: m.Topic, Payload: m.Payload, At: m.At})
		}
	}
}

func matchesAny(filters []string, topic string) bool {
	return slices.ContainsFunc(filters, func(filter string) bool { return topics.Match(filter, topic) })
}

func (t *trial) filters() []string { return slices.Concat(t.config.Filters, t.Watches()) }

// run asks the rule about messages, and lets time pass after them. others says whether a message
// that it does not get has an outcome.
func (t *trial) run(messages []*bridge.Message, others bool) []rest.RuleOutcome {
	return viewOf(t.config, t.sources).Try(t.Trial, messages, others)
}

// messagesOf returns messages that a user has written.
func messagesOf(written []rest.RuleMessage) (all []*bridge.Message, err error) {
	at := time.Now()
	for i := range written {
		m, err := ruleview.Message(&written[i], at)
		if err != nil {
			return nil, config.Problems{{Key: fmt.Sprintf("messages[%d].payload_base64", i), Text: "it is not Base64"}}
		}
		at = m.At // one without a time comes with the one before
		all = append(all, m)
	}
	return all, nil
}

// Try reports what each running rule does with a message.
func (x *Rules) Try(m rest.RuleMessage) []rest.RuleOutcome {
	outcomes := x.Trial(context.Background(), rest.RuleTrial{Messages: []rest.RuleMessage{m}}).Outcomes
	return slices.CompactFunc(outcomes, func(a, b rest.RuleOutcome) bool { return a.Rule == b.Rule })
}

// Trial implements rest.RuleTrier.
func (x *Rules) Trial(ctx context.Context, asked rest.RuleTrial) (result rest.RuleTrialResult) {
	all, alone, err := x.trialsOf(&asked)
	given, unread := messagesOf(asked.Messages)
	if err = errors.Join(err, unread); err != nil {
		return rest.RuleTrialResult{Mistakes: mistakesOf(err, alone)}
	}
	if given == nil {
		x.gather(ctx, all, time.Duration(asked.Listen)*time.Second)
	}
	for _, t := range all {
		for _, filter := range t.Watches() {
			x.eachRetained(filter, math.MaxInt, t.Know) // the rule has its own limit, and reports it
		}
		result.Outcomes = append(result.Outcomes, t.run(slices.Concat(given, t.last), true)...)
	}
	return result
}

// trialsOf reads the rules that are asked for; alone reports whether that is one given with the request.
func (x *Rules) trialsOf(asked *rest.RuleTrial) (all []*trial, alone bool, err error) {
	cfg, text := x.config.Load(), []byte(asked.YAML)
	chosen := func(r *config.Rule) bool { return r.Name == asked.Name || asked.Name == "" && r.Enabled }
	if asked.Rule != nil {
		if text, err = json.Marshal(asked.Rule); err != nil {
			return nil, true, err
		}
	}
	if len(text) > 0 {
		cfg, err = cfg.WithRules(text)
		if chosen, alone = func(*config.Rule) bool { return true }, len(cfg.Rules) <= 1; err != nil {
			return nil, alone, err
		}
	} else if err := hasRule(cfg, asked.Name); err != nil {
		return nil, false, err
	}
	all, mistakes := x.newTrials(cfg, chosen)
	return all, alone, mistakes.Err()
}

// hasRule returns an error for a name, other than "", that no rule has.
func hasRule(cfg *config.Config, name string) error {
	if name != "" && !slices.ContainsFunc(cfg.Rules, func(r config.Rule) bool { return r.Name == name }) {
		return fmt.Errorf("there is no rule %q: write its name as in the configuration", name)
	}
	return nil
}

func mistakesOf(err error, alone bool) (all []rest.RuleMistake) {
	problems, ok := errors.AsType[config.Problems](err)
	if !ok {
		return []rest.RuleMistake{{Message: err.Error()}}
	}
	for _, p := range problems {
		if key, ok := strings.CutPrefix(p.Key, "rules[0]"); ok && alone {
			p.Key = strings.TrimPrefix(key, ".")
		}
		all = append(all, rest.RuleMistake{Key: p.Key, Message: p.Text})
	}
	return all
}

// gather gives each trial the last messages of its topics: what rules have seen, what arrives
// during a period, and before these, while there is room, what is retained for other topics.
func (x *Rules) gather(ctx context.Context, all []*trial, listen time.Duration) {
	var seen []*bridge.Message
	for _, r := range x.running() {
		for _, e := range r.hook.Recent() {
			if !e.Later {
				seen = append(seen, &e.Message)
			}
		}
	}
	slices.SortStableFunc(seen, func(a, b *bridge.Message) int { return a.At.Compare(b.At) })
	seen = slices.CompactFunc(seen, func(a, b *bridge.Message) bool { return a.At.Equal(b.At) && a.Topic == b.Topic })
	seen = append(seen, x.listen(ctx, all, listen)...)
	first := time.Now()
	if len(seen) > 0 {
		first = seen[0].At
	}
	for _, t := range all {
		filters := t.filters()
		t.last = slices.DeleteFunc(slices.Clone(seen), func(m *bridge.Message) bool { return !matchesAny(filters, m.Topic) })
		t.last = t.last[max(0, len(t.last)-mostLast):]
		for _, filter := range t.config.Filters {
			x.eachRetained(filter, 2*mostLast, func(m *bridge.Message) {
				if len(t.last) < mostLast && !slices.ContainsFunc(t.last, func(other *bridge.Message) bool { return other.Topic == m.Topic }) {
					m.At = first
					t.last = slices.Insert(t.last, 0, m)
				}
			})
		}
	}
}

// eachRetained calls f for a limited number of retained messages, skipping large ones. They have no
// timestamp.
func (x *Rules) eachRetained(filter string, most int, f func(*bridge.Message)) {
	_ = x.server.EachRetained(filter, func(r mqtt.RetainedMessage) bool { // the filter was checked
		if pk := r.Packet(); len(pk.Payload) <= largestLast {
			f(&bridge.Message{
				Event: bridge.Published, ClientID: r.Origin, Topic: pk.Topic, Payload: pk.Payload, QoS: pk.QoS, Retain: true, Properties: pk.Properties,
			})
		}
		most--
		return most > 0
	})
}

// listener is a hook that keeps the first messages of each trial's topics.
type listener struct {
	filters [][]string // by trial

	mu   sync.Mutex
	room []int // by trial; nil when the time is over
	all  []*bridge.Message
}

// listen returns what is published during a period.
func (x *Rules) listen(ctx context.Context, all []*trial, d time.Duration) []*bridge.Message {
	l := &listener{room: slices.Repeat([]int{mostLast}, len(all))}
	for _, t := range all {
		l.filters = append(l.filters, t.filters())
	}
	if d == 0 || x.server.AddHook(l, nil) != nil { // the server stops
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-x.server.Stopping():
	}
	_ = x.server.RemoveHook(l) // it has gone if the server has stopped
	l.mu.Lock()
	defer l.mu.Unlock()
	l.room = nil
	return l.all
}

// ID names the hook.
func (l *listener) ID() string { return fmt.Sprintf("rule-trial-%p", l) }

// OnPublished keeps a message if a trial has room for it.
func (l *listener) OnPublished(c *mqtt.Client, pk *packets.Publish) {
	if len(pk.Payload) > largestLast || !slices.ContainsFunc(l.filters, func(filters []string) bool { return matchesAny(filters, pk.Topic) }) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	wanted := false
	for i := range l.room {
		if l.room[i] > 0 && matchesAny(l.filters[i], pk.Topic) {
			l.room[i], wanted = l.room[i]-1, true
		}
	}
	if wanted {
		pk = pk.Clone()
		l.all = append(l.all, &bridge.Message{
			Event: bridge.Published, At: time.Now(), ClientID: c.ID(), Username: c.Username(),
			Topic: pk.Topic, Payload: pk.Payload, QoS: pk.QoS, Retain: pk.Retain, Properties: pk.Properties,
		})
	}
}

// TryRules says what the rules of a valid configuration, or the one with a name, would make of the
// messages that a function returns for their filters. It reads the configuration's tables.
func TryRules(cfg *config.Config, name string, messages func(filters []string) ([]rest.RuleMessage, error)) (outcomes []rest.RuleOutcome, err error) {
	choices, err := cfg.PayloadChoices()
	x := newRules(new(payload.Decoder), slog.New(slog.DiscardHandler))
	x.decoder.Choose(choices)
	_, mistakes := x.Prepare(cfg)
	if err := errors.Join(err, mistakes, hasRule(cfg, name)); err != nil {
		return nil, err
	}
	readTables, err := x.tables.Prepare(cfg)
	if err != nil {
		return nil, err
	}
	readTables()
	defer x.tables.OnStopped()
	all, _ := x.newTrials(cfg, func(r *config.Rule) bool { return name == "" || r.Name == name }) // Prepare has found their mistakes
	var filters []string
	for _, t := range all {
		filters = append(filters, t.filters()...)
	}
	slices.Sort(filters)
	written, err := messages(slices.Compact(filters))
	if err != nil {
		return nil, err
	}
	given, err := messagesOf(written)
	recordBirths(x.decoder, given)
	for _, t := range all {
		for _, m := range given {
			t.Know(m)
		}
		outcomes = append(outcomes, t.run(given, len(given) == 1)...)
	}
	return outcomes, err
}

var _ rest.RuleTrier = (*Rules)(nil)
