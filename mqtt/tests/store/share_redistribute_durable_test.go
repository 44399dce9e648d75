package store

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// What waits for a member of a shared subscription that cannot take it goes to one that can.

// A message of QoS 1 is sent before it is stored: the connection may end in between.
func TestSharedMessageSentBeforeItIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		leaves := sc.ConnectDurable("leaves")
		leaves.Subscribe(testkit.SharedFilter, 1)
		pub := sc.ConnectClean("pub")
		synctest.Wait()
		resume := sc.Stop()
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("one"), QoS: 1, PacketID: 1})
		testkit.ExpectPublish(t, leaves, "one")
		stays := sc.ConnectClean("stays")
		stays.Subscribe(testkit.SharedFilter, 1)
		leaves.Close()
		synctest.Wait()
		resume()
		mqtttest.Expect[*packets.Puback](pub)
		testkit.ExpectMessages(t, stays, "one")
	})
}

// A message that a member may not have any more is moved in one transaction: on a full disk
// it must not be removed first.
func TestSharedMessageDeniedOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := testkit.NewSecrecy(false)
		sc := testkit.NewScenario(t, packets.V5, h)
		_, pub := sc.BusyMember("denied", "$share/g/secret/#", 1)
		pub.Publish("secret/1", "shared", 1, false)
		sc.Offline("boss", "$share/g/secret/#", 1)
		testkit.Advance(time.Second)
		sc.Fail(kv.ErrNoSpace)
		h.On.Store(true)
		sc.RecheckAccess()
		testkit.Advance(time.Second)
		sc.Crash(h)
		sc.Fail(nil)
		h.On.Store(false)
		got := unacknowledged(sc.ConnectDurable("boss"))
		got["shared"] += unacknowledged(sc.ConnectDurable("denied"))["shared"]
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
		sc := testkit.NewScenario(t, packets.V5, oneTopicEach{})
		sc.Offline("away", "$share/g/t/#", 1)
		a := sc.ConnectLimited("a", 1)
		a.Subscribe("own/a", 1)
		a.Subscribe("$share/g/t/#", 1)
		a.Close()
		pub := sc.ConnectClean("pub")
		testkit.PublishMany(t, pub, "own/a", "m", 700, 1)
		testkit.PublishMany(t, pub, "t/a", "for a", 10, 1)
		pub.Publish("t/b", "for b", 1, false)
		sc.ConnectLimited("a", 1)
		b := sc.ConnectDurable("b")
		synctest.Wait() // nobody looks for another member any more: the message might come before the SUBACK
		b.Subscribe("$share/g/t/#", 1)
		testkit.ExpectMessages(t, b, "for b")
	})
}

// Rules that change may let a connected member have what waits.
func TestSharedMessagesAllowedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := testkit.NewSecrecy(true)
		sc := testkit.NewScenario(t, packets.V5, h)
		sc.Offline("boss", "$share/g/secret/#", 1)
		c := sc.ConnectDurable("c")
		c.Subscribe("$share/g/secret/#", 1)
		sc.MustPublish("secret/1", "shared", 1)
		testkit.Advance(time.Second)
		c.Ping() // it may not have it
		h.On.Store(false)
		sc.RecheckAccess()
		testkit.ExpectMessages(t, c, "shared")
	})
}

// A message that has expired keeps nobody from those behind it.
func TestSharedMessagesBehindAnExpiredOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("away", testkit.SharedFilter, 1)
		pub := sc.ConnectClean("pub")
		short := &packets.Publish{Topic: "t", Payload: []byte("short"), QoS: 1, PacketID: 1}
		short.Properties.MessageExpiryInterval = 1
		pub.Send(short)
		mqtttest.Expect[*packets.Puback](pub)
		pub.Publish("t", "long", 1, false)
		testkit.Advance(2 * time.Second)
		c := sc.ConnectDurable("c")
		c.Subscribe(testkit.SharedFilter, 1)
		testkit.ExpectMessages(t, c, "long")
	})
}

func TestHandoverDoesNotReadTheBacklogOfAnotherGroup(t *testing.T) {
	t.Parallel()
	for name, strategy := range map[string]mqtt.ShareStrategy{"declaration": mqtt.RoundRobin, "join": mqtt.HashTopic} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{SharedStrategy: strategy})
				const other = "$share/other/x"
				sc.Offline("behind", other, 1)
				testkit.PublishMany(t, sc.ConnectClean("pub"), "x", "m", 1500, 1)
				if name == "declaration" {
					sc.ConnectLimited("behind", 1)
				}
				synctest.Wait()
				sc.ConnectLimited("stuck", 1).Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: other, QoS: 1}}})
				first, second := sc.ConnectClean("first"), sc.ConnectClean("second")
				first.Subscribe(testkit.SharedFilter, 1)
				testkit.Advance(5 * time.Second)
				synctest.Wait()

				before := sc.Scans.Load()
				if name == "join" {
					second.Subscribe(testkit.SharedFilter, 1)
				} else if _, err := sc.AddConsumerGroup("g", mqtt.ConsumerGroupOptions{Filter: "t", Order: mqtt.OrderByTopic}); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if n := sc.Scans.Load() - before; n > 0 {
					t.Errorf("the store was scanned %d times", n)
				}
			})
		})
	}
}
