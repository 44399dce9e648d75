package store

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
)

func TestOrphanedQueueLeavesTheTotalLimitToOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const id = mqtt.CollectorPrefix + "left"
		o := testkit.QuietOptions()
		o.Capabilities = mqtt.Capabilities{MaximumQueuedMessages: 3, QueuePolicy: mqtt.DropOldest}
		sc := testkit.NewScenarioWith(t, packets.V5, o)
		add := func() *mqtt.Collector {
			c, err := sc.AddCollector(id, mqtt.CollectorOptions{Filters: []string{"left"}})
			if err != nil {
				t.Fatal(err)
			}
			return c
		}
		expectRoom := func(clientID string, want ...string) {
			t.Helper()
			sc.Offline(clientID, clientID, 1)
			for _, payload := range []string{"1", "2", "3", "4"} {
				sc.MustPublish(clientID, payload, 1)
			}
			sc.Expect(clientID, want...)
			if err := sc.DeleteSession(clientID); err != nil {
				t.Fatal(err)
			}
			testkit.Advance(time.Second)
		}
		c := add()
		for range 3 {
			sc.MustPublish("left", "x", 1)
		}
		c.Remove()
		expectRoom("removed", "2", "3", "4")
		if _, err := sc.SubscribeClient(id, []packets.Subscription{{Filter: "#", QoS: 1}}, 0); err == nil {
			t.Error("the orphaned session has subscribed")
		}
		sc.Crash()
		expectRoom("restarted", "2", "3", "4")
		c = add()
		expectRoom("added", "4")
		c.Remove()
		if err := sc.DeleteSession(id); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		expectRoom("deleted", "2", "3", "4")
	})
}
