package bridges

import (
	"context"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/topics"
)

// usesTopicsOf implements mqtt.TenantResource.InUse for the whole configuration.
func (rs *Rules) usesTopicsOf(_ context.Context, name string) (string, error) {
	return strings.Join(usersOfTopics(rs.config.Load(), name), ", "), nil
}

// usersOfTopics lists what would give other messages to a new tenant, or would publish its messages in other topics. If a
// listener names the tenant, the configuration was written for it.
func usersOfTopics(cfg *config.Config, name string) (found []string) {
	if slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.Tenant == name }) {
		return nil
	}
	level := firstLevel(name)
	for i := range cfg.Rules {
		if r := &cfg.Rules[i]; r.Enabled && level.isCrossedBy(r) {
			found = append(found, "rule "+r.Name)
		}
	}
	for i := range cfg.Bridges {
		b := &cfg.Bridges[i]
		receives := func(t config.BridgeTopic) bool { return t.Direction != "out" && level.has(t.Local+t.Filter) }
		if level.has(b.Refused.Topic) || slices.ContainsFunc(b.MQTT.Topics, receives) {
			found = append(found, "bridge "+b.Name)
		}
	}
	for i := range cfg.Sources {
		if s := &cfg.Sources[i]; level.isTargetOf(s.Publish, s.Within) {
			found = append(found, "source "+s.Name)
		}
	}
	return found
}

// firstLevel is the name of a tenant.
type firstLevel string

// has reports whether a topic, filter or template begins with the level literally.
func (l firstLevel) has(topic string) bool {
	return strings.HasPrefix(topics.DelayedPrefix.ParseName(topic).Topic, string(l)+"/")
}

func (l firstLevel) isTargetOf(template string, within []string) bool {
	return l.has(template) || slices.ContainsFunc(within, l.has)
}

// isCrossedBy reports whether a rule publishes messages from elsewhere under the level, or those from under it elsewhere.
func (l firstLevel) isCrossedBy(r *config.Rule) bool {
	inputs := slices.Concat(r.Filters, r.Watch)
	readsInside, readsOutside := slices.ContainsFunc(inputs, l.has), slices.ContainsFunc(inputs, func(filter string) bool { return !l.has(filter) })
	return readsOutside && (l.has(r.Refused.Topic) || slices.ContainsFunc(r.Watch, l.has)) || slices.ContainsFunc(r.To, func(t config.RuleTarget) bool {
		if t.Publish == "" || staysInTenant(t) {
			return false
		}
		return readsOutside && l.isTargetOf(t.Publish, t.Within) || readsInside && !l.has(t.Publish)
	})
}

// staysInTenant reports whether a target publishes under the first level of the message's own topic.
func staysInTenant(t config.RuleTarget) bool {
	template := topics.DelayedPrefix.ParseName(t.Publish).Topic
	return strings.HasPrefix(template, "${topic[0]}/") || strings.HasPrefix(template, "${topic}")
}
