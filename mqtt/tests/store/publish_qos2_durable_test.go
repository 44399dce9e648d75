package store

import (
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Nor is one forgotten whose acknowledgement waits for nothing [MQTT-4.3.3-10].
func TestPubrelTwiceWithATopicThatIsNotStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V311, &mqtt.Options{TopicDurability: []mqtt.TopicDurability{{Filter: "weak", Durability: mqtt.DurabilityNone}}})
		live := sc.ConnectClean("live")
		live.Subscribe("weak", 2)
		pub := sc.ConnectDurable("pub")
		pub.Send(&packets.Publish{Topic: "t", QoS: 2, PacketID: 7})
		mqtttest.Expect[*packets.Pubrec](pub)
		resume := sc.ReleaseTwice(pub, 7)
		pk := &packets.Publish{Topic: "weak", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub.Send(pk)
		synctest.Wait()
		resume()
		synctest.Wait()
		pub = sc.ConnectDurable("pub") // it has not seen the PUBREC
		pk.Dup = true
		pub.Send(pk)
		mqtttest.Expect[*packets.Pubrec](pub)
		testkit.ExpectMessages(t, live, "once")
	})
}

// A copy whose answer is due after the packet identifier was freed is answered all the same.
func TestDuplicateIsAnsweredAfterItsPubrel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V311)
		sc.Offline("sub", "t", 2)
		pub := sc.ConnectDurable("pub")
		synctest.Wait()
		resume := sc.Stop()
		pk := &packets.Publish{Topic: "t", Payload: []byte("once"), QoS: 2, PacketID: 7}
		pub.Send(pk)
		synctest.Wait()
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("another"), QoS: 1, PacketID: 8})
		pk.Dup = true
		pub.Send(pk)
		synctest.Wait()
		sc.Step()
		mqtttest.Expect[*packets.Pubrec](pub)
		pub.Send(&packets.Pubrel{PacketID: 7})
		synctest.Wait()
		resume()
		mqtttest.Expect[*packets.Puback](pub)
		mqtttest.Expect[*packets.Pubrec](pub)
		mqtttest.Expect[*packets.Pubcomp](pub)
		pub.Ping()
	})
}
