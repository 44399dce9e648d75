package store

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A durable member whose subscription has QoS 0 stores nothing either: what the store has
// at QoS 2 is not for it.
func TestStoredSharedQoS2AndQoS0Members(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		leaves, pub := sc.BusyMember("leaves", testkit.SharedFilter, 2)
		pub.Publish("t", "once", 2, false)
		stays := sc.ConnectDurable("stays")
		stays.Subscribe(testkit.SharedFilter, 0)
		leaves.Close()
		synctest.Wait()
		seen := unacknowledgedNow(stays)
		sc.Crash()
		for payload, n := range unacknowledged(sc.ConnectDurable("leaves")) {
			seen[payload] += n
		}
		testkit.WantEachOnce(t, seen, "once")
	})
}

// Where nobody waits for the store, it may have what is complete for a moment: that is not
// read again with an older message that comes back from a move.
func TestReturnedMessageDoesNotRedeliverCompletedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Durability: mqtt.DurabilityNone})
		leaves := sc.ConnectDurable("leaves")
		leaves.Subscribe("own", 2)
		leaves.Subscribe(testkit.SharedFilter, 1)
		pub := sc.ConnectClean("pub")
		pk := &packets.Publish{Topic: "t", Payload: []byte("short"), QoS: 1, PacketID: 9}
		pk.Properties.MessageExpiryInterval = 1
		pk.Properties.Set(packets.PropMessageExpiryInterval)
		pub.Send(pk)
		mqtttest.Expect[*packets.Puback](pub)
		testkit.ExpectPublish(t, leaves, "short")
		pub.Publish("own", "own", 2, false)
		own := testkit.ExpectPublish(t, leaves, "own")
		stays := sc.ConnectClean("stays")
		stays.Subscribe(testkit.SharedFilter, 1)
		testkit.Advance(3 * time.Second)
		resume := sc.Stop()
		leaves.Send(&packets.Pubrec{PacketID: own.PacketID})
		mqtttest.Expect[*packets.Pubrel](leaves)
		leaves.Send(&packets.Pubcomp{PacketID: own.PacketID})
		leaves.Ping()
		leaves.Close()
		synctest.Wait()
		leaves = sc.ConnectDurable("leaves")
		got := unacknowledgedNow(leaves)
		synctest.Wait()
		for k, n := range unacknowledgedNow(leaves) {
			got[k] += n
		}
		resume()
		if got["own"] != 0 {
			t.Errorf("got %v", got)
		}
	})
}

// expectRest sees that a message comes to rest after a few writes of the store.
func expectRest(t *testing.T, d *testkit.Disk, s *mqtttest.Server) {
	t.Helper()
	before := d.Syncs.Load()
	resume := d.Stop()
	go func() { _ = s.Publish("a/t", []byte("x"), false, 1) }() //arch:ok ends when the store goes on
	for range 50 {
		synctest.Wait()
		d.Step()
	}
	synctest.Wait()
	if n := d.Syncs.Load() - before; n > 3 {
		t.Errorf("the store was synced %d times for one message", n)
	}
	d.Fail(kv.ErrNoSpace)
	resume()
}

// A message that the only connected member may not have stays with one that is away.
func TestSharedMessagesAreNotMovedNeedlessly(t *testing.T) {
	for _, denied := range []bool{false, true} { // false: a control
		t.Run(fmt.Sprint("denied ", denied), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, rules := testkit.NewDisk(), new(testkit.ChangingRules)
				s := d.NewServer(t, nil, rules)
				const shared = "$share/g/a/t"
				testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "one"), shared, 1)
				testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "two"), shared, 1)
				if denied {
					testkit.Dial(t, s, packets.V5, "connected").Subscribe(shared, 1)
					rules.Denied.Store(true)
					s.RecheckAccess()
				}
				testkit.Advance(time.Second)
				expectRest(t, d, s)
			})
		})
	}
}

// The same where part of the queue was read to make room in it.
func TestSharedMessagesAreNotMovedNeedlesslyFromAFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, rules := testkit.NewDisk(), new(testkit.ChangingRules)
		o := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 5, QueuePolicy: mqtt.DropOldest}}
		s := d.NewServer(t, o, rules)
		const shared = "$share/g/a/t"
		testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "away"), shared, 1)
		for range 6 {
			testkit.Publish(t, s, "a/t", "x", 1, false)
		}
		synctest.Wait() // otherwise a message could move ahead of the SUBACK
		testkit.Dial(t, s, packets.V5, "connected").Subscribe(shared, 1)
		rules.Denied.Store(true)
		s.RecheckAccess()
		testkit.Advance(time.Second)
		expectRest(t, d, s)
	})
}

// Moves that a full store has refused are repeated once it has space, and only rarely until then.
func TestRefusedMovesAreRetried(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		leaves := sc.ConnectDurable("leaves")
		leaves.Subscribe(testkit.SharedFilter, 1)
		sc.MustPublish("t", "m", 1)
		testkit.ExpectPublish(t, leaves, "m")
		stays := sc.ConnectDurable("stays")
		stays.Subscribe(testkit.SharedFilter, 1)
		testkit.Advance(time.Second)
		sc.Fail(kv.ErrNoSpace)
		before := sc.Syncs.Load()
		leaves.Close()
		testkit.Advance(22 * time.Second)
		if n := sc.Syncs.Load() - before; n > 15 {
			t.Errorf("%d attempts to write to the full store", n)
		}
		stays.Ping()
		sc.Fail(nil)
		testkit.Advance(10 * time.Second)
		testkit.ExpectMessages(t, stays, "m")
		sc.Expect("leaves")
	})
}
