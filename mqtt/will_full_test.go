package mqtt_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A durable session that cannot store a Will does not keep it from other subscribers.
func TestWillIsDeliveredWhileTheStoreIsFull(t *testing.T) {
	overVersions(t, func(t *testing.T, v packets.Version) {
		synctest.Test(t, func(t *testing.T) {
			sc := newScenario(t, v)
			sc.offline("phone", "status/#", 1)
			hub := sc.connectClean("hub")
			hub.Subscribe("status/#", 1)
			sc.fail(kv.ErrNoSpace)
			for _, id := range []string{"first", "second", "third"} { // the first write finds the store full
				connect := mqtttest.Connect(id)
				connect.WillFlag, connect.Will = true, packets.Will{Topic: "status/" + id, Payload: []byte(id), QoS: 1, Retain: true}
				mqtttest.Dial(t, sc.Server, connect).Close()
				advance(time.Second)
				expectMessages(t, hub, id)
			}
			sc.fail(nil)
			sc.publish("status/first", "online", 1)
			expectMessages(t, hub, "online")
			sc.expect("phone", "online")
		})
	})
}
