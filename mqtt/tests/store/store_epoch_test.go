package store

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A purge removes a message from an earlier run only if the store would know that it was sent. Neither further restarts
// nor a stronger durability change that verdict, and later messages can be removed.
func TestPurgeNeedsCompleteSessionRecords(t *testing.T) {
	t.Parallel()
	crash := func(*testkit.Scenario) {}
	reachReserve := func(sc *testkit.Scenario) {
		sc.Fail(kv.ErrNoSpace)
		testkit.Advance(11 * time.Second)
	}
	for name, tc := range map[string]struct {
		durability mqtt.Durability
		end        func(*testkit.Scenario)
		sent       int
	}{
		"crash":                      {end: crash},
		"crash with durability os":   {durability: mqtt.DurabilityOS, end: crash, sent: 1},
		"crash with durability none": {durability: mqtt.DurabilityNone, end: crash, sent: 1},
		"stop with durability os":    {durability: mqtt.DurabilityOS, end: (*testkit.Scenario).StopServer},
		"stop with durability none":  {durability: mqtt.DurabilityNone, end: (*testkit.Scenario).StopServer},
		"durability lowered at a restart": {sent: 1, end: func(sc *testkit.Scenario) {
			sc.StartOptions.Durability = mqtt.DurabilityOS
			sc.Crash()
		}},
		"durability lowered at run time": {sent: 1, end: func(sc *testkit.Scenario) {
			if err := sc.SetListenerOptions(&mqtt.Options{ListenerDurability: map[string]mqtt.Durability{"l": mqtt.DurabilityOS}}); err != nil {
				sc.T.Fatal(err)
			}
			sc.ConnectDurable("another")
		}},
		"stop with a full disk": {sent: 1, end: func(sc *testkit.Scenario) {
			reachReserve(sc)
			sc.FillUp()
			sc.Expect("d", "before")
			sc.StopServer()
		}},
		"crash on a disk that has filled at once": {sent: 1, end: func(sc *testkit.Scenario) {
			sc.FillUp()
			sc.Expect("d", "before")
		}},
		"the same without a marker": {end: func(sc *testkit.Scenario) {
			sc.NoMarker = true
			sc.FillUp()
			mqtttest.DialRefused(sc.T, sc.Server, testkit.DurableConnect(packets.V5, "d"))
			testkit.Advance(time.Second)
		}},
		"the same after one refused write": {sent: 1, end: func(sc *testkit.Scenario) {
			sc.NoMarker = true
			sc.FailNow(kv.ErrNoSpace)
			synctest.Wait()
			sc.FillUp()
			sc.Expect("d", "before")
		}},
		"crash after space was freed": {end: func(sc *testkit.Scenario) {
			reachReserve(sc)
			sc.Fail(nil)
			testkit.Advance(2 * time.Minute)
		}},
		"restore": {sent: 1, end: func(sc *testkit.Scenario) {
			sc.EditStore(func(tx mqtt.NoteTx, _ uint64) { tx.DeleteNotes(mqtt.EpochNotebook, "", "") })
		}},
		"queued by release 0.6.0": {sent: 1, end: func(sc *testkit.Scenario) {
			sc.EditStore(func(tx mqtt.NoteTx, session uint64) {
				tx.Enqueue(&mqtt.StoredBody{Topic: "cmd", QoS: 1}, []mqtt.StoredReference{{Session: session, Place: 1, QoS: 1}})
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Durability: tc.durability})
				sc.Offline("d", "cmd", 1)
				sc.MustPublish("cmd", "before", 1)
				testkit.Advance(time.Second)
				tc.end(sc)
				synctest.Wait()
				sc.Fail(nil)
				sc.StartOptions.Durability = mqtt.DurabilityFsync
				sc.Crash()
				sc.MustPublish("cmd", "after", 1)
				sc.Crash()
				testkit.WantPurge(t, sc.Server, "", mqtt.PurgeResult{Removed: 2 - tc.sent, Sent: tc.sent})
			})
		})
	}
}
