package mqtt_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func rejectAfterOne(_ string, o *mqtt.Options) {
	o.Capabilities.QueuePolicy, o.Capabilities.MaximumDurableQueueMessages = mqtt.RejectPublish, 1
}

// expectRefused publishes a message for which there is no room.
func expectRefused(t *testing.T, pub *mqtttest.Client, topic string, qos byte) {
	t.Helper()
	synctest.Wait()
	pub.Send(&packets.Publish{Topic: topic, Payload: []byte("refused"), QoS: qos, PacketID: 999})
	expectRejected(t, nil, pub, packets.V5, qos)
}

func TestFullQueueAtAMemberRefusesPublishers(t *testing.T) {
	for _, filter := range []string{"t/#", "$share/g/t/#"} {
		for qos := byte(1); qos <= 2; qos++ {
			t.Run(fmt.Sprint(filter, qos), func(t *testing.T) {
				inMesh(t, func(t *testing.T) {
					m := newMeshWith(t, rejectAfterOne, "a", "b")
					offline(t, m.at("b"), durable("sub"), filter, 1)
					here, there, pub := m.clean("a", "here"), m.clean("b", "there"), m.clean("a", "pub")
					here.Subscribe("#", 1)
					there.Subscribe("#", 1)
					pub.Publish("t/1", "fits", qos, false)
					expectRefused(t, pub, "t/2", qos)
					pub.Publish("other", "behind", qos, false)
					expectAcross(t, here, "fits", "behind")
					expectAcross(t, there, "fits", "behind")
					sub := m.durable("b", "sub")
					expectAcross(t, sub, "fits")
					pub.Publish("t/3", "room", qos, false)
					expectAcross(t, sub, "room")
					m.expectAccounted()
				})
			})
		}
	}
}

func TestRejectPublishDropsNothingThatWasAcknowledged(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(name string, o *mqtt.Options) {
			rejectAfterOne(name, o)
			o.Members.MaximumMessages = 4
		}, "a", "b")
		offline(t, m.at("b"), durable("sub"), "t", 1)
		pub := m.clean("a", "pub")
		m.wire("a", "b").cut()
		synctest.Wait()
		for i := range 4 {
			pub.Publish("t", fmt.Sprint(i), 1, false)
		}
		expectRefused(t, pub, "t", 1)
		pub.Publish("other", "goes on", 1, false)
		m.wire("a", "b").mend()
		advance(time.Second)
		expectAcross(t, m.durable("b", "sub"), "0", "1", "2", "3")
	})
}

func TestFullWorkersDoNotPassMessagesBackAndForth(t *testing.T) {
	inMesh(t, func(t *testing.T) {
		m := newMeshWith(t, func(_ string, o *mqtt.Options) { o.Capabilities.MaximumQueueMessages = 1 }, "a", "b")
		for _, name := range m.names {
			slow := mqtttest.Connect("worker-" + name)
			slow.Properties.ReceiveMaximum = 1
			mqtttest.Dial(t, m.at(name), slow).Subscribe("$share/g/t", 1)
		}
		m.wire("a", "b").slow(10 * time.Millisecond)
		for range 10 {
			publish(t, m.at("a"), "t", "x", 1, false)
		}
		advance(5 * time.Second)
		if st := m.status("a", "b"); st.Sent > 20 {
			t.Errorf("%+v", st)
		}
	})
}

func TestQueueForAMemberKeepsMessagesItSubscribesTo(t *testing.T) {
	for name, tc := range map[string]struct {
		topics  string // a letter each; the member wants t
		restart bool
		want    []string
	}{
		"the unwanted do not displace": {topics: "tuuuuuuutt", want: []string{"0", "8", "9"}},
		"then the oldest go":           {topics: "tutttt", want: []string{"2", "3", "4", "5"}},
		"its filters are not known":    {topics: "tuuut", restart: true, want: []string{"4"}},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMeshWith(t, func(_ string, o *mqtt.Options) { o.Members.MaximumMessages = 4 }, "a", "b")
				sub := m.clean("b", "sub")
				sub.Subscribe("t", 1)
				if m.wire("a", "b").cut(); tc.restart {
					m.crash("a")
				}
				synctest.Wait()
				for i, topic := range tc.topics {
					publish(t, m.at("a"), string(topic), fmt.Sprint(i), 1, false)
					synctest.Wait()
				}
				if st := m.status("a", "b"); st.Waiting != 4 || int(st.Dropped) != len(tc.topics)-4 {
					t.Errorf("%+v", st)
				}
				m.wire("a", "b").mend()
				expectAcross(t, sub, tc.want...)
				m.expectAccounted()
			})
		})
	}
}

func TestFullDiskOfAMemberBlocksOnlyDurableSessions(t *testing.T) {
	for name, meanwhile := range map[string]func(*mesh){
		"one link":                    func(*mesh) {},
		"the link ends":               func(m *mesh) { m.wire("a", "b").cut(); m.wire("a", "b").mend() },
		"the publisher's member dies": func(m *mesh) { m.crash("a") },
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T) {
				m := newMesh(t, "a", "b")
				offline(t, m.at("b"), durable("sub"), "t", 2)
				live := m.clean("b", "live")
				live.Subscribe("t", 2)
				m.disks["b"].fillUp()
				var all []string
				for round := range 2 {
					pub := m.clean("a", "pub")
					for i := range 6 { // more than may be unanswered
						all = append(all, fmt.Sprint(round, i, strings.Repeat(" ", 500<<10)))
						d := took(func() {
							pub.Publish("t", all[len(all)-1], byte(2-i%2), i == 5)
							if got := string(live.Message().Payload); got != all[len(all)-1] {
								t.Fatalf("got %.9q, want %d %d", got, round, i)
							}
						})
						if synctest.Wait(); d > time.Second { // the first one shows that the disk is full
							t.Errorf("it took %s", d)
						}
					}
					meanwhile(m)
					advance(time.Second)
				}
				m.disks["b"].fail(nil)
				advance(5 * time.Second)
				expectAcross(t, live)
				expectByTopic(t, m.durable("b", "sub"), map[string][]string{"t": all})
				m.wire("a", "b").cut()
				m.crash("a") // its places begin anew
				publish(t, m.at("a"), "t", "afterwards", 1, false)
				m.crash("a")
				m.wire("a", "b").mend()
				expectAcross(t, live, "afterwards")
			})
		})
	}
}
