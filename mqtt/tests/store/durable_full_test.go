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

// A full disk keeps nobody from what is queued there, also where nothing can be written
// at all. What was taken meanwhile is removed when there is space again.
func TestQueuesAreDeliveredWhileTheDiskIsFull(t *testing.T) {
	for _, tt := range []struct {
		name string
		fill func(*testkit.Scenario)
	}{
		{"removals fit", func(sc *testkit.Scenario) { sc.Fail(kv.ErrNoSpace) }},
		{"nothing fits", func(sc *testkit.Scenario) { sc.FillUp() }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
				synctest.Test(t, func(t *testing.T) {
					sc := testkit.NewScenario(t, v)
					sc.Offline("sub", "t", 1)
					for _, payload := range []string{"a", "b", "c"} {
						sc.MustPublish("t", payload, 1)
					}
					testkit.Advance(time.Second)
					tt.fill(sc)
					sub := sc.ConnectDurable("sub")
					testkit.ExpectPresent(t, sub, true)
					testkit.ExpectMessages(t, sub, "a", "b", "c")
					sub.Subscribe("t", 1) // as many clients do whenever they connect
					if code := sub.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "new", QoS: 1})[0]; !code.Failed() {
						t.Errorf("a new subscription is granted: %v", code)
					}
					if code := mqtttest.DialRefused(t, sc.Server, testkit.DurableConnect(v, "new")).Connack.Code; !code.Failed() {
						t.Errorf("a new session is answered with %v", code)
					}

					sc.Fail(nil)
					testkit.Advance(5 * time.Minute)
					sc.Crash()
					sub = sc.ConnectDurable("sub")
					sub.Ping() // nothing comes again
					sc.MustPublish("t", "d", 1)
					testkit.ExpectMessages(t, sub, "d")
				})
			})
		})
	}
}

// A full store that keeps refusing messages still removes a deleted session and its queue.
func TestDeleteSessionWhileTheStoreRefusesMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 1)
		sc.MustPublish("t", "a", 1)
		sc.FailNow(kv.ErrNoSpace)
		sc.MustEndSession("sub")
		testkit.Advance(3 * time.Second)
		if sessions, queued := sc.Count(t, 's'), sc.Count(t, 'q'); sessions > 0 || queued > 0 {
			t.Errorf("the store has %d sessions and %d messages, want none", sessions, queued)
		}
	})
}

// The stored session still says that its message has not been sent. After a crash, it would be sent as a new one.
func TestQoS2WaitsUntilTheConnectionIsRecorded(t *testing.T) {
	for _, recovers := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5)
			sc.Offline("sub", "t", 2)
			sc.MustPublish("t", "a", 2)
			testkit.Advance(time.Second)
			sc.FillUp()
			sub := sc.ConnectDurable("sub")
			testkit.ExpectNothing(t, sub)
			if sc.Fail(nil); recovers {
				testkit.IsPublish(t, mqtttest.ExpectWithin[*packets.Publish](sub, 5*time.Second), "a", 1, false)
			}
			sc.Crash()
			testkit.IsPublish(t, testkit.ExpectPublish(t, sc.ConnectDurable("sub"), "a"), "a", 1, recovers)
		})
	}
}

// There is space again, but the server has yet to rewrite its state.
func TestConnectionIsRecordedBeforeANewMessage(t *testing.T) {
	for qos := byte(1); qos <= 2; qos++ {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5)
			sc.Offline("sub", "t", 2)
			testkit.Advance(time.Second)
			sc.FillUp()
			sub := sc.ConnectDurable("sub")
			testkit.Advance(time.Second)
			sc.Fail(nil)
			sc.MustPublish("t", "a", qos)
			testkit.IsPublish(t, mqtttest.ExpectWithin[*packets.Publish](sub, time.Second), "a", 1, false)
			sc.Crash()
			testkit.IsPublish(t, testkit.ExpectPublish(t, sc.ConnectDurable("sub"), "a"), "a", 1, true)
		})
	}
}
