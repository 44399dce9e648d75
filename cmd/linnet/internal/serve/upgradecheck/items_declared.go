package upgradecheck

import (
	"context"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
)

// declaredItems concern the queues, histories and files that an operator has declared.
var declaredItems = []item{
	{
		release: "0.9", name: "queues without a size limit", find: inConfig(queuesWithoutSize),
		text: "they can now grow to half of the free disk space, and without any limit or policy they then refuse publishers instead of dropping; " +
			"to drop as before, set queue.maximum_bytes to 1GiB, or a webhook's queue_size to 10000",
	},
	{
		release: "0.9", name: "limits of dead-letter queues", find: inConfig(limitedDeadLetters),
		text: "a full one now blocks its bridge or rule instead of evicting; remove the limits under refused, or set maximum_messages to 0 to keep none",
	},
	{
		release: "0.9", name: "file bridges", find: inConfig(fileBridgesWithoutLimit),
		text: "they no longer delete files; to keep 30 per name as before, set file.maximum_files",
	},
	{
		release: "0.9", name: "histories without a size limit", find: inConfig(historiesWithoutSize),
		text: "they can now exceed 1 GiB, and refuse publishers when they run out of space; to delete the oldest messages as before, set keep.bytes to 1GiB",
	},
	{
		release: "0.9", name: "rules with several targets", find: inConfig(rulesWithSharedQueue),
		text: "each bridge now has its own queue and dead letters, rule:RULE:BRIDGE; use those names in scripts, and set separate_queues: true before a rollback",
	},
	{
		release: "0.9", name: "rules with state", find: inConfig(rulesWithUnlimitedState),
		text: "their state is now limited by memory instead of 10,000 keys; to keep that limit, set state.maximum_keys",
	},
}

func inConfig(find func(*config.Config) []string) finder {
	return func(_ context.Context, in *Installation) ([]string, error) { return find(in.Config), nil }
}

// namesOf returns the names that pick returns with true.
func namesOf[T any](list []T, pick func(*T) (string, bool)) (names []string) {
	for i := range list {
		if name, ok := pick(&list[i]); ok {
			names = append(names, name)
		}
	}
	return names
}

func queuesWithoutSize(c *config.Config) []string {
	names := namesOf(c.Bridges, func(b *config.Bridge) (string, bool) { return "bridge " + b.Name, b.Queue.MaximumBytes == 0 })
	names = append(names, namesOf(c.Rules, func(r *config.Rule) (string, bool) { return "rule " + r.Name, r.Queue.MaximumBytes == 0 })...)
	names = append(names, namesOf(c.Consumers, func(g *config.ConsumerGroup) (string, bool) { return "consumer group " + g.Name, g.MaximumBytes == 0 })...)
	for i := range c.Webhooks {
		if c.Webhooks[i].QueueSize == 0 {
			names = append(names, config.Element("webhooks", i))
		}
	}
	return names
}

func limitedDeadLetters(c *config.Config) []string {
	isLimited := func(r *config.BridgeRefused) bool {
		return r.MaximumMessages > 0 || (r.MaximumMessages < 0 && r.MaximumBytes > 0)
	}
	names := namesOf(c.Bridges, func(b *config.Bridge) (string, bool) { return "bridge " + b.Name, isLimited(&b.Refused) })
	return append(names, namesOf(c.Rules, func(r *config.Rule) (string, bool) { return "rule " + r.Name, isLimited(&r.Refused) })...)
}

func fileBridgesWithoutLimit(c *config.Config) []string {
	return namesOf(c.Bridges, func(b *config.Bridge) (string, bool) { return b.Name, b.Target() == "file" && b.File.MaximumFiles == 0 })
}

func historiesWithoutSize(c *config.Config) []string {
	return namesOf(c.History, func(h *config.MessageHistory) (string, bool) {
		return h.Name, h.Bytes == 0 && (h.Age > 0 || h.Messages > 0)
	})
}

func rulesWithSharedQueue(c *config.Config) []string {
	return namesOf(c.Rules, func(r *config.Rule) (string, bool) { return r.Name, r.HasSeveralDestinations() && !r.SeparateQueues })
}

func rulesWithUnlimitedState(c *config.Config) []string {
	return namesOf(c.Rules, func(r *config.Rule) (string, bool) { return r.Name, r.State.MaximumKeys == 0 && bridges.HasState(r) })
}
