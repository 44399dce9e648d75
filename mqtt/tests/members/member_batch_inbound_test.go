package members

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// inTurn returns n messages of QoS 1 to the topics in turn, and their payloads.
func inTurn(n int, topics ...string) (batch []packets.Packet, payloads []string) {
	for i := range n {
		payloads = append(payloads, fmt.Sprint(i))
		batch = append(batch, testkit.QoS1(uint16(i+1), topics[i%len(topics)], payloads[i]))
	}
	return batch, payloads
}

func TestInboundBatchesKeepOrderAndQoS(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		one, zero, pub := m.Clean("b", "one"), m.Clean("b", "zero"), m.Clean("a", "pub")
		one.Subscribe("one/+", 2)
		zero.Subscribe("zero", 0)
		testkit.Advance(time.Second)
		var batch []packets.Packet
		for _, between := range []packets.Publish{
			{Topic: "one/b", QoS: 1},
			{Topic: "one/a"},
			{Topic: "zero", QoS: 1},
			{Topic: "one/a", QoS: 1, Properties: packets.Properties{ContentType: "text"}},
			{Topic: "one/a", QoS: 1, Retain: true},
			{Topic: "one/a", QoS: 2},
		} {
			for _, pk := range []packets.Publish{{Topic: "one/a", QoS: 1}, between, between} {
				if pk.Payload = fmt.Append(nil, len(batch)); pk.QoS > 0 {
					pk.PacketID = pub.PacketID()
				}
				batch = append(batch, &pk)
			}
		}
		pub.Send(batch...)
		var unanswered []packets.Packet
		for _, sent := range batch {
			want, to := *sent.(*packets.Publish), one
			if want.Topic == "zero" {
				want.QoS, to = 0, zero
			}
			got := mqtttest.Expect[*packets.Publish](to)
			if got.Topic != want.Topic || string(got.Payload) != string(want.Payload) || got.QoS != want.QoS || got.Properties.ContentType != want.Properties.ContentType {
				t.Fatalf("got %+v, want %+v", got, want)
			}
			if got.QoS == 1 {
				unanswered = append(unanswered, &packets.Puback{PacketID: got.PacketID})
			}
		}
		one.Send(unanswered...)
		m.ExpectAccounted()
		if received, left := m.Status("b", "a").Received, m.At("b").Stats().Deliveries.Inflight; received != int64(len(batch)) || left != 2 {
			t.Errorf("%d received and %d in flight, want %d and the two of QoS 2", received, left, len(batch))
		}
	})
}

func TestInboundBatchRespectsTheReceiveMaximum(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		connect := mqtttest.Connect("sub")
		connect.Properties.ReceiveMaximum = 3
		sub, pub := mqtttest.Dial(t, m.At("b"), connect), m.Clean("a", "pub")
		sub.Subscribe("+", 1)
		testkit.Advance(time.Second)
		batch, want := inTurn(150, "t", "t", "u")
		pub.Send(batch...)
		expectPubacks(t, pub, make([]packets.Code, len(batch))...)
		if d := m.At("b").Stats().Deliveries; d.Inflight != 3 || d.Unaccounted() != 0 { // [MQTT-3.3.4-9]
			t.Errorf("%+v", d)
		}
		testkit.ExpectAcross(t, sub, want...)
		m.ExpectAccounted()
	})
}

// What comes behind such a message reaches the others as a degraded copy, and is not answered.
func TestInboundBatchDoesNotOvertakeAnUncommittedMessage(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t", 1)
		live, pub := m.Clean("b", "live"), m.Clean("a", "pub")
		live.Subscribe("u", 1)
		testkit.Advance(time.Second)
		m.Disks["b"].FillUp()
		if m.At("b").Publish("shows/it", []byte("x"), true, 1) == nil {
			t.Fatal("a full disk took a retained message")
		}
		pub.Send(testkit.QoS1(1, "u", "1"), testkit.QoS1(2, "t", "2"), testkit.QoS1(3, "u", "3"))
		testkit.ExpectAcross(t, live, "1", "3")
		if st := m.Status("a", "b"); st.Waiting+st.Unanswered != 2 {
			t.Errorf("%+v, want two without an answer", st)
		}
	})
}

// selectsNobody is a hook that takes all receivers away.
type selectsNobody struct{}

func (selectsNobody) OnSelectSubscribers(*mqtt.Subscribers, *packets.Publish) *mqtt.Subscribers {
	return new(mqtt.Subscribers)
}

// deniesClient is a hook that lets nothing be delivered to a client.
type deniesClient string

func (d deniesClient) OnDeliveryCheck(c *mqtt.Client, _ string) func(string) bool {
	allowed := c.ID() != string(d)
	return func(string) bool { return allowed }
}

// In each case the member has more to do than to send a plain message to its one receiver.
func TestInboundBatchesSkipNothing(t *testing.T) {
	type scene struct {
		*testkit.Mesh
		b   *mqtttest.Server
		sub *mqtttest.Client
	}
	payload := strings.Repeat("x", 4000)
	send := func(s scene, n int) {
		pub := s.Clean("a", "pub")
		testkit.Advance(time.Second)
		pub.Send(slices.Repeat([]packets.Packet{&packets.Publish{Topic: "s/1", Payload: []byte(payload), QoS: 1, PacketID: 1}}, n)...)
		synctest.Wait()
	}
	for name, tt := range map[string]struct {
		options func(*mqtt.Options)
		connect func(*packets.Connect)
		holds   func(scene) bool
	}{
		"Subscription Identifier": {holds: func(s scene) bool {
			s.sub.SubscribeWith(packets.Properties{SubscriptionIDs: []uint32{7}}, packets.Subscription{Filter: "s/1", QoS: 1})
			send(s, 1)
			return len(s.sub.Message().Properties.SubscriptionIDs) == 1
		}},
		"expiry": {
			options: func(o *mqtt.Options) { o.Capabilities.MaximumMessageExpiryInterval = 60 },
			holds:   func(s scene) bool { send(s, 1); return s.sub.Message().Properties.MessageExpiryInterval == 60 },
		},
		"Maximum Packet Size": {
			connect: func(pk *packets.Connect) { pk.Properties.MaximumPacketSize = 1000 },
			holds:   func(s scene) bool { send(s, 1); return s.b.Stats().Deliveries.Inflight == 0 },
		},
		"retry": {
			options: func(o *mqtt.Options) { o.RetryInterval = time.Second },
			connect: func(pk *packets.Connect) { pk.Version = packets.V311 },
			holds: func(s scene) bool {
				send(s, 1)
				mqtttest.Expect[*packets.Publish](s.sub)
				return string(s.sub.Message().Payload) == payload
			},
		},
		"slow connection": {
			options: func(o *mqtt.Options) { o.Capabilities.MaximumClientWritesPending = 16 << 10 },
			holds: func(s scene) bool {
				s.sub.Subscribe("s/1", 0)
				send(s, 12)
				return s.b.Stats().Deliveries.Dropped["slow_connection"] > 0
			},
		},
		"history": {
			options: func(o *mqtt.Options) {
				o.MessageHistories = testkit.HistoryOptions(mqtt.MessageHistory{}).MessageHistories
			},
			holds: func(s scene) bool {
				send(s, 1)
				kept, _ := s.HistoryAt("b", mqtt.HistoryQuery{Filter: "s/#"})
				return len(kept) == 1
			},
		},
		"watch": {holds: func(s scene) bool {
			err := s.b.Watch("s/#")
			send(s, 1)
			return err == nil && s.b.Watched()[0].Routed[1] == 1
		}},
		"OnSelectSubscribers": {
			options: func(o *mqtt.Options) { o.Hooks = append(o.Hooks, selectsNobody{}) },
			holds:   func(s scene) bool { send(s, 1); return s.b.Stats().Deliveries.Inflight == 0 },
		},
		"withheld from another": {
			options: func(o *mqtt.Options) { o.Hooks = append(o.Hooks, deniesClient("other")) },
			holds: func(s scene) bool {
				s.Clean("b", "other").Subscribe("s/1", 1)
				send(s, 1)
				return s.b.Stats().Deliveries.Matched == 2
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMeshWith(t, func(name string, o *mqtt.Options) {
					if name == "b" && tt.options != nil {
						tt.options(o)
					}
				}, "a", "b")
				connect := mqtttest.Connect("sub")
				if tt.connect != nil {
					tt.connect(connect)
				}
				s := scene{m, m.At("b"), mqtttest.Dial(t, m.At("b"), connect)}
				if s.sub.Subscribe("s/1", 1); !tt.holds(s) {
					t.Errorf("it was left out: %+v", s.b.Stats().Deliveries)
				}
			})
		})
	}
}

func TestInboundBatchExcludesControlTopics(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m, b := playMember(t)
		sub := m.Clean("a", "sub")
		sub.Subscribe("$SYS/member/#", 1)
		b.Send(testkit.QoS1(1, "$SYS/member/unknown", "x"))
		testkit.ExpectAcross(t, sub)
	})
}

func TestPubacksOfAnInboundBatchFollowThoseThatWaitForTheStore(t *testing.T) { // [MQTT-4.6.0-2]
	testkit.InMesh(t, func(t *testing.T) {
		m, b := playMember(t, func(m *testkit.Mesh) {
			testkit.Offline(t, m.At("a"), testkit.Durable("offline"), "stored", 1)
			m.Clean("a", "live").Subscribe("live", 1)
		})
		resume := sync.OnceFunc(m.Disks["a"].Stop())
		defer resume()
		b.Send(testkit.QoS1(1, "stored", ""), testkit.QoS1(2, "live", ""), testkit.QoS1(3, "live", ""))
		synctest.Wait()
		resume()
		for want := uint16(1); want <= 3; {
			if ack, ok := b.Receive().(*packets.Puback); ok {
				if ack.PacketID != want {
					t.Fatalf("PUBACK %d, want %d", ack.PacketID, want)
				}
				want++
			}
		}
	})
}
