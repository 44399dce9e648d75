package bridges

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/tables"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// Rules holds the rules of a configuration, and its tables. They end with their server.
type Rules struct {
	namedHooks[config.Rule, rules.HookOptions, *rules.Hook]
	log           *slog.Logger
	tables        *tables.Set
	decoder       *payload.Decoder
	sources       *rules.Sources // shared by all rules, so that a message is parsed only once
	trialSources  *rules.Sources // for trials and examples
	config        atomic.Pointer[config.Config]
	queues        targetQueues
	queueOffsets  sync.Map // by queue name: the int64 count of messages that its rule had forwarded before it existed
	forwarded     ruleCounts
	bridgeRecords ruleBridgeRecords
	findings      findings
	stalls        map[string]stall // by name; used only by Alarms
}

// ruleDeps is what a rule depends on besides its own entry.
type ruleDeps struct {
	bridges []config.Bridge // the bridges that it forwards to
	files   digest          // the files of those bridges
	tables  []string
	delayed bool // it may publish to $delayed
}

func depsOf(cfg *config.Config, r *config.Rule) ruleDeps {
	to := bridgesOf(cfg, r)
	return ruleDeps{to, digestOf(to...), cfg.TableNames(), cfg.Delayed.Enabled}
}

// newRules returns Rules that have no server.
func newRules(decoder *payload.Decoder, log *slog.Logger) *Rules {
	set := &Rules{log: log, tables: tables.New(log), decoder: decoder}
	set.sources = &rules.Sources{Lookup: set.tables.Lookup, LookupValue: set.tables.LookupValue, DecodeAt: decoder.AsJSONAt}
	set.sources.Loaded = set.tables.Loaded
	set.sources.IsBinary = func(contentType string) bool { return decoder.FormatOf("", contentType) != "" }
	set.trialSources = &rules.Sources{Lookup: set.tables.Lookup, LookupValue: set.tables.LookupValue, DecodeAt: decoder.AsJSONAt}
	return set
}

// NewRules returns a set without rules for a server. Prepare and Start add them.
func NewRules(srv *mqtt.Server, decoder *payload.Decoder, log *slog.Logger) *Rules {
	set := newRules(decoder, log)
	set.server, set.list, set.create = srv, "rules", rules.NewHook
	set.queues.server, set.queues.list, set.queues.create = srv, "rule queues", bridge.New
	set.sources.Tenants, set.findings.tenants = srv.Tenants(), srv.Tenants()
	set.sources.RetainedAt = func(topic string) time.Time {
		m, _ := srv.RetainedMessage(topic)
		return m.PublishedAt
	}
	return set
}

// Start attaches the set to its server. apply is the result of the first call to Prepare.
func (rs *Rules) Start(apply func() error) error {
	if err := rs.server.AddHook(rs.tables, nil); err != nil {
		return err
	}
	rs.findings.load(rs.server.Notebook("alarms"), rs.log)
	if err := rs.server.AddHook(&rs.findings, nil); err != nil { // before the rules, so that it stops after them
		return err
	}
	if err := apply(); err != nil {
		return err
	}
	rs.server.Tenants().Register(mqtt.TenantResource{InUse: rs.usesTopicsOf, Delete: rs.findings.deleteTenant})
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := rules.Forget(ctx, rs.server, func(name string) bool { return rs.named(name) != nil }); err != nil {
		rs.log.Warn("cannot delete the state of rules that are no longer configured", "err", err)
	}
	return nil
}

// Prepare reads rules that are new or changed. After apply the set matches the enabled
// rules of next; unchanged rules keep running with their state.
func (rs *Rules) Prepare(next *config.Config) (apply func() error, err error) {
	readTables, ofTables := rs.tables.Prepare(next)
	applyRules, err := rs.PrepareChange(next)
	return func() error { readTables(); return applyRules() }, errors.Join(ofTables, err)
}

// PrepareChange is like Prepare for a configuration with the same tables, which it does not read again.
func (rs *Rules) PrepareChange(next *config.Config) (apply func() error, err error) {
	var entries []entry[config.Rule, rules.HookOptions]
	var queues []queueEntry
	changedQueues := map[string]*bridge.Options{}
	records := map[string]*ruleBridges{}
	var errs []error
	for i, r := range next.Rules {
		record, hadQueues := rs.recordedBridges()[r.Name]
		r.SeparateQueues = r.SeparateQueues || hadQueues || r.HasSeveralDestinations()
		e := entry[config.Rule, rules.HookOptions]{name: r.Name, config: r, deps: depsOf(next, &r)} // first, so that the next reload notices a change made from now on
		if old := rs.named(r.Name); old == nil || !reflect.DeepEqual(old.config, r) || !reflect.DeepEqual(old.deps, e.deps) || !rs.hasQueues(&r) {
			o, err := rs.optionsOf(next, &r, rs.sources, rs.log, changedQueues)
			if err == nil && r.Enabled {
				_, err = rules.NewHook(o) // so that apply finds no error in the options
			}
			if err != nil {
				errs = append(errs, annotateRuleError(next, i, err))
			}
			e.options = &o
		}
		if r.Enabled {
			entries, queues = append(entries, e), append(queues, queueEntries(&r, changedQueues)...)
		}
		if r.Enabled && r.SeparateQueues {
			records[r.Name] = new(rs.withoutMoved(r.Name, record).after(&r))
			queues = append(queues, rs.replacedEntries(&r, *records[r.Name], e.options != nil)...)
		}
	}
	return func() error {
		rs.config.Store(next)
		rs.forwarded.retain(next)
		before := rs.running()
		rs.recordBridges(records)
		err := rs.applyWithQueues(entries, queues)
		rs.forgetBridges(before, next)
		return err
	}, errors.Join(errs...)
}

// annotateRuleError adds the option's path to a rule's validation error.
func annotateRuleError(cfg *config.Config, number int, err error) error {
	key := fmt.Sprintf("rules[%d]", number)
	if m, ok := errors.AsType[*rules.Mistake](err); ok {
		key, err = key+"."+m.Option, m.Err
	}
	return cfg.KeyError(key, err)
}

// bridgesOf returns the bridges that a rule forwards to.
func bridgesOf(cfg *config.Config, r *config.Rule) []config.Bridge {
	var all []config.Bridge
	for i := range r.To {
		if b := cfg.Bridge(r.To[i].Bridge); b != nil {
			all = append(all, *b)
		}
	}
	return all
}

// optionsOf returns a rule's options, with new targets, and adds those of its separate queues to a map. An error names the key.
func (rs *Rules) optionsOf(cfg *config.Config, r *config.Rule, sources *rules.Sources, log *slog.Logger, queues map[string]*bridge.Options) (rules.HookOptions, error) {
	o := rules.HookOptions{
		Name: r.Name, Filters: r.Filters, Events: r.Events, Watch: r.Watch, Window: r.Window, Every: r.Every, Silence: r.Silence, Logger: log,
		When: r.When, Value: r.Value, Split: r.Split, Per: r.Per, Sources: sources, SkipMissingFields: followsMessages(r),
		Queue: queueOf(&r.Queue), Refused: refusedOf(&r.Refused), Observers: r.Observers,
		State:     rules.StateOptions{MaximumKeys: r.State.MaximumKeys, IdleTimeout: r.State.IdleTimeout},
		PerTenant: sources.Tenants != nil && (r.Per != "" || len(r.Events) > 0) && slices.ContainsFunc(r.To, staysInTenant),
	}
	rule, err := o.Rule()
	if err != nil {
		return o, err
	}
	for table, option := range rule.Tables() {
		if names := cfg.TableNames(); len(names) == 0 {
			return o, &rules.Mistake{Option: option, Err: fmt.Errorf("unknown table %s; add it to tables, for example [{name: %[1]s, file: %[1]s.csv}]", table)}
		} else if !slices.Contains(names, table) {
			return o, &rules.Mistake{Option: option, Err: fmt.Errorf("unknown table %s; use %s, or add it to tables", table, config.Either(names))}
		}
	}
	byQueue := map[string][]namedTarget{} // "" is the rule's own queue
	for i := range r.To {
		t, err := rs.target(cfg, r, i, sources, log)
		if m, ok := errors.AsType[*rules.Mistake](err); ok {
			err = &rules.Mistake{Option: fmt.Sprintf("to[%d].%s", i, m.Option), Err: m.Err}
		}
		if err != nil {
			return o, err
		}
		if r.To[i].Bridge != "" && sources == rs.sources { // not in a trial
			t = &countingTarget{t, rs.forwarded.of(r.To[i].Bridge)}
		}
		if r.To[i].Bridge != "" && !originOf(r, sources).Made { // for the bridge's own templates
			t = bridge.Decoding(t, &formats{rs.decoder})
		}
		queue := queueName(r, i)
		byQueue[queue] = append(byQueue[queue], namedTarget{targetName(r, i), t})
	}
	to, waits := byQueue[""], func() bool { return rs.isMovingBacklog(r.Name) }
	for _, e := range queueEntries(r, nil) {
		group := combine(byQueue[e.name])
		queues[e.name] = &bridge.Options{Name: e.name, Target: group.target, Queue: o.Queue, Refused: o.Refused, Logger: log}
		to = append(to, namedTarget{group.name, rs.queueWriter(e.name, waits)})
	}
	o.Target, o.TargetID = combine(to).target, destinationsID(r)
	if followsMessages(r) {
		o.Observer, err = rs.findings.observer(r, sources)
	}
	return o, err
}

// destinationsID identifies where a rule sends to, regardless of order and payloads. Silence timers store it, so the
// format must not change.
func destinationsID(r *config.Rule) string {
	all := make([]string, len(r.To))
	for i := range r.To {
		all[i] = fmt.Sprintf("%q %q %q %q", r.To[i].Publish, r.To[i].Bridge, r.To[i].Topic, r.To[i].Key)
	}
	slices.Sort(all)
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, slices.Compact(all))))
}

// targetName identifies a target of a rule by what it sends where, so that reordering the targets does not
// mix them up. Dead letters depend on these names: the format must not change.
func targetName(r *config.Rule, number int) string {
	describe := func(t *config.RuleTarget) string {
		return fmt.Sprintf("%q %q %q %q %q", t.Publish, t.Bridge, t.Topic, t.Key, t.Payload)
	}
	name, twins := describe(&r.To[number]), 0
	for i := range number {
		if describe(&r.To[i]) == name {
			twins++
		}
	}
	return fmt.Sprintf("%s %d", name, twins)
}

// target creates one of a rule's targets: a topic of this broker, or what a bridge
// forwards to, by a connection of its own.
func (rs *Rules) target(cfg *config.Config, r *config.Rule, number int, sources *rules.Sources, log *slog.Logger) (bridge.Target, error) {
	t := &r.To[number]
	if t.Alarm != "" {
		return rs.findings.target(r, number, sources)
	}
	b, topic := cfg.BridgeForRule(r, number)
	if b == nil {
		if !cfg.Delayed.Enabled && topics.DelayedPrefix.ParseName(t.Publish).Kind != 0 {
			return nil, &rules.Mistake{Option: "publish", Err: errors.New("delayed messages are disabled: set delayed.enabled, or remove $delayed/ from the topic")}
		}
		return rulePublisher(r, t, sources)
	}
	to, err := rs.newTarget(b, log.With("rule", r.Name))
	if err != nil {
		return nil, &rules.Mistake{Option: "bridge", Err: fmt.Errorf("%s: %w", t.Bridge, err)}
	}
	w, err := rules.NewRewriter(to, topic, t.Payload)
	if err != nil {
		return nil, err
	}
	w.Origin = originOf(r, sources)
	return w, nil
}

func originOf(r *config.Rule, sources *rules.Sources) rules.Origin {
	return rules.Origin{Sources: sources, Made: r.Value+r.Split != "", Envelope: r.Envelope}
}

func rulePublisher(r *config.Rule, t *config.RuleTarget, sources *rules.Sources) (*rules.Publisher, error) {
	return rules.NewPublisher(rules.PublisherOptions{
		Rule: r.Name, Topic: t.Publish, Within: t.Within, Payload: t.Payload, QoS: t.QoS, Retain: t.Retain,
		Origin: originOf(r, sources),
	})
}
