package broker

import (
	"testing"

	"github.com/linnetmq/linnet/packets"
)

func TestAliases(t *testing.T) {
	t.Parallel()
	table := newAliasTable(1)
	for i, step := range []struct {
		topic, sent string
		alias       uint16
		refused     bool
	}{
		{topic: "once", sent: "once"},
		{topic: "often", sent: "often"},
		{topic: "often", sent: "often", alias: 1},
		{topic: "often", alias: 1, refused: true},
		{topic: "often", sent: "often", alias: 1},
		{topic: "once", sent: "once"}, // none is left
		{topic: "often", alias: 1},
	} {
		pk := packets.Publish{Topic: step.topic}
		if table.apply(&pk); pk.Topic != step.sent || pk.Properties.TopicAlias != step.alias {
			t.Errorf("message %d has the topic %q and the alias %d", i, pk.Topic, pk.Properties.TopicAlias)
		}
		if step.refused {
			table.forget(step.topic)
		}
	}
}

func TestAliasDoesNotMakeAPacketTooLarge(t *testing.T) {
	t.Parallel()
	c := &conn{version: packets.V5, aliases: newAliasTable(1)}
	for i := range 3 {
		pk := packets.Publish{Topic: "often", Payload: []byte("x")}
		b, err := c.encodeWithAlias(&pk)
		if err != nil || pk.Topic != "often" || pk.Properties.TopicAlias != 0 {
			t.Errorf("message %d has the topic %q and the alias %d: %v", i, pk.Topic, pk.Properties.TopicAlias, err)
		}
		c.maxPacketSize = len(b)
	}
}
