package members

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// received returns the payloads that have come for a client.
func received(c *mqtttest.Client) (payloads []string) {
	testkit.Advance(time.Second)
	c.Send(&packets.Pingreq{})
	for {
		pk, ok := c.Receive().(*packets.Publish)
		if !ok {
			return payloads
		}
		if payloads = append(payloads, string(pk.Payload)); pk.QoS == 1 {
			c.Send(&packets.Puback{PacketID: pk.PacketID})
		}
	}
}

func TestSharedSubscriptionIsBalancedByConnectedClients(t *testing.T) {
	for qos := range byte(3) {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b", "c")
				testkit.Offline(t, m.At("c"), testkit.Durable("away"), "$share/g/t/+", 1)
				workers, plain := m.Workers("a", "b", "b", "b", "c"), m.Clean("b", "plain")
				plain.Subscribe("t/#", 1)
				for _, name := range m.Names {
					pub := m.Clean(name, "pub-"+name)
					for range 20 {
						pub.Publish("t/1", "x", qos, false)
					}
				}
				for i, c := range workers {
					if n := len(received(c)); n != 12 {
						t.Errorf("worker %d got %d, want 12", i, n)
					}
				}
				if n := len(received(plain)); n != 60 {
					t.Errorf("the plain subscription got %d, want 60", n)
				}
				m.ExpectAccounted()
			})
		})
	}
}

func TestHashTopicAgreesAmongMembers(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) { o.SharedStrategy = mqtt.HashTopic }, "a", "b", "c")
		workers := m.Workers("a", "b", "b", "c")
		for _, name := range m.Names {
			for i := range 200 {
				testkit.Publish(t, m.At(name), fmt.Sprint("t/", i), fmt.Sprint(i), 0, false)
			}
		}
		total := 0
		for i, c := range workers {
			got := received(c)
			total += len(got)
			if topics := slices.Compact(slices.Sorted(slices.Values(got))); len(got) != 3*len(topics) || len(topics) < 15 {
				t.Errorf("worker %d got %d messages of %d topics", i, len(got), len(topics))
			}
		}
		if total != 600 {
			t.Errorf("%d messages", total)
		}
	})
}

func TestHashClientSpreadsThePublishersOfAnotherMember(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) {
			o.SharedStrategy = mqtt.HashClient
			o.Capabilities.InitialInflight = testkit.OpenWindow.InitialInflight // a full window could separate a publisher's messages
		}, "a", "b")
		workers := m.Workers("b", "b")
		for i := range 50 {
			pub := m.Clean("a", fmt.Sprint("pub", i))
			pub.Publish("t/1", fmt.Sprint(i), 1, false)
			pub.Publish("t/2", fmt.Sprint(i), 1, false)
		}
		for i, c := range workers {
			if got := received(c); len(got) == 0 || len(got) != 2*len(slices.Compact(slices.Clone(got))) {
				t.Errorf("worker %d got %v", i, got)
			}
		}
	})
}

func TestMessagesOfADeadWorkerGoToAnotherMember(t *testing.T) {
	for name, connect := range map[string]*packets.Connect{"clean": mqtttest.Connect("dies"), "durable": testkit.Durable("dies")} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				dies := mqtttest.Dial(t, m.At("b"), connect)
				dies.Subscribe("$share/g/t/+", 1)
				m.Clean("a", "pub").Publish("t/1", "unacknowledged", 1, false)
				mqtttest.Expect[*packets.Publish](dies)
				other := m.Workers("a")[0]
				dies.Close()
				testkit.ExpectAcross(t, other, "unacknowledged")
				m.ExpectAccounted()
			})
		})
	}
}

func TestMessageForAWorkerThatHasJustLeftComesBack(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		workers, pub := m.Workers("a", "b"), m.Clean("a", "pub")
		m.Wire("a", "b").Slow(100 * time.Millisecond)
		workers[1].Close()
		pub.Send(testkit.QoS1(1, "t/1", "1"), testkit.QoS1(2, "t/1", "2"))
		if got := received(workers[0]); len(got) != 2 {
			t.Errorf("got %v", got)
		}
	})
}

func TestMessagesForADeadMemberGoToWorkersHere(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		workers, pub := m.Workers("a", "b"), m.Clean("a", "pub")
		m.Wire("a", "b").Silence()
		for i := range 4 {
			pub.Publish("t/1", fmt.Sprint(i), 1, false)
		}
		testkit.Advance(4 * time.Second)
		pub.Publish("t/1", "4", 1, false)
		if got := slices.Sorted(slices.Values(received(workers[0]))); fmt.Sprint(got) != "[0 1 2 3 4]" {
			t.Errorf("got %v", got)
		}
		m.Wire("a", "b").Restore()
		testkit.Advance(4 * time.Second)
		testkit.ExpectAcross(t, workers[1])
	})
}

func TestSharedSubscriptionCreatedWhileTheLinkIsDown(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b")
		pub, here := m.Clean("a", "pub"), m.Clean("a", "here")
		here.Subscribe("$share/both/t/+", 1)
		m.Wire("a", "b").Cut()
		only, both := m.Workers("b")[0], m.Clean("b", "both")
		both.Subscribe("$share/both/t/+", 1)
		pub.Publish("t/1", "x", 1, false)
		m.Wire("a", "b").Restore()
		testkit.ExpectAcross(t, only, "x")
		testkit.ExpectAcross(t, here, "x")
		testkit.ExpectAcross(t, both)
	})
}

func TestOfflineWorkersMessagesGoToOneThatConnectsElsewhere(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMesh(t, "a", "b", "c")
		testkit.Offline(t, m.At("b"), testkit.Durable("away"), "$share/g/t/+", 1)
		m.Clean("a", "pub").Publish("t/1", "waited", 1, false)
		c := m.Clean("c", "worker")
		c.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "$share/g/t/+", QoS: 1}}})
		if _, ok := c.Receive().(*packets.Publish); ok { // it may come before the SUBACK
			mqtttest.Expect[*packets.Suback](c)
		} else {
			c.Message()
		}
		testkit.ExpectAcross(t, c)
	})
}
