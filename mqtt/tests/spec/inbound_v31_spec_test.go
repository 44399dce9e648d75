package spec

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// MQTT 3.1 lets requests be repeated with DUP, which later versions refuse.
// [MQTT31-2.1-1]
func TestDupOfRequestsIn31(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t)
		got := testkit.Exchange(t, s, testkit.Encode(t, packets.V31, testkit.CleanConnect(packets.V31, "c")),
			pk(0x8a, raw(0, 1), text("t"), raw(2)),
			testkit.Encode(t, packets.V31, &packets.Publish{Topic: "u", QoS: 2, PacketID: 7}),
			pk(0x6a, raw(0, 7)),
			pk(0xaa, raw(0, 2), text("t")),
			pk(0xe0))
		want := slices.Concat(pk(0x20, raw(0, 0)), pk(0x90, raw(0, 1, 2)), pk(0x50, raw(0, 7)), pk(0x70, raw(0, 7)), pk(0xb0, raw(0, 2)))
		if !bytes.Equal(got, want) {
			t.Errorf("the server sent % x, want % x", got, want)
		}
	})
}

// MQTT 3.1 gives the length of a CONNECT precedence over its flags.
// [MQTT31-3.1-14]
func TestLeftOutCredentialsIn31(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t)
		for _, payload := range [][]byte{text("c"), slices.Concat(text("c"), text("user"))} {
			raw := rawConnect{version: packets.V31, flags: 0xc2, payload: payload}
			if got := testkit.Exchange(t, s, raw.bytes(), pk(0xe0)); !bytes.Equal(got, []byte{0x20, 2, 0, 0}) {
				t.Errorf("answered by % x", got)
			}
		}
	})
}

// What waits for a client has an identifier of the server's, which the client may
// use for its own requests at the same time.
// [MQTT31-2.4-1]
func TestIdentifiersOfBothDirectionsIn31(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t)
		c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V31, "c"))
		c.Subscribe("t", 1)
		testkit.Publish(t, s, "t", "1", 1, false)
		got := mqtttest.Expect[*packets.Publish](c)
		c.Send(&packets.Publish{Topic: "t", Payload: []byte("2"), QoS: 2, PacketID: got.PacketID})
		mqtttest.Expect[*packets.Publish](c)
		if ack := mqtttest.Expect[*packets.Pubrec](c); ack.PacketID != got.PacketID {
			t.Errorf("PUBREC %d, want %d", ack.PacketID, got.PacketID)
		}
		synctest.Wait()
		if n := s.Stats().Inflight; n != 2 {
			t.Errorf("%d messages are in flight, want 2", n)
		}
	})
}

// unreadable lets nobody subscribe to "secret".
type unreadable struct{}

func (unreadable) OnACLCheck(_ *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	if topic == "secret" && !write {
		return mqtt.Deny, nil
	}
	return mqtt.Pass, nil
}

// MQTT 3.1 has no word for a refusal: it is answered as a subscription would be,
// and nothing is delivered.
// [MQTT31-3.8-1] [MQTT31-3.8-3]
func TestSubackIn31(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t, unreadable{})
		c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V31, "c"))
		c.Send(&packets.Subscribe{PacketID: 300, Subscriptions: []packets.Subscription{
			{Filter: "a", QoS: 2}, {Filter: "secret", QoS: 1}, {Filter: "b"}, {Filter: "a/#/b", QoS: 2},
		}})
		ack := mqtttest.Expect[*packets.Suback](c)
		if ack.PacketID != 300 || !slices.Equal(ack.Codes, []packets.Code{2, 1, 0, 2}) {
			t.Errorf("SUBACK %d with %v", ack.PacketID, ack.Codes)
		}
		testkit.Publish(t, s, "secret", "x", 1, false)
		testkit.Publish(t, s, "b", "x", 1, false)
		testkit.WantMessage(t, c, "b", "x")
		if n := s.Stats().Refused[packets.ErrNotAuthorized.String()]; n != 1 {
			t.Errorf("%d refusals are counted, want 1", n)
		}
	})
}

// A subscription that could not be stored is not answered, since the answer would
// have to be that it is made.
func TestSubscribeIn31WhenTheStoreIsDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V31)
		c := sc.ConnectDurable("c")
		sc.FailNow(testkit.ErrDisk)
		c.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "a", QoS: 1}}})
		testkit.ExpectUnanswered(t, c)
	})
}

// [MQTT31-3.8-2]
func TestGrantedQoSIn31(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t)
	for granted := range byte(3) {
		c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V31, "c"))
		c.Subscribe("t", granted)
		for published := range byte(3) {
			testkit.Publish(t, s, "t", "x", published, false)
			if got := c.Message(); got.QoS != min(granted, published) {
				t.Errorf("published with QoS %d, granted %d, got %d", published, granted, got.QoS)
			}
		}
	}
}

// [MQTT31-3.10-1] [MQTT31-3.10-2] [MQTT31-3.12-1]
func TestUnsubscribeIn31(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t)
	c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V31, "c"))
	c.Subscribe("a/+", 0)
	for i, filter := range []string{"a/b", "A/+", "a/+ ", "none"} {
		c.Send(&packets.Unsubscribe{PacketID: uint16(i + 1), Filters: []string{filter}})
		if ack := mqtttest.Expect[*packets.Unsuback](c); int(ack.PacketID) != i+1 {
			t.Errorf("UNSUBACK %d, want %d", ack.PacketID, i+1)
		}
		testkit.Publish(t, s, "a/b", filter, 0, false)
		testkit.WantMessage(t, c, "a/b", filter)
	}
	c.Send(&packets.Unsubscribe{PacketID: 9, Filters: []string{"a/+"}})
	mqtttest.Expect[*packets.Unsuback](c)
	testkit.Publish(t, s, "a/b", "x", 0, false)
	c.Send(&packets.Pingreq{})
	mqtttest.Expect[*packets.Pingresp](c)
}

// [MQTT31-2.1-6]
func TestRetainedMessageOf31OutlivesTheServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := testkit.NewDisk()
		pub := testkit.Dial(t, d.NewServer(t, nil), packets.V31, "pub")
		pub.Publish("t", "kept", 1, true)
		c := testkit.Dial(t, d.NewServer(t, nil), packets.V31, "c")
		c.Subscribe("t", 1)
		if got := c.Message(); string(got.Payload) != "kept" || !got.Retain {
			t.Errorf("got %q, RETAIN %v", got.Payload, got.Retain)
		}
	})
}
