package features

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestExclusiveSubscriptionHasOneSession(t *testing.T) {
	testkit.InVersions(t, []packets.Version{packets.V311, packets.V5}, func(t *testing.T, v packets.Version) {
		const filter = "$exclusive/a/b"
		taken := map[packets.Version]packets.Code{packets.V311: 0x80, packets.V5: 0x97}[v]
		sc := testkit.NewScenario(t, v)
		try := func(c *mqtttest.Client, want packets.Code, holder string) {
			t.Helper()
			got := c.Subscribe(filter, 1)
			if has, _ := sc.ExclusiveHolder(filter); got != want || has != holder {
				t.Fatalf("%v, and %q holds it; want %v and %q", got, has, want, holder)
			}
		}
		first, second := sc.ConnectDurable("first"), sc.ConnectClean("second")
		try(first, 1, "first")
		try(first, 1, "first")
		try(second, taken, "first")
		second.Subscribe("a/b", 0)
		sc.MustPublish("a/b", "both", 1)
		testkit.WantMessage(t, first, "a/b", "both")
		testkit.WantMessage(t, second, "a/b", "both")

		first.Disconnect(packets.CodeSuccess)
		testkit.Advance(time.Second)
		sc.Crash()
		sc.WantFormat(1)
		second = sc.ConnectClean("second")
		try(second, taken, "first")
		sc.MustPublish("a/b", "queued", 1)
		sc.Expect("first", "queued")
		sc.MustEndSession("first")
		try(second, 1, "second")

		third := sc.ConnectClean("third")
		second.Send(&packets.Unsubscribe{PacketID: second.PacketID(), Filters: []string{filter}})
		mqtttest.Expect[*packets.Unsuback](second)
		try(third, 1, "third")
		testkit.LoseConnection(third)
		try(second, 1, "second")
	})
}
