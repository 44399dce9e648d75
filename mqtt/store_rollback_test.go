package mqtt_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

var errDisk = errors.New("input/output error")

// failUnmended lets the disk fail once more right after the server has mended what
// it stores: it does not do so again for some seconds.
func (d *disk) failUnmended(t *testing.T, s *mqtttest.Server, fail func(error)) {
	t.Helper()
	d.failNow(t, s, errDisk)
	d.fail(nil)
	advance(time.Second)
	fail(errDisk)
}

// A QoS 2 message of unknown outcome leaves the store whole: if its packet
// identifier stayed behind alone, the copy that its publisher sends after a crash
// would be swallowed [MQTT-4.3.3-10].
func TestUnknownOutcomeIsRolledBackAtomically(t *testing.T) {
	for _, mends := range []bool{false, true} {
		for _, copied := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				sc := newScenario(t, packets.V5)
				sc.offline("sub", "#", 2)
				pub := sc.connect("pub")
				sc.failUnmended(sc.failUnsure)
				message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
				pub.Send(message)
				expectUnanswered(t, pub)
				sc.fail(nil)
				advance(time.Second)
				message.Dup = true
				if copied {
					pub = sc.connect("pub")
					pub.Send(message)
					mqtttest.Expect[*packets.Pubrec](pub)
				}
				sc.publish("other", "other", 2)
				if mends {
					advance(10 * time.Second)
				}
				sc.crash()
				pub = sc.connect("pub")
				pub.Send(message)
				mqtttest.Expect[*packets.Pubrec](pub)
				got := receiveMessages(t, sc.connect("sub"), 2)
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
		d, held := newDisk(), make(chan struct{})
		s := d.serve(t, nil, fnPublish(func(c *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			if c.ID() == "pub" {
				<-held
			}
			return pk, nil
		}))
		defer close(held) // the server cannot close before
		offline(t, s, durableConnect(packets.V5, "sub"), "t", 2)
		pub := dial(t, s, packets.V5, "pub")
		d.failUnmended(t, s, func(err error) { d.failNow(t, s, err) })
		d.fail(nil)
		advance(time.Second)
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub.Send(message)
		advance(10 * time.Second) // mends
		s = d.serve(t, nil)
		message.Dup = true
		pub = dial(t, s, packets.V5, "pub")
		pub.Send(message)
		mqtttest.Expect[*packets.Pubrec](pub)
		expectMessages(t, dial(t, s, packets.V5, "sub"), "once")
	})
}

// Mending does not forget a packet identifier whose message is on its way to the
// store: it is there when both are.
func TestRepairKeepsThePacketIDOfAPendingMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		sc.offline("sub", "t", 2)
		pub := sc.connect("pub")
		sc.failUnmended(sc.failNow)
		sc.fail(nil)
		advance(time.Second)
		resume := sc.stop()
		message := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub.Send(message)
		advance(10 * time.Second) // mends
		resume()
		mqtttest.Expect[*packets.Pubrec](pub)
		sc.crash()
		message.Dup = true
		pub = sc.connect("pub")
		pub.Send(message)
		mqtttest.Expect[*packets.Pubrec](pub)
		sc.expect("sub", "once")
	})
}

// A QoS 2 message that is refused while the store may have an earlier copy of it
// ends the connection: after a refusal its packet identifier could come to mean
// another message, which would be taken for that copy.
func TestRefusalsWhileACopyHasAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, refuse := newDisk(), false
		hold, release := holdPuback(6)
		s := d.serve(t, nil, hold, fnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			if refuse {
				return pk, packets.ErrNotAuthorized
			}
			return pk, nil
		}))
		offline(t, s, durableConnect(packets.V5, "sub"), "t", 2)
		pub, other := dial(t, s, packets.V5, "pub"), mqtttest.Dial(t, s, cleanConnect(packets.V5, "other"))
		d.failUnmended(t, s, d.failUnsure)
		message := &packets.Publish{Topic: "t", Payload: []byte("first"), QoS: 2, PacketID: 7}
		pub.Send(message)
		expectUnanswered(t, pub)
		other.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: 6}) // nothing that is done is known until release
		synctest.Wait()
		d.fail(nil)
		advance(time.Second)
		refuse = true
		pub = dial(t, s, packets.V5, "pub")
		message.Dup = true
		pub.Send(message)
		for _, pk := range pub.ReceiveUntilClosed() {
			if pk.Type() != packets.TypeDisconnect {
				t.Errorf("got %s", pk.Type())
			}
		}
		release()
		synctest.Wait()
		pub = dial(t, s, packets.V5, "pub")
		pub.Send(message)
		if rec := mqtttest.Expect[*packets.Pubrec](pub); rec.Code != packets.ErrNotAuthorized {
			t.Errorf("PUBREC %v", rec.Code)
		}
		refuse = false
		s = d.serve(t, nil)
		pub = dial(t, s, packets.V5, "pub")
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("second"), QoS: 2, PacketID: 7})
		mqtttest.Expect[*packets.Pubrec](pub)
		expectMessages(t, dial(t, s, packets.V5, "sub"), "second")
	})
}

// What has an unknown outcome leaves the store before a later message enters it: a
// crash would have it come after that [MQTT-4.6.0-5].
func TestUnknownOutcomeIsRolledBackBeforeLaterMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		sc.offline("sub", "t", 1)
		sc.failUnmended(sc.failUnsure)
		if sc.Publish("t", []byte("first"), false, 1) == nil {
			t.Error("it was stored")
		}
		sc.fail(nil)
		advance(time.Second)
		sc.publish("t", "second", 1)
		sc.expect("sub", "second")
		advance(100 * time.Millisecond) // its PUBACK is stored
		sc.crash()
		sc.publish("t", "third", 1)
		sc.expect("sub", "third")
	})
}

// While the store may have a message that is refused, and that a crash would bring
// back, what came after it is not sent [MQTT-4.6.0-6].
func TestNothingOvertakesAMessageThatACrashMayRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		hold, release := holdPuback(6)
		s := d.serve(t, nil, hold, fnRetain(func(*mqtt.Client, *packets.Publish, int64) {
			<-time.After(100 * time.Millisecond) // the retained message is refused, not those in queues
			d.fail(nil)
		}))
		sub := dial(t, s, packets.V5, "sub")
		sub.Subscribe("t", 1)
		sub.Close()
		synctest.Wait()
		other := mqtttest.Dial(t, s, cleanConnect(packets.V5, "other"))
		other.Send(&packets.Publish{Topic: "t", Payload: []byte("zeroth"), QoS: 1, PacketID: 6})
		synctest.Wait()
		pub := mqtttest.Dial(t, s, cleanConnect(packets.V5, "pub"))
		d.fail(kv.ErrNoSpace)
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("first"), QoS: 1, PacketID: 7, Retain: true})
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("second"), QoS: 1, PacketID: 8})
		advance(time.Second)
		sub = dial(t, s, packets.V5, "sub")
		resume := d.stop()
		release()
		synctest.Wait()
		sub.Send(&packets.Puback{PacketID: expectPublish(t, sub, "zeroth").PacketID})
		sub.Ping() // and the second waits
		resume()
		expectMessages(t, sub, "second")
		advance(time.Second)
		expectMessages(t, dial(t, d.serve(t, nil), packets.V5, "sub"))
	})
}

// A message that has expired before its commit fails takes no other with it.
func TestAnExpiredMessageThatCannotBeStored(t *testing.T) {
	for _, expires := range []bool{false, true} { // false: a control
		t.Run(fmt.Sprint("expires ", expires), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := newScenarioWith(t, packets.V5, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 2}})
				sub := sc.connectLimited("sub", 1)
				sub.Subscribe("t", 1)
				pub := sc.connectClean("pub")
				pub.Publish("t", "in flight", 1, false)
				expectPublish(t, sub, "in flight")
				pub.Publish("t", "acknowledged", 1, false)
				advance(time.Second)
				resume := sc.stop()
				short := &packets.Publish{Topic: "t", Payload: []byte("short"), QoS: 1, PacketID: 100}
				if expires {
					short.Properties.MessageExpiryInterval = 1
				}
				pub.Send(short)
				advance(2 * time.Second)
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("last"), QoS: 1, PacketID: 101})
				synctest.Wait()
				sub.Close()
				synctest.Wait()
				sc.fail(errDisk)
				resume()
				synctest.Wait()
				sc.fail(nil)
				advance(time.Minute)
				sub = sc.connect("sub")
				got := unacknowledged(sub)
				pub.Publish("t", "next", 1, false)
				for payload, n := range unacknowledged(sub) {
					got[payload] += n
				}
				if got["acknowledged"] != 1 || got["next"] != 1 {
					t.Errorf("got %v, %+v", got, sc.Stats().Deliveries)
				}
				sc.failNow(errDisk)
				sc.fail(nil)
				advance(2 * time.Minute) // mends
				sc.crash()
				if got := unacknowledged(sc.connect("sub")); got["acknowledged"] != 1 {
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
		sc := newScenario(t, packets.V311)
		connect := func() *mqtttest.Client {
			return mqtttest.Dial(t, sc.Server, withReceiveMaximum(durableConnect(packets.V5, "sub"), 1))
		}
		sub := connect()
		sub.Subscribe("t", 1)
		pub := sc.connect("pub")
		synctest.Wait()
		resume := sc.stop()
		message := &packets.Publish{Topic: "t", Payload: []byte("resent"), QoS: 1, PacketID: 7}
		pub.Send(message)
		isPublish(t, mqtttest.Expect[*packets.Publish](sub), "resent", 1, false)
		sc.fail(errDisk)
		resume()
		expectUnanswered(t, pub)
		sc.fail(nil)
		advance(time.Second)
		sc.publish("t", "other", 1)
		pub = sc.connect("pub")
		message.Dup = true
		pub.Send(message)
		if ack := mqtttest.Expect[*packets.Puback](pub); ack.Code.Failed() {
			t.Fatalf("PUBACK %v", ack.Code)
		}
		isPublish(t, mqtttest.Expect[*packets.Publish](connect()), "resent", 1, true) // the first copy, from memory

		sc.crash()
		sub = connect()
		other := mqtttest.Expect[*packets.Publish](sub)
		isPublish(t, other, "other", 2, true)
		synctest.Wait()
		sub.Ping() // the window is full
		sub.Send(&packets.Puback{PacketID: other.PacketID})
		expectMessages(t, sub, "resent")
	})
}
