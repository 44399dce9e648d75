package mqtt_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// subscribePackets returns one SUBSCRIBE for each filter, with packet identifiers from 1.
func subscribePackets(t *testing.T, v packets.Version, filters ...string) (b []byte) {
	t.Helper()
	for i, filter := range filters {
		var err error
		pk := &packets.Subscribe{PacketID: uint16(i + 1), Subscriptions: []packets.Subscription{{Filter: filter, QoS: 1}}}
		if b, err = pk.Append(b, v); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

func expectSubacks(t *testing.T, c *mqtttest.Client, granted ...bool) {
	t.Helper()
	for i, want := range granted {
		if ack := mqtttest.Expect[*packets.Suback](c); int(ack.PacketID) != i+1 || ack.Codes[0].Failed() == want {
			t.Fatalf("SUBACK %d is %+v", i+1, ack)
		}
	}
}

func TestSubscribePacketsShareACommit(t *testing.T) {
	t.Parallel()
	for _, v := range []packets.Version{packets.V311, packets.V5} {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, v)
			c := sc.ConnectDurable("c")
			var filters []string
			var granted []bool
			for i := range 100 {
				filters, granted = append(filters, fmt.Sprint(i)), append(granted, true)
			}
			synctest.Wait()
			before := sc.Syncs.Load()
			c.Write(append(subscribePackets(t, v, filters...), 0xC0, 0))
			expectSubacks(t, c, granted...)
			mqtttest.Expect[*packets.Pingresp](c)
			if syncs := sc.Syncs.Load() - before; syncs == 0 || syncs > 5 {
				t.Errorf("%d syncs for %d packets", syncs, len(filters))
			}
			sc.Crash()
			sc.MustPublish("0", "first", 1)
			sc.MustPublish("99", "last", 1)
			sc.Expect("c", "first", "last")
		})
	}
}

func TestRepeatedSubscribeInOneReadGetsRetainedMessagesAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Retain("t", "x", 0)
		c := sc.ConnectDurable("c")
		c.Write(subscribePackets(t, packets.V5, "t", "t"))
		for range 2 {
			mqtttest.Expect[*packets.Suback](c)
			mqtttest.Expect[*packets.Publish](c)
		}
	})
}

func TestSubscribePacketsBeforeAMalformedOneAreAnswered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testkit.NewScenario(t, packets.V5).ConnectDurable("c")
		c.Write(append(subscribePackets(t, packets.V5, "a", "b"), 0x82, 0))
		expectSubacks(t, c, true, true)
		c.ExpectDisconnect(packets.ErrMalformedPacket)
	})
}

func TestFullStoreRefusesOnlyTheNewSubscriptionsOfACommit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		c := sc.ConnectDurable("c")
		c.Subscribe("old", 1)
		sc.FailNow(mqtt.ErrStoreFull)
		c.Write(subscribePackets(t, packets.V5, "a", "old", "b"))
		expectSubacks(t, c, false, true, false)
		page, err := sc.Subscriptions(mqtt.SubscriptionQuery{ClientID: "c"})
		if err != nil || len(page.Subscriptions) != 1 || page.Subscriptions[0].Filter != "old" {
			t.Errorf("the subscriptions are %+v: %v", page.Subscriptions, err)
		}
		sc.Fail(nil)
	})
}
