package mqtt_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// workers connects a client to the shared subscription at each of the given members.
func (m *mesh) workers(members ...string) (all []*mqtttest.Client) {
	m.t.Helper()
	for i, name := range members {
		c := m.clean(name, fmt.Sprint("worker", i))
		c.Subscribe("$share/g/t/+", 1)
		all = append(all, c)
	}
	return all
}

// received returns the payloads that have come for a client.
func received(c *mqtttest.Client) (payloads []string) {
	advance(time.Second)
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
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b", "c")
				offline(t, m.at("c"), durable("away"), "$share/g/t/+", 1)
				workers, plain := m.workers("a", "b", "b", "b", "c"), m.clean("b", "plain")
				plain.Subscribe("t/#", 1)
				for _, name := range m.names {
					pub := m.clean(name, "pub-"+name)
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
				m.expectAccounted()
			})
		})
	}
}

func TestHashTopicAgreesAmongMembers(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(_ string, o *mqtt.Options) { o.SharedStrategy = mqtt.HashTopic }, "a", "b", "c")
		workers := m.workers("a", "b", "b", "c")
		for _, name := range m.names {
			for i := range 200 {
				publish(t, m.at(name), fmt.Sprint("t/", i), fmt.Sprint(i), 0, false)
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
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(_ string, o *mqtt.Options) {
			o.SharedStrategy = mqtt.HashClient
			o.Capabilities.InitialInflight = openWindow.InitialInflight // a full window could separate a publisher's messages
		}, "a", "b")
		workers := m.workers("b", "b")
		for i := range 50 {
			pub := m.clean("a", fmt.Sprint("pub", i))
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
	for name, connect := range map[string]*packets.Connect{"clean": mqtttest.Connect("dies"), "durable": durable("dies")} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b")
				dies := mqtttest.Dial(t, m.at("b"), connect)
				dies.Subscribe("$share/g/t/+", 1)
				m.clean("a", "pub").Publish("t/1", "unacknowledged", 1, false)
				mqtttest.Expect[*packets.Publish](dies)
				other := m.workers("a")[0]
				dies.Close()
				expectAcross(t, other, "unacknowledged")
				m.expectAccounted()
			})
		})
	}
}

func TestMessageForAWorkerThatHasJustLeftComesBack(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		workers, pub := m.workers("a", "b"), m.clean("a", "pub")
		m.wire("a", "b").slow(100 * time.Millisecond)
		workers[1].Close()
		pub.Send(qos1(1, "t/1", "1"), qos1(2, "t/1", "2"))
		if got := received(workers[0]); len(got) != 2 {
			t.Errorf("got %v", got)
		}
	})
}

func TestMessagesForADeadMemberGoToWorkersHere(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		workers, pub := m.workers("a", "b"), m.clean("a", "pub")
		m.wire("a", "b").silence()
		for i := range 4 {
			pub.Publish("t/1", fmt.Sprint(i), 1, false)
		}
		advance(4 * time.Second)
		pub.Publish("t/1", "4", 1, false)
		if got := slices.Sorted(slices.Values(received(workers[0]))); fmt.Sprint(got) != "[0 1 2 3 4]" {
			t.Errorf("got %v", got)
		}
		m.wire("a", "b").mend()
		advance(4 * time.Second)
		expectAcross(t, workers[1])
	})
}

func TestSharedSubscriptionCreatedWhileTheLinkIsDown(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b")
		pub, here := m.clean("a", "pub"), m.clean("a", "here")
		here.Subscribe("$share/both/t/+", 1)
		m.wire("a", "b").cut()
		only, both := m.workers("b")[0], m.clean("b", "both")
		both.Subscribe("$share/both/t/+", 1)
		pub.Publish("t/1", "x", 1, false)
		m.wire("a", "b").mend()
		expectAcross(t, only, "x")
		expectAcross(t, here, "x")
		expectAcross(t, both)
	})
}

func TestOfflineWorkersMessagesGoToOneThatConnectsElsewhere(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMesh(t, "a", "b", "c")
		offline(t, m.at("b"), durable("away"), "$share/g/t/+", 1)
		m.clean("a", "pub").Publish("t/1", "waited", 1, false)
		c := m.clean("c", "worker")
		c.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "$share/g/t/+", QoS: 1}}})
		if _, ok := c.Receive().(*packets.Publish); ok { // it may come before the SUBACK
			mqtttest.Expect[*packets.Suback](c)
		} else {
			c.Message()
		}
		expectAcross(t, c)
	})
}
