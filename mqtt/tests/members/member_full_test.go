package members

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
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
	testkit.ExpectRejected(t, nil, pub, packets.V5, qos)
}

func TestFullQueueAtAMemberRefusesPublishers(t *testing.T) {
	for _, filter := range []string{"t/#", "$share/g/t/#"} {
		for qos := byte(1); qos <= 2; qos++ {
			t.Run(fmt.Sprint(filter, qos), func(t *testing.T) {
				testkit.InMesh(t, func(t *testing.T) {
					m := testkit.NewMeshWith(t, rejectAfterOne, "a", "b")
					testkit.Offline(t, m.At("b"), testkit.Durable("sub"), filter, 1)
					here, there, pub := m.Clean("a", "here"), m.Clean("b", "there"), m.Clean("a", "pub")
					here.Subscribe("#", 1)
					there.Subscribe("#", 1)
					pub.Publish("t/1", "fits", qos, false)
					expectRefused(t, pub, "t/2", qos)
					pub.Publish("other", "behind", qos, false)
					testkit.ExpectAcross(t, here, "fits", "behind")
					testkit.ExpectAcross(t, there, "fits", "behind")
					sub := m.Durable("b", "sub")
					testkit.ExpectAcross(t, sub, "fits")
					pub.Publish("t/3", "room", qos, false)
					testkit.ExpectAcross(t, sub, "room")
					m.ExpectAccounted()
				})
			})
		}
	}
}

func TestRejectPublishDropsNothingThatWasAcknowledged(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(name string, o *mqtt.Options) {
			rejectAfterOne(name, o)
			o.Members.MaximumMessages = 4
		}, "a", "b")
		testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t", 1)
		pub := m.Clean("a", "pub")
		m.Wire("a", "b").Cut()
		synctest.Wait()
		for i := range 4 {
			pub.Publish("t", fmt.Sprint(i), 1, false)
		}
		expectRefused(t, pub, "t", 1)
		pub.Publish("other", "goes on", 1, false)
		m.Wire("a", "b").Restore()
		testkit.Advance(time.Second)
		testkit.ExpectAcross(t, m.Durable("b", "sub"), "0", "1", "2", "3")
	})
}

func TestFullWorkersDoNotPassMessagesBackAndForth(t *testing.T) {
	testkit.InMesh(t, func(t *testing.T) {
		m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) { o.Capabilities.MaximumQueueMessages = 1 }, "a", "b")
		for _, name := range m.Names {
			slow := mqtttest.Connect("worker-" + name)
			slow.Properties.ReceiveMaximum = 1
			mqtttest.Dial(t, m.At(name), slow).Subscribe("$share/g/t", 1)
		}
		m.Wire("a", "b").Slow(10 * time.Millisecond)
		for range 10 {
			testkit.Publish(t, m.At("a"), "t", "x", 1, false)
		}
		testkit.Advance(5 * time.Second)
		if st := m.Status("a", "b"); st.Sent > 20 {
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
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) { o.Members.MaximumMessages = 4 }, "a", "b")
				sub := m.Clean("b", "sub")
				sub.Subscribe("t", 1)
				if m.Wire("a", "b").Cut(); tc.restart {
					m.Crash("a")
				}
				synctest.Wait()
				for i, topic := range tc.topics {
					testkit.Publish(t, m.At("a"), string(topic), fmt.Sprint(i), 1, false)
					synctest.Wait()
				}
				if st := m.Status("a", "b"); st.Waiting != 4 || int(st.Dropped) != len(tc.topics)-4 {
					t.Errorf("%+v", st)
				}
				m.Wire("a", "b").Restore()
				testkit.ExpectAcross(t, sub, tc.want...)
				m.ExpectAccounted()
			})
		})
	}
}

func TestFullDiskOfAMemberBlocksOnlyDurableSessions(t *testing.T) {
	for name, meanwhile := range map[string]func(*testkit.Mesh){
		"one link":                    func(*testkit.Mesh) {},
		"the link ends":               func(m *testkit.Mesh) { m.Wire("a", "b").Cut(); m.Wire("a", "b").Restore() },
		"the publisher's member dies": func(m *testkit.Mesh) { m.Crash("a") },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) {
				m := testkit.NewMesh(t, "a", "b")
				testkit.Offline(t, m.At("b"), testkit.Durable("sub"), "t", 2)
				live := m.Clean("b", "live")
				live.Subscribe("t", 2)
				m.Disks["b"].FillUp()
				var all []string
				for round := range 2 {
					pub := m.Clean("a", "pub")
					for i := range 6 { // more than may be unanswered
						all = append(all, fmt.Sprint(round, i, strings.Repeat(" ", 500<<10)))
						d := testkit.TimeOf(func() {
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
					testkit.Advance(time.Second)
				}
				m.Disks["b"].Fail(nil)
				testkit.Advance(5 * time.Second)
				testkit.ExpectAcross(t, live)
				expectByTopic(t, m.Durable("b", "sub"), map[string][]string{"t": all})
				m.Wire("a", "b").Cut()
				m.Crash("a") // its places begin anew
				testkit.Publish(t, m.At("a"), "t", "afterwards", 1, false)
				m.Crash("a")
				m.Wire("a", "b").Restore()
				testkit.ExpectAcross(t, live, "afterwards")
			})
		})
	}
}
