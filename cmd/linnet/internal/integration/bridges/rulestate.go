package bridges

import (
	"cmp"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt/ruleview"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// List implements rest.Rules.
func (rs *Rules) List() []apitypes.Rule {
	list := []apitypes.Rule{}
	for _, r := range rs.running() {
		one := viewOf(&r.config, rs.trialSources).State(r.hook)
		one.To, one.Queues = targetsOf(&r.config), rs.usedQueues(r)
		if r.config.SeparateQueues {
			s := rs.status(r)
			one.Looped, one.Degraded, one.TotalForwarded = ruleview.Looped(s.Looped), s.Degraded, s.TotalForwarded
			one.Forwarded, one.Waiting, one.Oldest, one.Dropped = s.Forwarded, s.Waiting, s.Oldest, s.TotalDropped
			one.Connected, one.Paused, one.Refusing, one.LastError, one.LastErrorAt = s.Connected, s.Paused, s.Refusing, s.LastError, s.LastErrorAt
		}
		list = append(list, one)
	}
	return list
}

// usedQueues returns the queues of a rule that have messages or dead letters.
func (rs *Rules) usedQueues(r *namedHook[config.Rule, *rules.Hook]) (all []apitypes.RuleQueue) {
	add := func(b *bridge.Bridge, to string) {
		if s := b.Status(); s.Waiting+s.Refused > 0 {
			all = append(all, apitypes.RuleQueue{Name: s.Name, Bridge: to, Waiting: s.Waiting, Refused: s.Refused})
		}
	}
	if input := r.hook.Input(); input != nil {
		add(input, "")
	}
	add(r.hook.Bridge, onlyBridge(&r.config))
	for _, e := range queueEntries(&r.config, nil) {
		if q := rs.queues.named(e.name); q != nil {
			add(q.hook, e.config)
		}
	}
	return all
}

// onlyBridge returns the bridge that a rule's own queue sends to, or "".
func onlyBridge(r *config.Rule) string {
	if r.SeparateQueues || len(r.To) == 0 {
		return ""
	}
	return r.To[0].Bridge
}

func targetsOf(r *config.Rule) []apitypes.RuleTarget {
	all := make([]apitypes.RuleTarget, len(r.To))
	for i := range r.To {
		t := &r.To[i]
		all[i] = apitypes.RuleTarget{Publish: t.Publish, Bridge: t.Bridge, Topic: t.Topic, Key: t.Key, Payload: t.Payload, Alarm: t.Alarm}
		if t.Publish != "" { // a bridge has its own QoS and retain settings
			all[i].QoS, all[i].Retain = t.QoS, t.Retain
		}
	}
	return all
}

// viewOf returns the management API's view of a rule.
func viewOf(r *config.Rule, sources *rules.Sources) *ruleview.Rule {
	view := &ruleview.Rule{Name: r.Name, Filters: r.Filters, Silence: r.Silence}
	if len(r.To) == 0 { // a rule in a dry run may have no targets
		return view
	}
	view.Outputs = func(m *bridge.Message) (all []apitypes.RuleOutput, failure error) {
		for i := range r.To {
			if output, err := outputOf(r, &r.To[i], m, sources); err != nil {
				failure = err
			} else {
				all = append(all, output)
			}
		}
		return all, failure
	}
	return view
}

// outputOf is what a target of a rule gets for a message.
func outputOf(r *config.Rule, t *config.RuleTarget, m *bridge.Message, sources *rules.Sources) (apitypes.RuleOutput, error) {
	if t.Bridge+t.Alarm != "" {
		w, err := rules.NewRewriter(nil, t.Topic, cmp.Or(t.Alarm, t.Payload))
		if err != nil {
			return apitypes.RuleOutput{}, err
		}
		w.Origin = originOf(r, sources)
		changed, err := w.Rewrite(m)
		if err != nil {
			return apitypes.RuleOutput{}, err
		}
		return apitypes.RuleOutput{Bridge: t.Bridge, Alarm: t.Alarm != "", Topic: changed.Topic, Payload: ruleview.Readable(changed.Payload)}, nil
	}
	to, err := rulePublisher(r, t, sources)
	if err != nil {
		return apitypes.RuleOutput{}, err
	}
	pk, err := to.Packet(m)
	if err != nil {
		return apitypes.RuleOutput{}, err
	}
	return apitypes.RuleOutput{Topic: pk.Topic, Payload: ruleview.Readable(pk.Payload), QoS: pk.QoS, Retain: pk.Retain}, nil
}

var _ rest.Rules = (*Rules)(nil)

// Manage adds the rules to the management API's options.
func (rs *Rules) Manage(o *rest.Options) {
	o.Rules = rs
	o.AddRoutes("node", rs.findings.addRoutes)
}
