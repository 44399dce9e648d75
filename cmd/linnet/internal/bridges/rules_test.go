package bridges

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func TestRuleToDelayedNeedsDelayedMessages(t *testing.T) {
	t.Parallel()
	for _, enabled := range []bool{true, false} {
		err := Check(configOf(t, fmt.Sprintf("delayed: {enabled: %t}\nrules: [{name: r, filters: [a], to: [{publish: $delayed/1/b}]}]", enabled)))
		if (err == nil) != enabled || err != nil && !strings.Contains(err.Error(), "rules[0].to[0].publish: delayed messages are disabled") {
			t.Errorf("enabled %t: %v", enabled, err)
		}
	}
}

// TestRuleToBroker has a rule with several targets at one bridge. Each has a connection of its
// own, and the names that the bridge gives count where the rule gives none.
func TestRuleToBroker(t *testing.T) {
	t.Parallel()
	there := serving(t, "")
	arrived := make(chan string, 10)
	if err := there.Subscribe("#", 1, func(_ *mqtt.Client, _ packets.Subscription, pk *packets.Publish) {
		arrived <- pk.Topic
	}); err != nil {
		t.Fatal(err)
	}
	here := serving(t, fmt.Sprintf(`
bridges: [{name: cloud, mqtt: {addresses: ['mqtt://%s'], topics: [{filter: s/#, remote_prefix: house/}]}}]
rules:
  - {name: hot, filters: [s/#, other], to: [{bridge: cloud, topic: a}, {bridge: cloud, topic: b}, {bridge: cloud}]}
`, there.Listeners()[0].Address()))
	for _, topic := range []string{"s/1", "other"} {
		if err := here.Publish(topic, nil, false, 1); err != nil {
			t.Fatal(err)
		}
	}
	var topics, clients []string
	for range 7 {
		topics = append(topics, <-arrived)
	}
	for c := range there.Clients() {
		_, name, _ := strings.Cut(c.ID(), ".cloud") // the name of the machine
		clients = append(clients, name)
	}
	slices.Sort(topics)
	slices.Sort(clients)
	if want := []string{"a", "a", "b", "b", "house/s/1", "house/s/1", "other"}; !slices.Equal(topics, want) {
		t.Errorf("have the topics %q, want %q", topics, want)
	}
	if want := []string{"", ".hot", ".hot~2", ".hot~3"}; !slices.Equal(clients, want) {
		t.Errorf("have the clients %q, want %q", clients, want)
	}
}
