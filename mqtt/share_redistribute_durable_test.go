package mqtt_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// What waits for a member of a shared subscription that cannot take it goes to one that can.

// A message of QoS 1 is sent before it is stored: the connection may end in between.
func TestSharedMessageSentBeforeItIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		leaves := sc.connect("leaves")
		leaves.Subscribe(sharedT, 1)
		pub := sc.connectClean("pub")
		synctest.Wait()
		resume := sc.stop()
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("one"), QoS: 1, PacketID: 1})
		expectPublish(t, leaves, "one")
		stays := sc.connectClean("stays")
		stays.Subscribe(sharedT, 1)
		leaves.Close()
		synctest.Wait()
		resume()
		mqtttest.Expect[*packets.Puback](pub)
		expectMessages(t, stays, "one")
	})
}

// A message that a member may not have any more is moved in one transaction: on a full disk
// it must not be removed first.
func TestSharedMessageDeniedOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newSecrecy(false)
		sc := newScenario(t, packets.V5, h)
		_, pub := sc.busyMember("denied", "$share/g/secret/#", 1)
		pub.Publish("secret/1", "shared", 1, false)
		sc.offline("boss", "$share/g/secret/#", 1)
		advance(time.Second)
		sc.fail(kv.ErrNoSpace)
		h.on.Store(true)
		sc.RecheckAccess()
		advance(time.Second)
		sc.crash(h)
		sc.fail(nil)
		h.on.Store(false)
		got := unacknowledged(sc.connect("boss"))
		got["shared"] += unacknowledged(sc.connect("denied"))["shared"]
		if got["shared"] != 1 {
			t.Errorf("it is there %d times after a crash, want 1", got["shared"])
		}
	})
}

// oneTopicEach lets clients named a and b have topics that end so.
type oneTopicEach struct{}

func (oneTopicEach) OnDeliveryCheck(cl *mqtt.Client, _ string) func(string) bool {
	if len(cl.ID()) != 1 {
		return nil
	}
	return func(topic string) bool { return strings.HasSuffix(topic, "/"+cl.ID()) }
}

// That the member for the first message is busy says nothing of the others.
func TestSharedMessagesBehindOneForABusyMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5, oneTopicEach{})
		sc.offline("away", "$share/g/t/#", 1)
		a := sc.connectLimited("a", 1)
		a.Subscribe("own/a", 1)
		a.Subscribe("$share/g/t/#", 1)
		a.Close()
		pub := sc.connectClean("pub")
		publishMany(t, pub, "own/a", "m", 700, 1)
		publishMany(t, pub, "t/a", "for a", 10, 1)
		pub.Publish("t/b", "for b", 1, false)
		sc.connectLimited("a", 1)
		b := sc.connect("b")
		synctest.Wait() // nobody looks for another member any more: the message might come before the SUBACK
		b.Subscribe("$share/g/t/#", 1)
		expectMessages(t, b, "for b")
	})
}

// Rules that change may let a connected member have what waits.
func TestSharedMessagesAllowedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newSecrecy(true)
		sc := newScenario(t, packets.V5, h)
		sc.offline("boss", "$share/g/secret/#", 1)
		c := sc.connect("c")
		c.Subscribe("$share/g/secret/#", 1)
		sc.publish("secret/1", "shared", 1)
		advance(time.Second)
		c.Ping() // it may not have it
		h.on.Store(false)
		sc.RecheckAccess()
		expectMessages(t, c, "shared")
	})
}

// A message that has expired keeps nobody from those behind it.
func TestSharedMessagesBehindAnExpiredOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		sc.offline("away", sharedT, 1)
		pub := sc.connectClean("pub")
		short := &packets.Publish{Topic: "t", Payload: []byte("short"), QoS: 1, PacketID: 1}
		short.Properties.MessageExpiryInterval = 1
		pub.Send(short)
		mqtttest.Expect[*packets.Puback](pub)
		pub.Publish("t", "long", 1, false)
		advance(2 * time.Second)
		c := sc.connect("c")
		c.Subscribe(sharedT, 1)
		expectMessages(t, c, "long")
	})
}

func TestHandoverDoesNotReadTheBacklogOfAnotherGroup(t *testing.T) {
	t.Parallel()
	for name, strategy := range map[string]mqtt.ShareStrategy{"declaration": mqtt.RoundRobin, "join": mqtt.HashTopic} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := newScenarioWith(t, packets.V5, &mqtt.Options{SharedStrategy: strategy})
				const other = "$share/other/x"
				sc.offline("behind", other, 1)
				publishMany(t, sc.connectClean("pub"), "x", "m", 1500, 1)
				if name == "declaration" {
					sc.connectLimited("behind", 1)
				}
				synctest.Wait()
				sc.connectLimited("stuck", 1).Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: other, QoS: 1}}})
				first, second := sc.connectClean("first"), sc.connectClean("second")
				first.Subscribe(sharedT, 1)
				advance(5 * time.Second)
				synctest.Wait()

				before := sc.scans.Load()
				if name == "join" {
					second.Subscribe(sharedT, 1)
				} else if _, err := sc.AddConsumerGroup("g", mqtt.ConsumerGroupOptions{Filter: "t", Order: mqtt.OrderByTopic}); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if n := sc.scans.Load() - before; n > 0 {
					t.Errorf("the store was scanned %d times", n)
				}
			})
		})
	}
}
