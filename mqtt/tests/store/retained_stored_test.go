package store

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A subscription gets each retained message that was there when it was made once,
// also if the server crashes meanwhile, over and over, and those stored later as
// they are published.
func TestPendingRetainedMessagesSurviveCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const all, crashes = 300, 4
		name := func(i int) string { return fmt.Sprintf("r/%03d", i) }
		sc := testkit.NewScenario(t, packets.V5)
		pub := sc.ConnectClean("pub")
		for i := range all {
			pub.Publish(name(i), "old", byte(1+i%2), true)
		}
		sub := sc.ConnectLimited("sub", 1)
		sub.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "r/#", QoS: 2}}})
		mqtttest.Expect[*packets.Suback](sub)
		pub.Publish(name(all-1), "new", 2, true) // before its turn
		pub.Publish("r/other", "new", 2, true)

		got := map[string]int{}
		take := func(n int) {
			for range n {
				m := sub.Message()
				got[m.Topic+" "+string(m.Payload)]++
				if m.Retain != (string(m.Payload) == "old") {
					t.Errorf("%s %s: RETAIN %v", m.Topic, m.Payload, m.Retain)
				}
			}
		}
		for range crashes {
			take(all / (crashes + 1))
			sc.FailNow(errors.New("input/output error"))
			sc.Fail(nil)
			testkit.Advance(2 * time.Minute) // everything is written again, also what was acknowledged last
			sc.Crash()
			sub = sc.ConnectLimited("sub", 1)
			testkit.ExpectPresent(t, sub, true)
		}
		take(all + 1 - crashes*(all/(crashes+1)))
		for message, times := range got {
			if times != 1 {
				t.Errorf("%s came %d times", message, times)
			}
		}
		if got[name(all-1)+" new"]+got["r/other new"] != 2 {
			t.Errorf("what was published did not come, but %v", got)
		}
		sub.Ping()
		testkit.Advance(time.Second)
		sc.Crash()
		sub = sc.ConnectDurable("sub")
		sub.Ping() // all of them have come
	})
}

// What must be stored before it is sent is not lost to a store that is down for a
// while, nor is it when the server crashes afterwards.
func TestPendingRetainedMessagesWaitForTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		pub := sc.ConnectClean("pub")
		pub.Publish("r/0", "0", 1, true)
		for i := 1; i <= 9; i++ {
			pub.Publish(fmt.Sprint("r/", i), fmt.Sprint(i), 2, true)
		}
		sub := sc.ConnectLimited("sub", 1)
		sub.Subscribe("r/#", 2)
		first := mqtttest.Expect[*packets.Publish](sub)
		sc.FailNow(errors.New("input/output error"))
		sub.Send(&packets.Puback{PacketID: first.PacketID})
		sub.Ping()
		sc.Fail(nil)
		testkit.Advance(2 * time.Minute)
		for i := 1; i <= 9; i++ {
			if i == 5 {
				testkit.Advance(time.Second)
				sc.Crash()
				sub = sc.ConnectLimited("sub", 1)
			}
			if m := sub.Message(); string(m.Payload) != fmt.Sprint(i) {
				t.Fatalf("message %d: %s %q", i, m.Topic, m.Payload)
			}
		}
		sub.Ping()
	})
}
