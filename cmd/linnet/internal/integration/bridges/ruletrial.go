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
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

// trial is a dry run of one rule.
type trial struct {
	*rules.Trial
	config  *config.Rule
	sources *rules.Sources
	samples []*bridge.Message // recent messages on its topics, oldest first
}

const (
	// maxSamples and maxSampleSize limit the recent messages that a rule is tested with.
	maxSamples    = 20
	maxSampleSize = 16 << 10
)

// newTrials reads the selected rules of a configuration.
func (rs *Rules) newTrials(cfg *config.Config, chosen func(*config.Rule) bool) (all []*trial, errs config.Problems) {
	for i := range cfg.Rules {
		r := &cfg.Rules[i]
		if !chosen(r) {
			continue
		}
		t := &trial{config: r, sources: rs.trialSources}
		o, err := rs.optionsOf(cfg, r, rs.trialSources, slog.New(slog.DiscardHandler), map[string]*bridge.Options{})
		if err == nil {
			t.Trial, err = rules.NewTrial(o)
		}
		if key := config.Element("rules", i); err == nil {
			all = append(all, t)
		} else if m, ok := errors.AsType[*rules.Mistake](err); ok {
			errs = append(errs, config.Problem{Key: key + "." + m.Option, Text: m.Err.Error()})
		} else {
			errs = append(errs, config.Problem{Key: key, Text: err.Error()})
		}
	}
	return all, errs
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

// run evaluates the rule for the messages, and then advances its clock. If others is set, messages that do
// not match its filters also get an outcome.
func (t *trial) run(messages []*bridge.Message, others bool) []apitypes.RuleOutcome {
	return viewOf(t.config, t.sources).Try(t.Trial, messages, others)
}

// messagesOf returns messages that a user has written.
func messagesOf(written []apitypes.RuleMessage) (all []*bridge.Message, err error) {
	at := time.Now()
	for i := range written {
		m, err := ruleview.Message(&written[i], at)
		if err != nil {
			return nil, config.Problems{{Key: fmt.Sprintf("messages[%d].payload_base64", i), Text: "not valid Base64"}}
		}
		at = m.At // a message without a time gets that of the previous one
		all = append(all, m)
	}
	return all, nil
}

// Try reports what each running rule does with a message.
func (rs *Rules) Try(m apitypes.RuleMessage) []apitypes.RuleOutcome {
	outcomes := rs.Trial(context.Background(), apitypes.RuleTrial{Messages: []apitypes.RuleMessage{m}}).Outcomes
	return slices.CompactFunc(outcomes, func(a, b apitypes.RuleOutcome) bool { return a.Rule == b.Rule })
}

// Trial implements rest.RuleTrier.
func (rs *Rules) Trial(ctx context.Context, request apitypes.RuleTrial) (result apitypes.RuleTrialResult) {
	all, alone, err := rs.trialsOf(&request)
	given, unread := messagesOf(request.Messages)
	if err = errors.Join(err, unread); err != nil {
		return apitypes.RuleTrialResult{Mistakes: toRESTErrors(err, alone)}
	}
	if given == nil {
		rs.collectSamples(ctx, all, time.Duration(request.Listen)*time.Second)
	}
	for _, t := range all {
		for _, filter := range t.Watches() {
			rs.eachRetained(filter, math.MaxInt, t.Know) // the rule has its own limit, and reports it
		}
		result.Outcomes = append(result.Outcomes, t.run(slices.Concat(given, t.samples), true)...)
	}
	return result
}

// trialsOf compiles the requested rules. alone reports whether the request itself contained a single rule.
func (rs *Rules) trialsOf(request *apitypes.RuleTrial) (all []*trial, alone bool, err error) {
	cfg, text := rs.config.Load(), []byte(request.YAML)
	chosen := func(r *config.Rule) bool { return r.Name == request.Name || request.Name == "" && r.Enabled }
	if request.Rule != nil {
		if text, err = json.Marshal(request.Rule); err != nil {
			return nil, true, err
		}
	}
	if len(text) > 0 {
		cfg, err = cfg.WithRules(text)
		if chosen, alone = func(*config.Rule) bool { return true }, len(cfg.Rules) <= 1; err != nil {
			return nil, alone, err
		}
	} else if err := hasRule(cfg, request.Name); err != nil {
		return nil, false, err
	}
	all, errs := rs.newTrials(cfg, chosen)
	return all, alone, errs.Err()
}

// hasRule returns an error for a name, other than "", that no rule has.
func hasRule(cfg *config.Config, name string) error {
	if name != "" && !slices.ContainsFunc(cfg.Rules, func(r config.Rule) bool { return r.Name == name }) {
		return fmt.Errorf("unknown rule %q; use the name from the configuration", name)
	}
	return nil
}

func toRESTErrors(err error, alone bool) (all []apitypes.RuleMistake) {
	problems, ok := errors.AsType[config.Problems](err)
	if !ok {
		return []apitypes.RuleMistake{{Message: err.Error()}}
	}
	for _, p := range problems {
		if key, ok := strings.CutPrefix(p.Key, "rules[0]"); ok && alone {
			p.Key = strings.TrimPrefix(key, ".")
		}
		all = append(all, apitypes.RuleMistake{Key: p.Key, Message: p.Text})
	}
	return all
}

// collectSamples gives each trial the recent messages on its topics: those that running rules have seen, and
// those that arrive during listen. If there is space, retained messages on other topics are put before them.
func (rs *Rules) collectSamples(ctx context.Context, all []*trial, listen time.Duration) {
	var seen []*bridge.Message
	for _, r := range rs.running() {
		for _, e := range r.hook.Recent() {
			if !e.Later {
				seen = append(seen, &e.Message)
			}
		}
	}
	slices.SortStableFunc(seen, func(a, b *bridge.Message) int { return a.At.Compare(b.At) })
	seen = slices.CompactFunc(seen, func(a, b *bridge.Message) bool { return a.At.Equal(b.At) && a.Topic == b.Topic })
	seen = append(seen, rs.listen(ctx, all, listen)...)
	first := time.Now()
	if len(seen) > 0 {
		first = seen[0].At
	}
	for _, t := range all {
		filters := t.filters()
		t.samples = slices.DeleteFunc(slices.Clone(seen), func(m *bridge.Message) bool { return !matchesAny(filters, m.Topic) })
		t.samples = t.samples[max(0, len(t.samples)-maxSamples):]
		for _, filter := range t.config.Filters {
			rs.eachRetained(filter, 2*maxSamples, func(m *bridge.Message) {
				if len(t.samples) < maxSamples && !slices.ContainsFunc(t.samples, func(other *bridge.Message) bool { return other.Topic == m.Topic }) {
					m.At = first
					t.samples = slices.Insert(t.samples, 0, m)
				}
			})
		}
	}
}

// eachRetained calls f for a limited number of retained messages, skipping large ones. They have no
// timestamp.
func (rs *Rules) eachRetained(filter string, limit int, f func(*bridge.Message)) {
	_ = rs.server.EachRetained(filter, func(r mqtt.RetainedMessage) bool { // the filter was checked
		if pk := r.Packet(); len(pk.Payload) <= maxSampleSize {
			f(&bridge.Message{
				Event: bridge.Published, ClientID: r.Origin, Topic: pk.Topic, Payload: pk.Payload, QoS: pk.QoS, Retain: true, Properties: pk.Properties,
			})
		}
		limit--
		return limit > 0
	})
}

// sampler is a hook that collects the first messages on each trial's topics.
type sampler struct {
	filters [][]string // by trial

	mu        sync.Mutex
	remaining []int // by trial; nil when the time is over
	all       []*bridge.Message
}

// listen returns what is published during a period.
func (rs *Rules) listen(ctx context.Context, all []*trial, d time.Duration) []*bridge.Message {
	l := &sampler{remaining: slices.Repeat([]int{maxSamples}, len(all))}
	for _, t := range all {
		l.filters = append(l.filters, t.filters())
	}
	if d == 0 || rs.server.AddHook(l, nil) != nil { // the server is stopping
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-rs.server.Stopping():
	}
	_ = rs.server.RemoveHook(l) // fails only if the server has stopped
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remaining = nil
	return l.all
}

// ID names the hook.
func (l *sampler) ID() string { return fmt.Sprintf("rule-trial-%p", l) }

// OnPublished keeps a message if a trial has room for it.
func (l *sampler) OnPublished(c *mqtt.Client, pk *packets.Publish) {
	if len(pk.Payload) > maxSampleSize || !slices.ContainsFunc(l.filters, func(filters []string) bool { return matchesAny(filters, pk.Topic) }) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	wanted := false
	for i := range l.remaining {
		if l.remaining[i] > 0 && matchesAny(l.filters[i], pk.Topic) {
			l.remaining[i], wanted = l.remaining[i]-1, true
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

// TryRules does a dry run of a valid configuration's rules, or of the named rule, on the messages that the
// function returns for their filters. It reads the configuration's tables.
func TryRules(cfg *config.Config, name string, messages func(filters []string) ([]apitypes.RuleMessage, error)) (outcomes []apitypes.RuleOutcome, err error) {
	choices, err := cfg.PayloadChoices()
	set := newRules(new(payload.Decoder), slog.New(slog.DiscardHandler))
	set.decoder.Choose(choices)
	_, errs := set.Prepare(cfg)
	if err := errors.Join(err, errs, hasRule(cfg, name)); err != nil {
		return nil, err
	}
	readTables, err := set.tables.Prepare(cfg)
	if err != nil {
		return nil, err
	}
	readTables()
	defer set.tables.OnStopped()
	all, _ := set.newTrials(cfg, func(r *config.Rule) bool { return name == "" || r.Name == name }) // Prepare has already reported any errors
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
	recordBirths(set.decoder, given)
	for _, t := range all {
		for _, m := range given {
			t.Know(m)
		}
		outcomes = append(outcomes, t.run(given, len(given) == 1)...)
	}
	return outcomes, err
}

var _ rest.RuleTrier = (*Rules)(nil)
