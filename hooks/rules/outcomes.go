package rules

import (
	"errors"
	"fmt"
	"slices"

	"github.com/expr-lang/expr/types"

	"github.com/linnetmq/linnet/mqtt"
)

// outcomeNames maps the names that only a rule on outcomes has to the User Properties that hold their values.
var outcomeNames = map[string]string{
	"event": mqtt.OutcomeEventProperty, "receiver": mqtt.OutcomeReceiverProperty, "reason": mqtt.OutcomeReasonProperty,
}

// outcomes returns the outcomes that Events selects, or 0 for a rule on published messages.
func (o *HookOptions) outcomes() (selected mqtt.Outcomes) {
	if slices.Contains(o.Events, "acknowledged") {
		selected |= mqtt.OutcomeAcknowledged
	}
	if slices.Contains(o.Events, "dropped") {
		selected |= mqtt.OutcomeDropped
	}
	return selected
}

// checkEvents rejects unknown events, and what cannot work with outcomes.
func (r *Rule) checkEvents(o *HookOptions) error {
	for _, event := range o.Events {
		if !slices.Contains([]string{"published", "acknowledged", "dropped"}, event) {
			return fmt.Errorf("unknown event %q; use published, acknowledged or dropped", event)
		}
	}
	switch {
	case o.outcomes() == 0 && len(o.Observers) > 0:
		return errors.New("observers applies only to outcomes; set events to acknowledged or dropped, or remove observers")
	case o.outcomes() == 0:
	case slices.Contains(o.Events, "published"):
		return errors.New("published cannot be combined with acknowledged or dropped; use separate rules")
	case r.state != nil || o.Silence > 0:
		return errors.New("outcomes cannot be combined with window, silence, or functions such as changed() and latest(); " +
			"publish the outcomes, and use those in a second rule")
	}
	return nil
}

// useOutcomeNames declares the names of a rule on outcomes.
func (c *compiler) useOutcomeNames() {
	delete(c.accessors, "username")
	for name, property := range outcomeNames {
		c.accessors[name] = newAccessor(name, types.String, func(r *evalContext) (any, error) {
			for _, p := range r.message.Properties.User {
				if p.Key == property {
					return p.Value, nil
				}
			}
			return "", nil
		})
	}
}

// outcomeHint explains an unknown name that depends on the rule's events, or returns "".
func outcomeHint(name string) string {
	if name == "username" {
		return "an outcome has no username, because queued messages do not store it; use client_id"
	}
	if outcomeNames[name] != "" {
		return fmt.Sprintf("use payload.%s for a payload field, or set events to [acknowledged, dropped] for a rule on outcomes", name)
	}
	return ""
}
