package spec

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestPublishIsAnswered(t *testing.T) {
	// [MQTT31-3.3-1]
	// [MQTT-3.3.4-1] [MQTT-2.2.1-5] [MQTT-2.2.1-2]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		c := mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
		c.Send(&packets.Publish{Topic: "t", Payload: []byte("x")})
		c.Ping() // QoS 0 has no answer
		for _, id := range []uint16{1, 256, 65535} {
			c.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: id})
			if ack := mqtttest.Expect[*packets.Puback](c); ack.PacketID != id || ack.Code.Failed() {
				t.Errorf("PUBACK %+v, want identifier %d", ack, id)
			}
			c.Send(&packets.Publish{Topic: "t", QoS: 2, PacketID: id})
			if ack := mqtttest.Expect[*packets.Pubrec](c); ack.PacketID != id || ack.Code.Failed() {
				t.Errorf("PUBREC %+v, want identifier %d", ack, id)
			}
			c.Send(&packets.Pubrel{PacketID: id})
			if ack := mqtttest.Expect[*packets.Pubcomp](c); ack.PacketID != id || ack.Code.Failed() {
				t.Errorf("PUBCOMP %+v, want identifier %d", ack, id)
			}
			c.Ping() // one answer each
		}
	})
}

func TestRequestsAreAnswered(t *testing.T) {
	// [MQTT-2.2.1-6]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		c := mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
		for _, id := range []uint16{1, 256, 65535} {
			c.Send(&packets.Subscribe{PacketID: id, Subscriptions: []packets.Subscription{{Filter: "t"}}})
			if ack := mqtttest.Expect[*packets.Suback](c); ack.PacketID != id {
				t.Errorf("SUBACK of %d, want %d", ack.PacketID, id)
			}
			c.Send(&packets.Unsubscribe{PacketID: id, Filters: []string{"t"}})
			if ack := mqtttest.Expect[*packets.Unsuback](c); ack.PacketID != id {
				t.Errorf("UNSUBACK of %d, want %d", ack.PacketID, id)
			}
		}
	})
}

func TestAcknowledgementsOfMessages(t *testing.T) {
	// [MQTT31-3.6-1]
	// [MQTT-2.2.1-5] [MQTT-2.2.1-4]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
		sub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "sub"))
		sub.Subscribe("t", 2)
		seen := map[uint16]bool{}
		for i := range 50 {
			pub.Publish("t", fmt.Sprint(i), byte(1+i%2), false)
			got := mqtttest.Expect[*packets.Publish](sub)
			if got.PacketID == 0 || seen[got.PacketID] {
				t.Fatalf("packet identifier %d is not free", got.PacketID)
			}
			seen[got.PacketID] = true
			if got.QoS == 2 {
				sub.Send(&packets.Pubrec{PacketID: got.PacketID})
				if rel := mqtttest.Expect[*packets.Pubrel](sub); rel.PacketID != got.PacketID {
					t.Fatalf("PUBREL of %d, want %d", rel.PacketID, got.PacketID)
				}
			}
		}
	})
}

func TestQoS0IsBareOnTheWire(t *testing.T) {
	// [MQTT31-3.3-4]
	// [MQTT-2.2.1-2] [MQTT-2.2.2-1] [MQTT-3.3.1-2] [MQTT-3.3.2-1]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		pub, conn := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub")), s.Conn(t)
		c := mqtttest.NewClient(t, conn, v)
		c.Send(testkit.CleanConnect(v, "c"))
		mqtttest.Expect[*packets.Connack](c)
		c.Subscribe("t", 0)
		pub.Publish("t", "xyz", 0, false) // it goes on as it came
		pub.Publish("t", "xyz", 1, false) // it is lowered to the QoS granted
		synctest.Wait()
		got := testkit.FinishExchange(t, conn, testkit.Encode(t, v, &packets.Disconnect{}))
		want := pk(0x30, text("t"), []byte("xyz"))
		if v == packets.V5 {
			want = pk(0x30, text("t"), raw(0), []byte("xyz"))
		}
		if bytes.Count(got, want) != 2 {
			t.Errorf("the server sent % x, want % x in it twice", got, want)
		}
	})
}

func TestRedelivery(t *testing.T) {
	// [MQTT31-2.1-2] [MQTT31-4.2-1]
	// [MQTT-3.3.1-1] [MQTT-3.3.1-3]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
		sub := mqtttest.Dial(t, s, testkit.DurableConnect(v, "sub"))
		sub.Subscribe("t", 2)
		ids := map[string]uint16{}
		for _, payload := range []string{"1", "2"} {
			pub.Publish("t", payload, payload[0]-'0', false)
			got := mqtttest.Expect[*packets.Publish](sub)
			if got.Dup {
				t.Error("DUP at the first sending")
			}
			ids[string(got.Payload)] = got.PacketID
		}
		for range 2 {
			testkit.LoseConnection(sub)
			pub.Publish("t", "3", 1, false)
			sub = mqtttest.Dial(t, s, testkit.DurableConnect(v, "sub"))
			for _, payload := range []string{"1", "2"} {
				got := mqtttest.Expect[*packets.Publish](sub)
				if string(got.Payload) != payload || !got.Dup || got.PacketID != ids[payload] {
					t.Errorf("sent again: %q, DUP %v, identifier %d", got.Payload, got.Dup, got.PacketID)
				}
			}
			if got := testkit.WantMessage(t, sub, "t", "3"); got.Dup {
				t.Error("DUP at the first sending")
			}
		}
	})
}

func TestDupIsNotForwarded(t *testing.T) {
	// [MQTT31-3.3-5]
	// [MQTT-3.3.1-3]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		c := mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
		w := testkit.Watcher(t, s, "t")
		for qos := byte(1); qos < 3; qos++ {
			c.Send(&packets.Publish{Topic: "t", QoS: qos, PacketID: 5, Dup: true})
			if got := testkit.WantMessage(t, w, "t", ""); got.Dup || got.QoS != qos {
				t.Errorf("QoS %d came as QoS %d, DUP %v", qos, got.QoS, got.Dup)
			}
		}
	})
}

func TestTopicMatches(t *testing.T) {
	// [MQTT-3.3.2-3] [MQTT-1.5.4-3]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		filters := map[string][]string{
			"a/b": {"a/b"}, "a/+": {"a/b", "a/", "a/\ufeffc"}, "a/#": {"a", "a/b", "a/", "a/\ufeffc"}, "a/\ufeffc": {"a/\ufeffc"},
		}
		var topics []string
		for _, topic := range []string{"a", "a/b", "a/", "a/\ufeffc", "ab", "A/b", "/a/b"} {
			topics = append(topics, topic)
			for _, twice := range []byte{0, 1} {
				mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub")).Publish(topic, topic, twice, twice == 1)
			}
		}
		for filter, want := range filters {
			sub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "sub"))
			sub.Subscribe(filter, 0)
			var got []string
			for range want {
				m := sub.Message() // the retained ones
				got = append(got, m.Topic)
			}
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("%s: retained messages %q, want %q", filter, got, want)
			}
			pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
			for _, topic := range topics {
				pub.Publish(topic, topic, 1, false)
				if slices.Contains(want, topic) {
					testkit.WantMessage(t, sub, topic, topic)
				}
			}
			testkit.ExpectNothing(t, sub)
		}
	})
}

func TestPropertiesAreForwarded(t *testing.T) {
	// [MQTT-3.3.2-4] [MQTT-3.3.2-15] [MQTT-3.3.2-16] [MQTT-3.3.2-17] [MQTT-3.3.2-18] [MQTT-3.3.2-20]
	testkit.InVersions(t, testkit.Versions5, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		w := testkit.WatcherAs(t, s, "w", "t")
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
		user := []packets.UserProperty{{Key: "z", Value: ""}, {Key: "", Value: "a"}, {Key: "a", Value: "\ufeff1"}, {Key: "z", Value: "0"}, {Key: "z", Value: "0"}}
		zero := packets.Properties{}
		zero.Set(packets.PropPayloadFormatIndicator)
		for i, sent := range []packets.Properties{
			{PayloadFormatIndicator: 1},
			zero,
			{ContentType: "text/\u00e9"},
			{ResponseTopic: "re/ply"},
			{CorrelationData: []byte{0, 255, 0}},
			{User: user},
			{PayloadFormatIndicator: 1, ContentType: "c", ResponseTopic: "r", CorrelationData: []byte("d"), User: user},
		} {
			for qos := range byte(3) {
				pub.Send(&packets.Publish{Topic: "t", QoS: qos, PacketID: uint16(1 + 3*i + int(qos)), Properties: sent.Clone()})
				got := testkit.WantMessage(t, w, "t", "").Properties
				if got.Has(packets.PropPayloadFormatIndicator) != sent.Has(packets.PropPayloadFormatIndicator) ||
					got.PayloadFormatIndicator != sent.PayloadFormatIndicator || got.ContentType != sent.ContentType ||
					got.ResponseTopic != sent.ResponseTopic || !bytes.Equal(got.CorrelationData, sent.CorrelationData) ||
					!slices.Equal(got.User, sent.User) {
					t.Errorf("QoS %d: got %+v, want %+v", qos, got, sent)
				}
			}
		}
	})
}

func TestPropertiesStayInV5(t *testing.T) {
	testkit.InVersions(t, testkit.Versions3, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		sub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "sub"))
		sub.Subscribe("t", 2)
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub"))
		pub.Send(&packets.Publish{Topic: "t", Payload: []byte("x"), Properties: packets.Properties{ContentType: "c", TopicAlias: 1, MessageExpiryInterval: 9}})
		testkit.WantMessage(t, sub, "t", "x")
	})
}

func TestMaximumQoS(t *testing.T) {
	// [MQTT-3.2.2-9] [MQTT-3.2.2-10] [MQTT-3.2.2-11] [MQTT-3.2.2-12]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		for i, opts := range []*mqtt.Options{
			{Capabilities: mqtt.Capabilities{MaximumQos: mqtt.QoS0Only}},
			{Capabilities: mqtt.Capabilities{MaximumQos: 1}, ListenerMaximumQoS: map[string]byte{"other": 0}},
			{ListenerMaximumQoS: map[string]byte{"memory": 0}},
			{ListenerMaximumQoS: map[string]byte{"memory": 1}},
		} {
			maximum := i % 2
			s := mqtttest.NewServerWith(t, opts)
			sub := mqtttest.Dial(t, s, testkit.CleanConnect(v, "sub"))
			for qos := range byte(3) {
				if got := sub.Subscribe(fmt.Sprint("t/", qos), qos); got != packets.Code(min(qos, byte(maximum))) {
					t.Errorf("asked for QoS %d, granted %v", qos, got)
				}
			}
			for qos := range byte(3) {
				c := mqtttest.Dial(t, s, testkit.CleanConnect(v, "pub"))
				c.Send(&packets.Publish{Topic: "t/2", Payload: []byte("x"), QoS: qos, PacketID: uint16(qos)})
				switch {
				case int(qos) <= maximum:
					testkit.WantMessage(t, sub, "t/2", "x")
				case v == packets.V5:
					c.ExpectDisconnect(packets.ErrQoSNotSupported)
				default:
					c.ExpectClosed()
				}
				will := testkit.WithWill(testkit.CleanConnect(v, "w"), "x")
				will.Will.QoS = qos
				if c := mqtttest.DialRefused(t, s, will); c.Connack.Code.Failed() != (int(qos) > maximum) {
					t.Errorf("a will of QoS %d: %v", qos, c.Connack.Code)
				} else if c.Connack.Code.Failed() {
					if v == packets.V5 && c.Connack.Code != packets.ErrQoSNotSupported {
						t.Errorf("a will of QoS %d: %v", qos, c.Connack.Code)
					}
					c.ExpectClosed()
				}
			}
			testkit.ExpectNothing(t, sub)
		}
	})
}

func TestRetainUnavailable(t *testing.T) {
	// [MQTT-3.2.2-13] [MQTT-3.2.2-14]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{RetainAvailable: mqtt.Unavailable}})
		w := testkit.Watcher(t, s, "#")
		c := mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
		c.Send(&packets.Publish{Topic: "t", Retain: true})
		if v == packets.V5 {
			c.ExpectDisconnect(packets.ErrRetainNotSupported)
		} else {
			c.ExpectClosed()
		}
		will := testkit.WithWill(testkit.CleanConnect(v, "w"), "x")
		will.Will.Retain = true
		c = mqtttest.DialRefused(t, s, will)
		if !c.Connack.Code.Failed() || v == packets.V5 && c.Connack.Code != packets.ErrRetainNotSupported {
			t.Errorf("a retained will: %v", c.Connack.Code)
		}
		c.ExpectClosed()
		testkit.ExpectNothing(t, w)
	})
}

// guarded lets nobody publish to "secret".
type guarded struct{}

func (guarded) OnACLCheck(_ *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	if topic == "secret" && write {
		return mqtt.Deny, nil
	}
	return mqtt.Pass, nil
}

func TestForbiddenPublish(t *testing.T) {
	// [MQTT31-3.3-3]
	// [MQTT311-3.3.5-2]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t, guarded{})
		w := testkit.Watcher(t, s, "secret")
		c := mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
		want := packets.CodeSuccess // 3.x has no other word
		if v == packets.V5 {
			want = packets.ErrNotAuthorized
		}
		c.Send(&packets.Publish{Topic: "secret"})
		c.Send(&packets.Publish{Topic: "secret", QoS: 1, PacketID: 1})
		if ack := mqtttest.Expect[*packets.Puback](c); ack.Code != want {
			t.Errorf("PUBACK with %v, want %v", ack.Code, want)
		}
		c.Send(&packets.Publish{Topic: "secret", QoS: 2, PacketID: 2})
		if ack := mqtttest.Expect[*packets.Pubrec](c); ack.Code != want {
			t.Errorf("PUBREC with %v, want %v", ack.Code, want)
		}
		if v != packets.V5 {
			c.Send(&packets.Pubrel{PacketID: 2})
			mqtttest.Expect[*packets.Pubcomp](c)
		}
		c.Ping()
		testkit.ExpectNothing(t, w)
		if n := s.Stats().Refused[packets.ErrNotAuthorized.String()]; n != 3 {
			t.Errorf("%d refusals are counted, want 3", n)
		}
	})
}

func TestMaximumPacketSizeOfTheServer(t *testing.T) {
	// [MQTT-3.2.2-15]
	for name, opts := range map[string]*mqtt.Options{
		"server":   {Capabilities: mqtt.Capabilities{MaximumPacketSize: 100}, ListenerPacketSize: map[string]uint32{"other": 50}},
		"listener": {ListenerPacketSize: map[string]uint32{"memory": 100}},
	} {
		t.Run(name, func(t *testing.T) { testMaximumPacketSize(t, opts) })
	}
}

// A payload above the limit reaches nobody, and its publisher goes on.
func TestMaximumPayloadSize(t *testing.T) {
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumPayloadSize: 100}})
		w := testkit.Watcher(t, s, "#")
		c := mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
		fits, tooLarge := strings.Repeat("x", 100), strings.Repeat("x", 101)
		code := packets.CodeSuccess // 3.x has no other
		if v == packets.V5 {
			code = packets.ErrPayloadFormatInvalid // a PUBACK must not say 0x95
		}
		c.Send(&packets.Publish{Topic: "t", Retain: true, Payload: []byte(tooLarge)})
		c.Send(&packets.Publish{Topic: "t", Retain: true, Payload: []byte(tooLarge), QoS: 1, PacketID: 1})
		if ack := mqtttest.Expect[*packets.Puback](c); ack.Code != code {
			t.Errorf("QoS 1 is answered by %s, want %s", ack.Code, code)
		}
		c.Send(&packets.Publish{Topic: "t", Retain: true, Payload: []byte(tooLarge), QoS: 2, PacketID: 2})
		if ack := mqtttest.Expect[*packets.Pubrec](c); ack.Code != code {
			t.Errorf("QoS 2 is answered by %s, want %s", ack.Code, code)
		}
		c.Publish("t", fits, 1, false)
		testkit.WantMessage(t, w, "t", fits)
		if _, ok := s.RetainedMessage("t"); ok {
			t.Error("a payload that is too large is retained")
		}
		if st := s.Stats(); st.Dropped[mqtt.DropTooLarge.String()] != 3 || st.Refused[packets.ErrPacketTooLarge.String()] != 3 {
			t.Errorf("dropped %v, refused %v; want 3 that are too large", st.Dropped, st.Refused)
		}

		with := testkit.CleanConnect(v, "will")
		with.WillFlag, with.Will = true, packets.Will{Topic: "will", Payload: []byte(tooLarge)}
		if ack, ok := testkit.DecodeAll(t, v, testkit.Exchange(t, s, testkit.Encode(t, v, with)))[0].(*packets.Connack); !ok || !ack.Code.Failed() {
			t.Errorf("a Will that is too large is answered by %v", ack)
		}

		outside := &packets.Publish{Topic: "t", Payload: []byte(tooLarge)}
		if err := s.PublishExternal(outside); !errors.Is(err, packets.ErrPacketTooLarge) {
			t.Errorf("from outside: %v", err)
		}
		if err := s.PublishPacket(outside); err != nil {
			t.Errorf("the program itself: %v", err)
		}
		testkit.WantMessage(t, w, "t", tooLarge)
		testkit.ExpectNothing(t, w)
	})
}

// testMaximumPacketSize shows that packets of 100 bytes are accepted, and no larger
// ones.
func testMaximumPacketSize(t *testing.T, opts *mqtt.Options) {
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServerWith(t, opts)
		w := testkit.Watcher(t, s, "t")
		c := mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
		if said := c.Connack.Properties.MaximumPacketSize; v == packets.V5 && said != 100 {
			t.Errorf("CONNACK announces %d bytes", said)
		}
		full := &packets.Publish{Topic: "t"}
		full.Payload = []byte(strings.Repeat("x", 100-len(testkit.Encode(t, v, full))))
		c.Send(full)
		testkit.WantMessage(t, w, "t", string(full.Payload))
		full.Payload = append(full.Payload, 'x')
		c.Send(full)
		if v == packets.V5 {
			c.ExpectDisconnect(packets.ErrPacketTooLarge)
		} else {
			c.ExpectClosed()
		}
		testkit.RefusedOnce(t, s, packets.ErrPacketTooLarge)
		testkit.ExpectNothing(t, w)
	})
}
