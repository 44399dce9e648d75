package store

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A durable session that cannot store a Will does not keep it from other subscribers.
func TestWillIsDeliveredWhileTheStoreIsFull(t *testing.T) {
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, v)
			sc.Offline("phone", "status/#", 1)
			hub := sc.ConnectClean("hub")
			hub.Subscribe("status/#", 1)
			sc.Fail(kv.ErrNoSpace)
			for _, id := range []string{"first", "second", "third"} { // the first write finds the store full
				connect := mqtttest.Connect(id)
				connect.WillFlag, connect.Will = true, packets.Will{Topic: "status/" + id, Payload: []byte(id), QoS: 1, Retain: true}
				mqtttest.Dial(t, sc.Server, connect).Close()
				testkit.Advance(time.Second)
				testkit.ExpectMessages(t, hub, id)
			}
			sc.Fail(nil)
			sc.MustPublish("status/first", "online", 1)
			testkit.ExpectMessages(t, hub, "online")
			sc.Expect("phone", "online")
		})
	})
}
