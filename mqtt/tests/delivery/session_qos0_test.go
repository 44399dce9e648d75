package delivery

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Subscribers stop while far more QoS 0 messages arrive than fit. QoS 1 messages are mixed in, as many as the limits allow by
// themselves. Whatever the policy, all of those are accepted and arrive, nobody is disconnected, and the budget holds.
func TestQoS0FloodHistories(t *testing.T) {
	t.Parallel()
	const budget, size, subscribers, acknowledged = 4 << 20, 16 << 10, 4, 192 // three quarters of the budget
	for _, seed := range need.Seeds(t, 10, 30, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				random, o := rand.New(rand.NewPCG(seed, 6)), testkit.QuietOptions()
				o.Capabilities = mqtt.Capabilities{MaximumClientWritesPending: 64 << 10, QueuePolicy: mqtt.QueuePolicy(seed % 5)}
				switch random.IntN(4) {
				case 0:
					o.MemoryBudget = budget
				case 1:
					o.AvailableMemory = 4 * budget
				case 2:
					o.AvailableMemory, o.Capabilities.MaximumQueuedMessages = 4*budget, acknowledged+1
				case 3:
					o.AvailableMemory, o.Capabilities.MaximumQueueBytes = 4*budget, budget/4
				}
				s := testkit.NewDisk().ServeIf(t, random.IntN(2) == 0, o)
				var clients [subscribers]*mqtttest.Client
				for i := range clients {
					connect := []func(packets.Version, string) *packets.Connect{testkit.CleanConnect, testkit.DurableConnect}[random.IntN(2)]
					clients[i] = mqtttest.Dial(t, s, testkit.WithReceiveMaximum(connect(packets.V5, fmt.Sprint(i)), 1))
					clients[i].Subscribe(fmt.Sprint(i), 1)
				}
				testkit.Advance(time.Second)
				payload := strings.Repeat("x", size)
				for n := range acknowledged {
					for range random.IntN(12) {
						testkit.Publish(t, s, fmt.Sprint(random.IntN(subscribers)), payload, 0, false)
					}
					testkit.Publish(t, s, fmt.Sprint(n%subscribers), fmt.Sprintf("%03d", n)+payload, 1, false)
					testkit.Advance(time.Duration(random.IntN(3)) * 20 * time.Millisecond)
				}
				testkit.Advance(time.Second)
				st := s.Stats()
				if st.QueuedBytes > budget || st.MessagesDropped == 0 || st.MessagesDropped != st.Dropped["slow_connection"] {
					t.Errorf("%d bytes are queued; dropped: %v", st.QueuedBytes, st.Dropped)
				}
				for i, c := range clients {
					for n := i; n < acknowledged; {
						if pk := c.Message(); pk.QoS > 0 {
							if got := string(pk.Payload[:3]); got != fmt.Sprintf("%03d", n) {
								t.Fatalf("subscriber %d got %s instead of %d", i, got, n)
							}
							n += subscribers
						}
					}
				}
			})
		})
	}
}

// Its queue has the newest messages, and leaves room for another subscriber's burst.
func TestStoppedQoS0SubscriberLeavesRoomForBursts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := testkit.QuietOptions()
		o.AvailableMemory, o.Capabilities.MaximumClientWritesPending = 16<<20, 64<<10
		s := mqtttest.NewServerWith(t, o)
		stopped, viewer := mqtttest.Dial(t, s, mqtttest.Connect("stopped")), mqtttest.Dial(t, s, mqtttest.Connect("viewer"))
		stopped.Subscribe("flood", 0)
		viewer.Subscribe("burst", 0)
		image := strings.Repeat("x", 16<<10)
		for range 512 {
			testkit.Publish(t, s, "flood", image, 0, false)
		}
		testkit.Publish(t, s, "flood", "last", 0, false)
		testkit.Advance(time.Second)
		var burst []string
		for i := range 50 {
			burst = append(burst, fmt.Sprint(i, image))
			testkit.Publish(t, s, "burst", burst[i], 0, false)
		}
		testkit.ExpectMessages(t, viewer, burst...)
		for string(stopped.Message().Payload) != "last" {
			continue
		}
	})
}
