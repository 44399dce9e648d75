package mqtt_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/hookext"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// editStore shuts the server down, and changes its store as another program would.
func (sc *scenario) editStore(edit func(tx mqtt.NoteTx, session uint64)) {
	sc.t.Helper()
	sc.shutDown()
	store := sc.store(sc.t)
	defer store.Close()
	state, err := store.Load()
	if err != nil {
		sc.t.Fatal(err)
	}
	tx, _ := store.Begin().(mqtt.NoteTx)
	edit(tx, state.Sessions[0].Session)
	tx.Commit(mqtt.StoreSynced, nil)
}

// A purge removes a message from an earlier run only if the store would know that it was sent. Neither further restarts
// nor a stronger durability change that verdict, and later messages can be removed.
func TestPurgeNeedsCompleteSessionRecords(t *testing.T) {
	t.Parallel()
	crash := func(*scenario) {}
	reachReserve := func(sc *scenario) {
		sc.fail(kv.ErrNoSpace)
		advance(11 * time.Second)
	}
	for name, tc := range map[string]struct {
		durability mqtt.Durability
		end        func(*scenario)
		sent       int
	}{
		"crash":                      {end: crash},
		"crash with durability os":   {durability: mqtt.DurabilityOS, end: crash, sent: 1},
		"crash with durability none": {durability: mqtt.DurabilityNone, end: crash, sent: 1},
		"stop with durability os":    {durability: mqtt.DurabilityOS, end: (*scenario).shutDown},
		"stop with durability none":  {durability: mqtt.DurabilityNone, end: (*scenario).shutDown},
		"durability lowered at a restart": {sent: 1, end: func(sc *scenario) {
			sc.options.Durability = mqtt.DurabilityOS
			sc.crash()
		}},
		"durability lowered at run time": {sent: 1, end: func(sc *scenario) {
			if err := sc.SetListenerOptions(&mqtt.Options{ListenerDurability: map[string]mqtt.Durability{"l": mqtt.DurabilityOS}}); err != nil {
				sc.t.Fatal(err)
			}
			sc.connect("another")
		}},
		"stop with a full disk": {sent: 1, end: func(sc *scenario) {
			reachReserve(sc)
			sc.fillUp()
			sc.expect("d", "before")
			sc.shutDown()
		}},
		"crash on a disk that has filled at once": {sent: 1, end: func(sc *scenario) {
			sc.fillUp()
			sc.expect("d", "before")
		}},
		"the same without a marker": {end: func(sc *scenario) {
			sc.noMarker = true
			sc.fillUp()
			mqtttest.DialRefused(sc.t, sc.Server, durableConnect(packets.V5, "d"))
			advance(time.Second)
		}},
		"the same after one refused write": {sent: 1, end: func(sc *scenario) {
			sc.noMarker = true
			sc.failNow(kv.ErrNoSpace)
			synctest.Wait()
			sc.fillUp()
			sc.expect("d", "before")
		}},
		"crash after space was freed": {end: func(sc *scenario) {
			reachReserve(sc)
			sc.fail(nil)
			advance(2 * time.Minute)
		}},
		"restore": {sent: 1, end: func(sc *scenario) {
			sc.editStore(func(tx mqtt.NoteTx, _ uint64) { tx.DeleteNotes(hookext.EpochNotebook, "", "") })
		}},
		"queued by release 0.6.0": {sent: 1, end: func(sc *scenario) {
			sc.editStore(func(tx mqtt.NoteTx, session uint64) {
				tx.Enqueue(&mqtt.StoredBody{Topic: "cmd", QoS: 1}, []mqtt.StoredReference{{Session: session, Place: 1, QoS: 1}})
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := newScenarioWith(t, packets.V5, &mqtt.Options{Durability: tc.durability})
				sc.offline("d", "cmd", 1)
				sc.publish("cmd", "before", 1)
				advance(time.Second)
				tc.end(sc)
				synctest.Wait()
				sc.fail(nil)
				sc.options.Durability = mqtt.DurabilityFsync
				sc.crash()
				sc.publish("cmd", "after", 1)
				sc.crash()
				wantPurge(t, sc.Server, "", mqtt.PurgeResult{Removed: 2 - tc.sent, Sent: tc.sent})
			})
		})
	}
}
