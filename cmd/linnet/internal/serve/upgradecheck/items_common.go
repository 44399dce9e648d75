package upgradecheck

import (
	"context"
	"errors"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// commonItems apply even to an installation with default settings.
var commonItems = []item{
	{
		release: "0.9", name: "session queues without a limit", find: inConfig(unsetSessionLimits),
		text: "a full session now ends instead of losing messages, so make clients subscribe again on Session Present 0, and delete unused sessions; " +
			"to drop as before, set maximum_messages: 1000, durable_maximum_messages: 100000 and durable_maximum_bytes: 256MiB",
	},
	{
		release: "0.9", name: "memory budget", find: settingIf("limits.memory_budget", func(c *config.Config) bool { return c.Limits.MemoryBudget == 0 }),
		text: "it now defaults to a quarter of the memory; set it if queues in memory, delayed messages or rule state need more",
	},
	{
		release: "0.9", name: "scripts, monitoring and other programs", find: outsideTheInstallation,
		text: `read "Action required" in the changelog if you script commands or the API, parse CSV exports, alert on login_restored, ` +
			"have brokers that bridge to this one only occasionally, use the Helm chart, embed Linnet, or may roll back",
	},
}

func unsetSessionLimits(c *config.Config) (keys []string) {
	if c.Queues.MaximumMessages == 0 {
		keys = append(keys, "queues.maximum_messages")
	}
	if c.Queues.MaximumDurableQueueMessages == 0 && c.Queues.MaximumDurableQueueBytes == 0 {
		keys = append(keys, "queues.durable_maximum_messages")
	}
	return keys
}

func outsideTheInstallation(context.Context, *Installation) ([]string, error) {
	return nil, errors.New("the configuration and the data do not show them")
}
