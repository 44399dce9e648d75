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

// A QoS 2 message of unknown outcome leaves the store whole: if its packet
// identifier stayed behind alone, the copy that its publisher sends after a crash
// would be swallowed [MQTT-4.3.3-10].
func TestUnknownOutcomeIsRolledBackAtomically(t *testing.T) {
	for _, mends := range []bool{false, true} {
		for _, copied := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5)
				sc.Offline("sub", "#", 2)
				pub := sc.ConnectDurable("pub")
				sc.FailBeforeRepair(sc.FailUnsure)
				message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
				pub.Send(message)
				testkit.ExpectUnanswered(t, pub)
				sc.Fail(nil)
				testkit.Advance(time.Second)
				message.Dup = true
				if copied {
					pub = sc.ConnectDurable("pub")
					pub.Send(message)
					mqtttest.Expect[*packets.Pubrec](pub)
				}
				sc.MustPublish("other", "other", 2)
				if mends {
					testkit.Advance(10 * time.Second)
				}
				sc.Crash()
				pub = sc.ConnectDurable("pub")
				pub.Send(message)
				mqtttest.Expect[*packets.Pubrec](pub)
				got := testkit.ReceiveMessages(t, sc.ConnectDurable("sub"), 2)
				if want := "once"; got[0] != want && got[1] != want || got[0] == got[1] {
					t.Errorf("mended %v, copied %v: got %q", mends, copied, got)
				}
			})
		}
	}
}

// What is written again after a failure does not have the packet identifier of a
// message that is still on its way: a crash would leave it alone in the store.
func TestRepairDoesNotStoreAPacketIDBeforeItsMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, held := testkit.NewDisk(), make(chan struct{})
		s := d.NewServer(t, nil, testkit.FnPublish(func(c *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			if c.ID() == "pub" {
				<-held
			}
			return pk, nil
		}))
		defer close(held) // the server cannot close before
		testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "sub"), "t", 2)
		pub := testkit.Dial(t, s, packets.V5, "pub")
		d.FailUnmended(t, s, func(err error) { d.FailNow(t, s, err) })
		d.Fail(nil)
		testkit.Advance(time.Second)
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub.Send(message)
		testkit.Advance(10 * time.Second) // mends
		s = d.NewServer(t, nil)
		message.Dup = true
		pub = testkit.Dial(t, s, packets.V5, "pub")
		pub.Send(message)
		mqtttest.Expect[*packets.Pubrec](pub)
		testkit.ExpectMessages(t, testkit.Dial(t, s, packets.V5, "sub"), "once")
	})
}

// Mending does not forget a packet identifier whose message is on its way to the
// store: it is there when both are.
func TestRepairKeepsThePacketIDOfAPendingMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 2)
		pub := sc.ConnectDurable("pub")
		sc.FailBeforeRepair(sc.FailNow)
		sc.Fail(nil)
		testkit.Advance(time.Second)
		resume := sc.Stop()
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub.Send(message)
		testkit.Advance(10 * time.Second) // mends
		resume()
		mqtttest.Expect[*packets.Pubrec](pub)
		sc.Crash()
		message.Dup = true
		pub = sc.ConnectDurable("pub")
		pub.Send(message)
		mqtttest.Expect[*packets.Pubrec](pub)
		sc.Expect("sub", "once")
	})
}

// A QoS 2 message that is refused while the store may have an earlier copy of it
// ends the connection: after a refusal its packet identifier could come to mean
// another message, which would be taken for that copy.
func TestRefusalsWhileACopyHasAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, refuse := testkit.NewDisk(), false
		hold, release := holdPuback(6)
		s := d.NewServer(t, nil, hold, testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			if refuse {
				return pk, packets.ErrNotAuthorized
			}
			return pk, nil
		}))
		testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "sub"), "t", 2)
		pub, other := testkit.Dial(t, s, packets.V5, "pub"), mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "other"))
		d.FailUnmended(t, s, d.FailUnsure)
		message := &packets.Publish{Topic: "t", Payload: []byte("first"), QoS: 2, PacketID: 7}
		pub.Send(message)
		testkit.ExpectUnanswered(t, pub)
		other.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: 6}) // nothing that is done is known until release
		synctest.Wait()
		d.Fail(nil)
		testkit.Advance(time.Second)
		refuse = true
		pub = testkit.Dial(t, s, packets.V5, "pub")
		message.Dup = true
		pub.Send(message)
		for _, pk := range pub.ReceiveUntilClosed() {
			if pk.Type() != packets.TypeDisconnect {
				t.Errorf("got %s", pk.Type())
			}
		}
		release()
		synctest.Wait()
		pub = testkit.Dial(t, s, packets.V5, "pub")
		pub.Send(message)
		if rec := mqtttest.Expect[*packets.Pubrec](pub); rec.Code != packets.ErrNotAuthorized {
			t.Errorf("PUBREC %v", rec.Code)
		}
		refuse = false
		s = d.NewServer(t, nil)
		pub = testkit.Dial(t, s, packets.V5, "pub")
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("second"), QoS: 2, PacketID: 7})
		mqtttest.Expect[*packets.Pubrec](pub)
		testkit.ExpectMessages(t, testkit.Dial(t, s, packets.V5, "sub"), "second")
	})
}

// What has an unknown outcome leaves the store before a later message enters it: a
// crash would have it come after that [MQTT-4.6.0-5].
func TestUnknownOutcomeIsRolledBackBeforeLaterMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("sub", "t", 1)
		sc.FailBeforeRepair(sc.FailUnsure)
		if sc.Publish("t", []byte("first"), false, 1) == nil {
			t.Error("it was stored")
		}
		sc.Fail(nil)
		testkit.Advance(time.Second)
		sc.MustPublish("t", "second", 1)
		sc.Expect("sub", "second")
		testkit.Advance(100 * time.Millisecond) // its PUBACK is stored
		sc.Crash()
		sc.MustPublish("t", "third", 1)
		sc.Expect("sub", "third")
	})
}

// While the store may have a message that is refused, and that a crash would bring
// back, what came after it is not sent [MQTT-4.6.0-6].
func TestNothingOvertakesAMessageThatACrashMayRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := testkit.NewDisk()
		hold, release := holdPuback(6)
		s := d.NewServer(t, nil, hold, testkit.FnRetain(func(*mqtt.Client, *packets.Publish, int64) {
			<-time.After(100 * time.Millisecond) // the retained message is refused, not those in queues
			d.Fail(nil)
		}))
		sub := testkit.Dial(t, s, packets.V5, "sub")
		sub.Subscribe("t", 1)
		sub.Close()
		synctest.Wait()
		other := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "other"))
		other.Send(&packets.Publish{Topic: "t", Payload: []byte("zeroth"), QoS: 1, PacketID: 6})
		synctest.Wait()
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub"))
		d.Fail(kv.ErrNoSpace)
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("first"), QoS: 1, PacketID: 7, Retain: true})
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("second"), QoS: 1, PacketID: 8})
		testkit.Advance(time.Second)
		sub = testkit.Dial(t, s, packets.V5, "sub")
		resume := d.Stop()
		release()
		synctest.Wait()
		sub.Send(&packets.Puback{PacketID: testkit.ExpectPublish(t, sub, "zeroth").PacketID})
		sub.Ping() // and the second waits
		resume()
		testkit.ExpectMessages(t, sub, "second")
		testkit.Advance(time.Second)
		testkit.ExpectMessages(t, testkit.Dial(t, d.NewServer(t, nil), packets.V5, "sub"))
	})
}

// A message that has expired before its commit fails takes no other with it.
func TestAnExpiredMessageThatCannotBeStored(t *testing.T) {
	for _, expires := range []bool{false, true} { // false: a control
		t.Run(fmt.Sprint("expires ", expires), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 2}})
				sub := sc.ConnectLimited("sub", 1)
				sub.Subscribe("t", 1)
				pub := sc.ConnectClean("pub")
				pub.Publish("t", "in flight", 1, false)
				testkit.ExpectPublish(t, sub, "in flight")
				pub.Publish("t", "acknowledged", 1, false)
				testkit.Advance(time.Second)
				resume := sc.Stop()
				short := &packets.Publish{Topic: "t", Payload: []byte("short"), QoS: 1, PacketID: 100}
				if expires {
					short.Properties.MessageExpiryInterval = 1
				}
				pub.Send(short)
				testkit.Advance(2 * time.Second)
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("last"), QoS: 1, PacketID: 101})
				synctest.Wait()
				sub.Close()
				synctest.Wait()
				sc.Fail(testkit.ErrDisk)
				resume()
				synctest.Wait()
				sc.Fail(nil)
				testkit.Advance(time.Minute)
				sub = sc.ConnectDurable("sub")
				got := unacknowledged(sub)
				pub.Publish("t", "next", 1, false)
				for payload, n := range unacknowledged(sub) {
					got[payload] += n
				}
				if got["acknowledged"] != 1 || got["next"] != 1 {
					t.Errorf("got %v, %+v", got, sc.Stats().Deliveries)
				}
				sc.FailNow(testkit.ErrDisk)
				sc.Fail(nil)
				testkit.Advance(2 * time.Minute) // mends
				sc.Crash()
				if got := unacknowledged(sc.ConnectDurable("sub")); got["acknowledged"] != 1 {
					t.Errorf("after a restart %v", got)
				}
			})
		})
	}
}

// A QoS 1 message is sent before it is stored. If its commit fails, the copy that its publisher resends joins
// the end of the queue. After a crash only that copy is left, and it waits for room in the window.
func TestResentCopyIsQueuedAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V311)
		connect := func() *mqtttest.Client {
			return mqtttest.Dial(t, sc.Server, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "sub"), 1))
		}
		sub := connect()
		sub.Subscribe("t", 1)
		pub := sc.ConnectDurable("pub")
		synctest.Wait()
		resume := sc.Stop()
		message := &packets.Publish{Topic: "t", Payload: []byte("resent"), QoS: 1, PacketID: 7}
		pub.Send(message)
		testkit.IsPublish(t, mqtttest.Expect[*packets.Publish](sub), "resent", 1, false)
		sc.Fail(testkit.ErrDisk)
		resume()
		testkit.ExpectUnanswered(t, pub)
		sc.Fail(nil)
		testkit.Advance(time.Second)
		sc.MustPublish("t", "other", 1)
		pub = sc.ConnectDurable("pub")
		message.Dup = true
		pub.Send(message)
		if ack := mqtttest.Expect[*packets.Puback](pub); ack.Code.Failed() {
			t.Fatalf("PUBACK %v", ack.Code)
		}
		testkit.IsPublish(t, mqtttest.Expect[*packets.Publish](connect()), "resent", 1, true) // the first copy, from memory

		sc.Crash()
		sub = connect()
		other := mqtttest.Expect[*packets.Publish](sub)
		testkit.IsPublish(t, other, "other", 2, true)
		synctest.Wait()
		sub.Ping() // the window is full
		sub.Send(&packets.Puback{PacketID: other.PacketID})
		testkit.ExpectMessages(t, sub, "resent")
	})
}
