package auth

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// Explanation is a decision with its reasons.
type Explanation struct {
	// Decision is Allow or Deny, or Pass if no source decides and the request is left to other hooks.
	Decision mqtt.Decision
	// Rule is the rule that decided, or a statement that none did.
	Rule string
	// Narrower reports that a subscription is allowed although a rule denies a part of what it matches;
	// messages of that part are not delivered.
	Narrower bool
	// Steps are the rules evaluated, in order; the last one decided.
	Steps []Step
}

// Explain is a dry run: it decides as the hook would, and explains why. The topic may have a prefix such as
// $share or $delayed. A source that is not an Explainer is shown with just its result.
func (h *Hook) Explain(r *Request) (Explanation, error) {
	q, prefixes := *r, topics.AllPrefixes&^topics.QueuePrefix
	if server := h.server.Load(); server != nil {
		prefixes = server.Prefixes()
	}
	if q.Action == Subscribe {
		if err := topics.ValidFilter(q.Topic); err != nil {
			return Explanation{}, fmt.Errorf("explain: filter %q: %w", q.Topic, err)
		}
		q.Topic = cmp.Or(prefixes.ParseFilter(q.Topic).Topic, q.Topic)
	} else if q.Action != Connect {
		if err := topics.ValidName(q.Topic); err != nil {
			return Explanation{}, fmt.Errorf("explain: topic %q: %w", q.Topic, err)
		}
	}
	if q.Action == Publish {
		q.Topic = cmp.Or(prefixes.ParseName(q.Topic).Topic, q.Topic)
	}
	if q.Action == Publish && isSystemTopic(q.Topic) {
		return Explanation{Decision: mqtt.Deny, Rule: "clients cannot publish to the server's reserved topics, regardless of the ACL"}, nil
	}
	if q.Action == Connect {
		q.Secret = NewSecret(q.Password)
		return h.explainConnect(&q)
	}
	return h.explainAccess(&q)
}

func isSystemTopic(topic string) bool {
	return topic == "$SYS" || topic == "$share" || strings.HasPrefix(topic, "$SYS/") || strings.HasPrefix(topic, "$share/")
}

func (h *Hook) explainConnect(r *Request) (e Explanation, err error) {
	ctx, cancel := h.context()
	defer cancel()
	for _, a := range h.chain.authenticators {
		if f, ok := a.(Foreteller); ok && r.Client == nil {
			step, byPassword := f.Foretell(r)
			e.Steps = append(e.Steps, step)
			switch {
			case byPassword:
				e.Decision, e.Rule = mqtt.Pass, step.Rule+" decides based on the password"
				return e, nil
			case step.Decision != mqtt.Pass:
				e.Decision, e.Rule = step.Decision, step.Rule
				return e, nil
			}
			continue
		}
		if h.chain.skips(a, r) {
			continue
		}
		d, rule, err := a.Authenticate(ctx, r)
		if err != nil {
			return e, fmt.Errorf("explain: authentication backend %s: %w", a.Name(), err)
		}
		e.add(a, r, d, rule)
		if d != mqtt.Pass {
			e.Decision, e.Rule = d, rule
			return e, nil
		}
	}
	e.undecided(h, "client not found in any authentication backend")
	return e, nil
}

func (h *Hook) explainAccess(r *Request) (e Explanation, err error) {
	ctx, cancel := h.context()
	defer cancel()
	v, err := h.chain.authorize(ctx, r)
	if err != nil {
		return e, err
	}
	e.Decision, e.Rule, e.Narrower = v.Decision, v.Rule, v.Decision == mqtt.Allow && v.Narrower
	for _, a := range h.chain.authorizers {
		one, err := a.Authorize(context.WithoutCancel(ctx), r)
		if err != nil {
			return e, err
		}
		if _, explains := a.(Explainer); explains || !one.NoRules {
			e.add(a, r, one.Decision, one.Rule)
		}
		if one.Decision != mqtt.Pass {
			return e, nil
		}
	}
	if v.Decision == mqtt.Pass {
		e.undecided(h, "no ACL rule matches")
	}
	return e, nil
}

// add appends the steps of a source, or just its result.
func (e *Explanation) add(s Source, r *Request, d mqtt.Decision, rule string) {
	if x, ok := s.(Explainer); ok {
		e.Steps = append(e.Steps, x.Explain(r)...)
		return
	}
	e.Steps = append(e.Steps, Step{Rule: s.Name(), Text: rule, Decision: d, Why: "the backend returned " + d.String()})
}

func (e *Explanation) undecided(h *Hook, why string) {
	e.Rule = why
	e.Decision = mqtt.Deny
	if h.options.PassUndecided {
		e.Decision = mqtt.Pass
	}
}
