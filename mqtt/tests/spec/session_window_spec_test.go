package spec

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// [MQTT-4.9.0-1] [MQTT-4.9.0-2] [MQTT-4.9.0-3]
func TestReceiveMaximumOfTheClient(t *testing.T) {
	t.Parallel()
	_, c, pub := testkit.FlowServer(t, nil, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "c"), 2))
	testkit.PublishMany(t, pub, "t", "one ", 2, 1)
	testkit.PublishMany(t, pub, "t", "two ", 4, 2)
	ids := testkit.ExpectSequence(t, c, "PUBLISH one 0", "PUBLISH one 1") // and nothing more, but PINGRESP
	c.Subscribe("other", 1)
	pub.Send(&packets.Publish{Topic: "t", Payload: []byte("zero")})
	testkit.ExpectPublish(t, c, "zero") // QoS 0 needs no quota
	c.Publish("away", "own messages flow too", 2, false)
	c.Send(&packets.Puback{PacketID: ids[1]})
	two0 := testkit.ExpectPublish(t, c, "two 0")
	c.Ping()
	c.Send(&packets.Pubrec{PacketID: two0.PacketID}) // gives no quota back
	testkit.ExpectSequence(t, c, "PUBREL")
	c.Send(&packets.Pubcomp{PacketID: two0.PacketID})
	two1 := testkit.ExpectPublish(t, c, "two 1")
	c.Ping()
	c.Send(&packets.Pubrec{PacketID: two1.PacketID, Code: packets.ErrUnspecified}) // ends the flow
	two2 := testkit.ExpectPublish(t, c, "two 2")
	c.Ping()
	c.Send(&packets.Pubcomp{PacketID: two1.PacketID}, &packets.Puback{PacketID: 999}, &packets.Puback{PacketID: two2.PacketID}) // unknown or wrong: nothing
	c.Ping()
	c.Send(&packets.Puback{PacketID: ids[0], Code: packets.ErrUnspecified})
	testkit.ExpectPublish(t, c, "two 3")
	c.Ping()
}

// [MQTT-4.9.0-1] [MQTT-4.9.0-2]
// The server's own maximum holds where it is lower, and for 3.1.1.
func TestMaximumInflight(t *testing.T) {
	t.Parallel()
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		opts := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumInflight: 3}}
		_, c, pub := testkit.FlowServer(t, opts, testkit.WithReceiveMaximum(testkit.CleanConnect(v, "c"), 100))
		want := testkit.PublishMany(t, pub, "t", "m", 10, 1)
		testkit.ExpectSequence(t, c, "PUBLISH m0", "PUBLISH m1", "PUBLISH m2")
		c.Send(&packets.Puback{PacketID: 1}, &packets.Puback{PacketID: 2}, &packets.Puback{PacketID: 3})
		testkit.ExpectMessages(t, c, want[3:]...)
	})
}

// Of small messages as many may be in flight as may wait for the connection, in
// bytes; of large ones 1,024. The rest waits for acknowledgements.
func TestInflightBytes(t *testing.T) {
	t.Parallel()
	const pending = 256 << 10
	for size, want := range map[int]int{1: pending/(128+len("t")+1) + 1, 1000: 1024} {
		opts := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumClientWritesPending: pending, InitialInflight: 65535}}
		s, c, pub := testkit.FlowServer(t, opts, testkit.DurableConnect(packets.V5, "c"))
		payload := strings.Repeat("x", size)
		for range want {
			pub.Publish("t", payload, 1, false)
			testkit.ExpectPublish(t, c, payload)
		}
		pub.Publish("t", "later", 1, false)
		c.Ping()
		if got := s.Stats().Inflight; got != int64(want) {
			t.Errorf("%d messages of %d bytes are in flight, want %d", got, size, want)
		}
		c.Send(&packets.Puback{PacketID: 1})
		testkit.ExpectPublish(t, c, "later")
	}
}

// [MQTT-4.9.0-1] [MQTT-4.9.0-2]
// A new connection begins with its own quota, which resending uses up, and so
// do flows that wait for their PUBCOMP.
func TestReceiveMaximumAfterReconnect(t *testing.T) {
	t.Parallel()
	s, c, pub := testkit.FlowServer(t, nil, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "c"), 5))
	testkit.PublishMany(t, pub, "t", "m", 9, 2)
	ids := testkit.ExpectSequence(t, c, "PUBLISH m0", "PUBLISH m1", "PUBLISH m2", "PUBLISH m3", "PUBLISH m4")
	c.Send(&packets.Pubrec{PacketID: ids[1]}, &packets.Pubrec{PacketID: ids[0]})
	testkit.ExpectSequence(t, c, "PUBREL", "PUBREL")
	c.Close()
	c = mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "c"), 3))
	testkit.ExpectSequence(t, c, "PUBREL", "PUBREL", "PUBLISH m2 dup")
	c.Send(&packets.Pubcomp{PacketID: ids[0]})
	testkit.ExpectSequence(t, c, "PUBLISH m3 dup")
	c.Send(&packets.Pubcomp{PacketID: ids[1]})
	testkit.ExpectSequence(t, c, "PUBLISH m4 dup")
	c.Send(&packets.Pubrec{PacketID: ids[2]})
	testkit.ExpectSequence(t, c, "PUBREL")
	c.Send(&packets.Pubcomp{PacketID: ids[2]})
	testkit.ExpectSequence(t, c, "PUBLISH m5")
}

// [MQTT-4.9.0-2]
// An acknowledgement of a message that was not yet sent again on the new
// connection frees no quota: it had taken none.
func TestLateAcknowledgementGivesNoQuota(t *testing.T) {
	t.Parallel()
	s, c, pub := testkit.FlowServer(t, nil, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "c"), 4))
	testkit.PublishMany(t, pub, "t", "m", 8, 1)
	ids := testkit.ExpectSequence(t, c, "PUBLISH m0", "PUBLISH m1", "PUBLISH m2", "PUBLISH m3")
	c.Close()
	c = mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "c"), 1))
	testkit.ExpectSequence(t, c, "PUBLISH m0 dup")
	c.Send(&packets.Puback{PacketID: ids[1]}, &packets.Puback{PacketID: ids[2]})
	c.Ping()
	c.Send(&packets.Puback{PacketID: ids[0]})
	testkit.ExpectSequence(t, c, "PUBLISH m3 dup")
}
