package delivery

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// With Retain As Published, a topic's first message is the value that it had at the SUBSCRIBE, and every later write follows
// once, however far the retained messages have been sent. Some writers are delayed between storing and routing.
func TestHistoriesOfWritesDuringRetainedMessages(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 8, 24, 1000) {
		synctest.Test(t, func(t *testing.T) {
			random, proceed := rand.New(rand.NewPCG(seed, 0)), make(chan struct{})
			sc := testkit.NewScenario(t, packets.V5, testkit.FnRetain(func(_ *mqtt.Client, pk *packets.Publish, _ int64) {
				if string(pk.Payload) == "delayed" {
					<-proceed
				}
			}))
			count, want := 1+random.IntN(200), map[string][]string{}
			for i := range count {
				sc.Retain(fmt.Sprint("t/", i), "old", 1)
				want[fmt.Sprint("t/", i)] = []string{"old"}
			}
			connect := []*packets.Connect{testkit.CleanConnect(packets.V5, "d"), testkit.DurableConnect(packets.V5, "d")}[seed%2]
			c := mqtttest.Dial(t, sc.Server, testkit.WithReceiveMaximum(connect, uint16(1+random.IntN(3))))
			if seed%4 < 2 {
				c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "t/#", QoS: 1, RetainHandling: 2})
			}
			c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "t/#", QoS: 1, RetainAsPublished: true})
			receive := func(limit int) {
				for range limit {
					synctest.Wait()
					if info, _ := sc.Session("d"); info.Inflight+info.Queued == 0 {
						return
					}
					pk := c.Message()
					if left := want[pk.Topic]; slices.Index(left, string(pk.Payload)) != 0 {
						t.Fatalf("seed %d: %s got %q, want %q", seed, pk.Topic, pk.Payload, left)
					}
					want[pk.Topic] = want[pk.Topic][1:]
				}
			}
			for range 30 {
				topic, payload := fmt.Sprint("t/", random.IntN(count+2)), []string{"old", "new", "delayed"}[random.IntN(3)]
				want[topic] = append(want[topic], payload)
				var writer sync.WaitGroup
				writer.Go(func() { sc.Retain(topic, payload, 1) })
				receive(random.IntN(1 + count/3))
				if payload == "delayed" {
					proceed <- struct{}{}
				}
				writer.Wait()
			}
			receive(count + 31)
			for topic, left := range want {
				if len(left) > 0 {
					t.Errorf("seed %d: %s did not get %q", seed, topic, left)
				}
			}
			sc.ExpectAccounted()
		})
	}
}

func TestReplacedValueIsSentOnlyWhereNeededAndOrdered(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		asPublished    bool
		oldQoS, newQoS byte
		want           []string
	}{
		"QoS 2":                       {true, 2, 2, []string{"first", "old", "new"}},
		"without Retain As Published": {false, 1, 1, []string{"first", "new"}},
		"another QoS":                 {true, 2, 1, []string{"first", "new"}},
		"QoS 0":                       {true, 0, 0, []string{"first", "new"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5)
				sc.Retain("t/a", "first", 1)
				sc.Retain("t/b", "old", tc.oldQoS)
				c := sc.ConnectLimited("d", 1)
				c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "t/#", QoS: 2, RetainAsPublished: tc.asPublished})
				synctest.Wait()
				sc.Retain("t/b", "new", tc.newQoS)
				testkit.ExpectMessages(t, c, tc.want...)
			})
		})
	}
}

func TestReplacedValuesLeaveRoomForNewMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumQueueMessages: 100}})
		retainAll := func(payload string) {
			for i := range 95 {
				sc.Retain(fmt.Sprint("t/", i), payload, 1)
			}
		}
		retainAll("old")
		c := mqtttest.Dial(t, sc.Server, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "d"), 1))
		c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "t/#", QoS: 1, RetainAsPublished: true})
		synctest.Wait()
		retainAll("new")
		testkit.ExpectMessages(t, c, slices.Concat(slices.Repeat([]string{"old", "new"}, 6), slices.Repeat([]string{"new"}, 89))...)
	})
}
