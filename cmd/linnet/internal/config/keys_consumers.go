package config

import (
	"cmp"
	"math"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// ConsumerGroup declares a shared subscription that has its own queue.
type ConsumerGroup struct {
	Name, Filter, Tenant string
	Order                string
	UpgradeQoS           bool
	AckTimeout           time.Duration // 0: none

	MaximumBytes int64
	MaximumAge   time.Duration // 0: no limit
	Policy       string

	Tries                  int
	Blocking               string
	RefusedMaximumMessages int
	RefusedMaximumBytes    int64
}

var consumerOrders = map[string]mqtt.ConsumerOrder{"none": mqtt.Unordered, "topic": mqtt.OrderByTopic, "client": mqtt.OrderByClient}

func (g *ConsumerGroup) keys() Keys {
	return Keys{
		{
			"name", Checked(&g.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			"Name of the group. Workers subscribe to $share/NAME/FILTER. A renamed group starts empty.",
		},
		{
			"filter", Checked(&g.Filter, "", "a topic filter such as meter/#, without $share", validPlainFilter),
			"Topic filter that selects the messages. If it is changed, the group keeps its queue, and dead-letters the messages that no longer match.",
		},
		{
			"order", Choice(&g.Order, "none", "none", "topic", "client"),
			"topic: the messages of each topic are with one worker at a time, and arrive in order. client: the same for the messages of each publisher. " +
				"An ordered group delivers at QoS 1 at most.",
		},
		{
			"upgrade_qos", Boolean(&g.UpgradeQoS, false),
			"Deliver messages that were published at QoS 0 at QoS 1, so that a failing worker does not lose them. Recommended if devices publish at QoS 0. " +
				"It departs from the MQTT specification.",
		},
		{
			"ack_timeout", or(Duration(&g.AckTimeout, 30*time.Second, time.Second, day, time.Second), &g.AckTimeout, "none"),
			"Time that a worker has for its oldest unacknowledged message. It is then disconnected, and other workers get its messages.",
		},
		{
			"tenant", Checked(&g.Tenant, "", "the name of a tenant", mqtt.ValidTenantName),
			"Tenant whose clients are the workers. The filter is then relative to its topics, and the queue counts against its quotas.",
		},
		{"queue", Group(Keys{
			{
				"maximum_bytes", or(Size(&g.MaximumBytes, 0, 1<<10, 1<<50), &g.MaximumBytes, "auto").defaulting("auto"),
				"Maximum total size of the messages. Each counts as its topic, payload and properties plus 128 bytes. " + autoBytesDoc,
			},
			{
				"maximum_age", or(Duration(&g.MaximumAge, 0, time.Second, 3650*day, time.Second), &g.MaximumAge, "none").defaulting("none"),
				"Maximum time that a message stays queued.",
			},
			declaredPolicyKey(&g.Policy),
		}), "Limits on the messages that no worker has acknowledged. The limits under queues do not apply."},
		{"refused", Group(Keys{
			{"tries", Number(&g.Tries, 5, 3, 1000), "Number of workers that can disconnect or time out with a message before it is dead-lettered. Failures during an outage do not count."},
			{
				"blocking", Choice(&g.Blocking, "wait", "wait", "dead_letter"),
				"What an ordered group does with a failing message while no other message succeeds. wait: keep retrying it. dead_letter: dead-letter it after " +
					"its tries. An outage then dead-letters a few valid messages too, with growing pauses.",
			},
			{
				"maximum_messages", Number(&g.RefusedMaximumMessages, 10_000, 1, 1_000_000),
				"Maximum number of messages in the dead-letter queue. While it is full, further ones stay in the group's queue.",
			},
			{"maximum_bytes", Size(&g.RefusedMaximumBytes, 64<<20, 1<<10, math.MaxInt64), "Maximum total size of the messages in the dead-letter queue."},
		}), "Dead-letter queue for messages that workers reject, or that keep crashing them."},
	}
}

// Options returns the group's settings as the broker takes them, without the dead-letter queue.
func (g *ConsumerGroup) Options() mqtt.ConsumerGroupOptions {
	return mqtt.ConsumerGroupOptions{
		Filter: g.Filter, Tenant: g.Tenant, Order: consumerOrders[g.Order], AckTimeout: cmp.Or(g.AckTimeout, -1),
		MaximumBytes: g.MaximumBytes, MaximumAge: g.MaximumAge, MaximumAttempts: g.Tries,
		QueuePolicy:        QueuePolicies[DeclaredPolicy(g.Policy, g.MaximumBytes > 0)],
		DeadLetterBlocking: g.Blocking == "dead_letter", UpgradeQoS: g.UpgradeQoS, KeepQueue: true,
	}
}

func (v *validation) consumerGroups() {
	taken := map[string]string{}
	for i := range v.c.Consumers {
		g, path := &v.c.Consumers[i], Element("consumers", i)
		v.uniqueName(taken, path, g.Name, "ingest")
		if g.Filter == "" {
			v.add(path+".filter", "a topic filter is required, for example meter/#")
		}
		if g.Tenant != "" && !v.c.Tenants.Enabled {
			v.add(path+".tenant", "tenants are disabled; set tenants.enabled to true")
		}
		if g.Blocking == "dead_letter" && consumerOrders[g.Order] == mqtt.Unordered {
			v.add(path+".refused.blocking", "no message blocks an unordered group; remove this setting, or set order")
		}
	}
}
