package mqtt_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A full disk keeps nobody from what is queued there, also where nothing can be written
// at all. What was taken meanwhile is removed when there is space again.
func TestQueuesAreDeliveredWhileTheDiskIsFull(t *testing.T) {
	for _, tt := range []struct {
		name string
		fill func(*scenario)
	}{
		{"removals fit", func(sc *scenario) { sc.fail(kv.ErrNoSpace) }},
		{"nothing fits", func(sc *scenario) { sc.fillUp() }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			overVersions(t, func(t *testing.T, v packets.Version) {
				synctest.Test(t, func(t *testing.T) {
					sc := newScenario(t, v)
					sc.offline("sub", "t", 1)
					for _, payload := range []string{"a", "b", "c"} {
						sc.publish("t", payload, 1)
					}
					advance(time.Second)
					tt.fill(sc)
					sub := sc.connect("sub")
					expectPresent(t, sub, true)
					expectMessages(t, sub, "a", "b", "c")
					sub.Subscribe("t", 1) // as many clients do whenever they connect
					if code := sub.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "new", QoS: 1})[0]; !code.Failed() {
						t.Errorf("a new subscription is granted: %v", code)
					}
					if code := mqtttest.DialRefused(t, sc.Server, durableConnect(v, "new")).Connack.Code; !code.Failed() {
						t.Errorf("a new session is answered with %v", code)
					}

					sc.fail(nil)
					advance(5 * time.Minute)
					sc.crash()
					sub = sc.connect("sub")
					sub.Ping() // nothing comes again
					sc.publish("t", "d", 1)
					expectMessages(t, sub, "d")
				})
			})
		})
	}
}

// A full store that keeps refusing messages still removes a deleted session and its queue.
func TestDeleteSessionWhileTheStoreRefusesMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		sc.offline("sub", "t", 1)
		sc.publish("t", "a", 1)
		sc.failNow(kv.ErrNoSpace)
		sc.endSession("sub")
		advance(3 * time.Second)
		if sessions, queued := sc.count(t, 's'), sc.count(t, 'q'); sessions > 0 || queued > 0 {
			t.Errorf("the store has %d sessions and %d messages, want none", sessions, queued)
		}
	})
}

// The stored session still says that its message has not been sent. After a crash, it would be sent as a new one.
func TestQoS2WaitsUntilTheConnectionIsRecorded(t *testing.T) {
	for _, recovers := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			sc := newScenario(t, packets.V5)
			sc.offline("sub", "t", 2)
			sc.publish("t", "a", 2)
			advance(time.Second)
			sc.fillUp()
			sub := sc.connect("sub")
			nothing(t, sub)
			if sc.fail(nil); recovers {
				isPublish(t, mqtttest.ExpectWithin[*packets.Publish](sub, 5*time.Second), "a", 1, false)
			}
			sc.crash()
			isPublish(t, expectPublish(t, sc.connect("sub"), "a"), "a", 1, recovers)
		})
	}
}

// There is space again, but the server has yet to rewrite its state.
func TestConnectionIsRecordedBeforeANewMessage(t *testing.T) {
	for qos := byte(1); qos <= 2; qos++ {
		synctest.Test(t, func(t *testing.T) {
			sc := newScenario(t, packets.V5)
			sc.offline("sub", "t", 2)
			advance(time.Second)
			sc.fillUp()
			sub := sc.connect("sub")
			advance(time.Second)
			sc.fail(nil)
			sc.publish("t", "a", qos)
			isPublish(t, mqtttest.ExpectWithin[*packets.Publish](sub, time.Second), "a", 1, false)
			sc.crash()
			isPublish(t, expectPublish(t, sc.connect("sub"), "a"), "a", 1, true)
		})
	}
}
