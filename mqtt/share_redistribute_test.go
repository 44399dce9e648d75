package mqtt_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// expectOnce receives these messages, in any order, and no others.
func expectOnce(t *testing.T, c *mqtttest.Client, want []string) {
	t.Helper()
	got := receiveMessages(t, c, len(want))
	advance(2 * time.Second)
	c.Ping()
	slices.Sort(got)
	if want = slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// What waits while all members are away goes to whoever comes first, wherever it waits.
func TestSharedMessagesGoToWhoeverConnects(t *testing.T) {
	t.Parallel()
	for _, qos := range []byte{1, 2} {
		for _, comes := range []string{"one", "two", "new"} {
			t.Run(fmt.Sprintf("QoS %d %s", qos, comes), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					s := newServer(t)
					offline(t, s, durableConnect(packets.V5, "one"), sharedT, qos)
					offline(t, s, durableConnect(packets.V5, "two"), sharedT, qos)
					want := publishMany(t, mqtttest.Dial(t, s, cleanConnect(packets.V5, "pub")), "t", "m", 100, qos)
					c := dial(t, s, packets.V5, comes)
					if comes == "new" {
						c.Subscribe(sharedT, qos)
					}
					expectOnce(t, c, want)
					if st := s.Stats(); st.Queued != 0 || st.Inflight != 0 || st.Deliveries.Unaccounted() != 0 {
						t.Errorf("%d queued, %d in flight, %d not accounted for", st.Queued, st.Inflight, st.Deliveries.Unaccounted())
					}
				})
			})
		}
	}
}

// The same for what an earlier run has left.
func TestSharedMessagesOfAnEarlierRunGoToWhoeverConnects(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		sc.offline("one", sharedT, 1)
		sc.offline("two", sharedT, 1)
		want := publishMany(t, sc.connectClean("pub"), "t", "m", 1500, 1)
		sc.crash()
		expectOnce(t, sc.connect("two"), want)
		sc.crash()
		sc.expect("one")
		sc.expect("two")
	})
}

// A member whose queue is full loses nothing while another one has room.
func TestSharedMessagesUseAllQueues(t *testing.T) {
	t.Parallel()
	for _, strategy := range []mqtt.ShareStrategy{mqtt.RoundRobin, mqtt.Random, mqtt.Sticky, mqtt.HashClient, mqtt.HashTopic} {
		t.Run(fmt.Sprint("strategy ", strategy), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := mqtttest.NewServerWith(t, &mqtt.Options{
					SharedStrategy: strategy, SysTopicResendInterval: -1,
					Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 100},
				})
				offline(t, s, durableConnect(packets.V5, "one"), sharedT, 1)
				offline(t, s, durableConnect(packets.V5, "two"), sharedT, 1)
				want := publishMany(t, mqtttest.Dial(t, s, cleanConnect(packets.V5, "pub")), "t", "m", 200, 1)
				expectOnce(t, dial(t, s, packets.V5, "one"), want)
			})
		})
	}
}

// A connected member that does not keep up has its share and no more: the rest waits for
// others, or until it has taken what it had.
func TestSharedMessagesWaitForBusyMembers(t *testing.T) {
	t.Parallel()
	for _, other := range []bool{false, true} {
		t.Run(fmt.Sprint("another comes ", other), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t)
				offline(t, s, durableConnect(packets.V5, "away"), sharedT, 1)
				want := publishMany(t, mqtttest.Dial(t, s, cleanConnect(packets.V5, "pub")), "t", "m", 3000, 1)
				slow := mqtttest.Dial(t, s, withReceiveMaximum(durableConnect(packets.V5, "slow"), 1))
				slow.Subscribe(sharedT, 1)
				first := mqtttest.Expect[*packets.Publish](slow)
				advance(10 * time.Second)
				if !other {
					slow.Send(&packets.Puback{PacketID: first.PacketID})
					expectOnce(t, slow, slices.DeleteFunc(want, func(p string) bool { return p == string(first.Payload) }))
					return
				}
				quick := dial(t, s, packets.V5, "quick")
				quick.Subscribe(sharedT, 1)
				got := receiveMessages(t, quick, 2000)
				slow.Close()
				got = append(got, receiveMessages(t, quick, len(want)-len(got))...)
				quick.Ping()
				slices.Sort(got)
				if slices.Sort(want); !slices.Equal(got, want) {
					t.Errorf("got %d messages, some of them twice", len(got))
				}
			})
		})
	}
}

// What waits for a member that leaves, or whose session ends, is not lost while the memory
// budget is spent.
func TestSharedMessagesMoveWhileMemoryIsExhausted(t *testing.T) {
	t.Parallel()
	for _, policy := range []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest, mqtt.DisconnectSlow, mqtt.RejectPublish} {
		for _, ends := range []bool{false, true} {
			for _, inStore := range []bool{false, true} {
				t.Run(fmt.Sprintf("policy %d ends %t store %t", policy, ends, inStore), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) { moveWhileSpent(t, policy, ends, inStore) })
				})
			}
		}
	}
}

func moveWhileSpent(t *testing.T, policy mqtt.QueuePolicy, ends, inStore bool) {
	o := &mqtt.Options{MemoryBudget: 1 << 20, SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{QueuePolicy: policy}}
	s := newDisk().serveIf(t, inStore, o)
	quick := dial(t, s, packets.V5, "quick")
	connect := durableConnect(packets.V5, "slow")
	if ends {
		connect = cleanConnect(packets.V5, "slow")
	}
	slow := mqtttest.Dial(t, s, withReceiveMaximum(connect, 1))
	slow.Subscribe(sharedT, 1)
	want := make([]string, 600)
	for i := range want {
		want[i] = fmt.Sprintf("%02000d", i)
		publish(t, s, "t", want[i], 1, false)
	}
	advance(time.Second)
	if held := s.Stats().HeldBytes; held < o.MemoryBudget {
		t.Fatalf("only %d bytes are held", held)
	}
	quick.Subscribe(sharedT, 1)
	slow.Close()
	expectOnce(t, quick, want)
	if st := s.Stats(); st.MessagesDropped != 0 {
		t.Errorf("dropped: %v", st.Deliveries.Dropped)
	}
}
