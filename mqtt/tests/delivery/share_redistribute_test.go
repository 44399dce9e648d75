package delivery

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// What waits while all members are away goes to whoever comes first, wherever it waits.
func TestSharedMessagesGoToWhoeverConnects(t *testing.T) {
	t.Parallel()
	for _, qos := range []byte{1, 2} {
		for _, comes := range []string{"one", "two", "new"} {
			t.Run(fmt.Sprintf("QoS %d %s", qos, comes), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					s := testkit.NewServer(t)
					testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "one"), testkit.SharedFilter, qos)
					testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "two"), testkit.SharedFilter, qos)
					want := testkit.PublishMany(t, mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub")), "t", "m", 100, qos)
					c := testkit.Dial(t, s, packets.V5, comes)
					if comes == "new" {
						c.Subscribe(testkit.SharedFilter, qos)
					}
					testkit.ExpectOnce(t, c, want)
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
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("one", testkit.SharedFilter, 1)
		sc.Offline("two", testkit.SharedFilter, 1)
		want := testkit.PublishMany(t, sc.ConnectClean("pub"), "t", "m", 1500, 1)
		sc.Crash()
		testkit.ExpectOnce(t, sc.ConnectDurable("two"), want)
		sc.Crash()
		sc.Expect("one")
		sc.Expect("two")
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
				testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "one"), testkit.SharedFilter, 1)
				testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "two"), testkit.SharedFilter, 1)
				want := testkit.PublishMany(t, mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub")), "t", "m", 200, 1)
				testkit.ExpectOnce(t, testkit.Dial(t, s, packets.V5, "one"), want)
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
				s := testkit.NewServer(t)
				testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "away"), testkit.SharedFilter, 1)
				want := testkit.PublishMany(t, mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub")), "t", "m", 3000, 1)
				slow := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "slow"), 1))
				slow.Subscribe(testkit.SharedFilter, 1)
				first := mqtttest.Expect[*packets.Publish](slow)
				testkit.Advance(10 * time.Second)
				if !other {
					slow.Send(&packets.Puback{PacketID: first.PacketID})
					testkit.ExpectOnce(t, slow, slices.DeleteFunc(want, func(p string) bool { return p == string(first.Payload) }))
					return
				}
				quick := testkit.Dial(t, s, packets.V5, "quick")
				quick.Subscribe(testkit.SharedFilter, 1)
				got := testkit.ReceiveMessages(t, quick, 2000)
				slow.Close()
				got = append(got, testkit.ReceiveMessages(t, quick, len(want)-len(got))...)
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
	need.NoRace(t)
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
	s := testkit.NewDisk().ServeIf(t, inStore, o)
	quick := testkit.Dial(t, s, packets.V5, "quick")
	connect := testkit.DurableConnect(packets.V5, "slow")
	if ends {
		connect = testkit.CleanConnect(packets.V5, "slow")
	}
	slow := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(connect, 1))
	slow.Subscribe(testkit.SharedFilter, 1)
	want := make([]string, 600)
	for i := range want {
		want[i] = fmt.Sprintf("%02000d", i)
		testkit.Publish(t, s, "t", want[i], 1, false)
	}
	testkit.Advance(time.Second)
	if held := s.Stats().HeldBytes; held < o.MemoryBudget {
		t.Fatalf("only %d bytes are held", held)
	}
	quick.Subscribe(testkit.SharedFilter, 1)
	slow.Close()
	testkit.ExpectOnce(t, quick, want)
	if st := s.Stats(); st.MessagesDropped != 0 {
		t.Errorf("dropped: %v", st.Deliveries.Dropped)
	}
}
