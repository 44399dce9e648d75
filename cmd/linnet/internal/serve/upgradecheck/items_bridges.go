package upgradecheck

import (
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

var bridgeItems = []item{
	{
		release: "0.9", name: "messages that a target refuses", find: inConfig(allBridges),
		text: "they now wait and are retried, and become dead letters or reach refused.topic only once a later one for their destination is accepted; " +
			"alert on linnet_bridge_deferred_messages as well as on bridge_refusing",
	},
	{
		release: "0.9", name: "bridges to AWS IoT Core", find: inConfig(bridgesWithDefaultRate),
		text: "they now send at most 90 messages a second; with a higher quota, set maximum_rate",
	},
	{
		release: "0.9", name: "Response Topics", find: inConfig(bridgesThatMapResponses),
		text: "these bridges now add or remove their prefixes in a Response Topic; let a service that did that itself answer on the topic as it arrives",
	},
}

func allBridges(c *config.Config) []string {
	return namesOf(c.Bridges, func(b *config.Bridge) (string, bool) { return b.Name, true })
}

func bridgesWithDefaultRate(c *config.Config) []string {
	return namesOf(c.Bridges, func(b *config.Bridge) (string, bool) { return b.Name, b.MQTT.MaximumRate == 0 && b.MQTT.Rate() > 0 })
}

// bridgesThatMapResponses returns those that carry messages in both directions, and change some topics.
func bridgesThatMapResponses(c *config.Config) []string {
	return namesOf(c.Bridges, func(b *config.Bridge) (string, bool) {
		isOnly := func(direction string) bool {
			return !slices.ContainsFunc(b.MQTT.Topics, func(t config.BridgeTopic) bool { return t.Direction != direction })
		}
		renames := slices.ContainsFunc(b.MQTT.Topics, func(t config.BridgeTopic) bool { return t.Local != t.Remote })
		return b.Name, renames && !isOnly("in") && !isOnly("out")
	})
}
