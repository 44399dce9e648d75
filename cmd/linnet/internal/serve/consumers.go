package serve

import (
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/consumers"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

// prepareConsumers is the component of consumer groups.
func prepareConsumers(p *plan) startFunc {
	b := p.broker
	set := consumers.New(b.Server, b.log)
	b.consumers = set
	b.rules.MarkPublishersWhile(set.OrdersByClient)
	if len(p.config.Consumers) > 0 && p.config.Store.Engine == config.None {
		p.inspect(func() { p.warn("consumers", "%s", consumersWithoutStore) })
	}
	return func() (running, error) {
		b.Tenants().Register(set.TenantResource(func(name string) error {
			_, _, err := (&listFile{reloader: p.reload}).ChangeEntry(string(config.ConsumerList), rest.EntryChange{Name: name, Delete: true})
			return err
		}))
		return running{
			reload: func(next *config.Config) (change, error) {
				return change{commit: func() error { return set.Apply(next) }}, nil
			},
			serve:  set.AwaitTenants,
			alarms: []alarms.Source{set.Alarms, set.OrphanAlarms()},
		}, set.Apply(p.config)
	}
}

const consumersWithoutStore = "without a store, the queues of consumer groups are in memory, and a restart loses them"

// consumerWarnings describes what saving a consumer group would do that its author may not expect.
func consumerWarnings(server *mqtt.Server, current *config.Config, g *config.ConsumerGroup) (all []string) {
	if current.Store.Engine == config.None {
		all = append(all, "The broker has no store, so the queue is in memory, and a restart loses it.")
	}
	if tenants := server.Tenants(); g.Tenant != "" && tenants != nil && tenants.Get(g.Tenant) == nil {
		all = append(all, fmt.Sprintf("The tenant %s does not exist. The group starts when it is created.", g.Tenant))
	}
	for _, old := range current.Consumers {
		if old.Name == g.Name {
			return append(all, consumerChangeWarnings(&old, g)...)
		}
	}
	if consumers.CannotOrderBacklog(server, g) {
		all = append(all, apitypes.UnorderedBacklogWarning)
	}
	return all
}

func consumerChangeWarnings(old, g *config.ConsumerGroup) (all []string) {
	if old.Tenant != g.Tenant {
		return []string{"A group with another tenant starts empty. The old queue stays in the store, and is delivered only if you change the tenant back."}
	}
	if old.Filter != g.Filter {
		all = append(all, fmt.Sprintf("The group keeps its queue, but its workers must now subscribe to $share/%s/%s.", g.Name, g.Filter))
	}
	if !topics.Covers(g.Filter, old.Filter) {
		all = append(all, apitypes.NarrowerFilterWarning)
	}
	if isLower(g.MaximumAge, old.MaximumAge) || (isLower(g.MaximumBytes, old.MaximumBytes) && config.DeclaredPolicy(g.Policy, true) == "drop_oldest") {
		all = append(all, lowerRetentionWarning)
	}
	return all
}
