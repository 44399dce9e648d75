package delivery

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// With Retain Handling 1 or 2, only the first SUBSCRIBE requests retained messages, so a second one must not cancel them.
func TestSubscribingAgainKeepsUnsentRetainedMessages(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"clean", "durable", "crash", "requested later", "Retain Handling 2"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5)
				var want []string
				for i := range 200 {
					want = append(want, fmt.Sprint(100+i))
					sc.Retain("t/"+want[i], want[i], 1)
				}
				connect := testkit.DurableConnect(packets.V5, "d")
				if kind == "clean" {
					connect = testkit.CleanConnect(packets.V5, "d")
				}
				c := mqtttest.Dial(t, sc.Server, testkit.WithReceiveMaximum(connect, 1))
				subscription := packets.Subscription{Filter: "t/#", QoS: 1, RetainHandling: 1}
				if kind == "requested later" {
					c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "t/#", QoS: 1, RetainHandling: 2})
					c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "t/#", QoS: 1})
				} else {
					c.SubscribeWith(packets.Properties{}, subscription)
				}
				first := mqtttest.Expect[*packets.Publish](c)
				if kind == "Retain Handling 2" {
					subscription.RetainHandling = 2
				}
				c.SubscribeWith(packets.Properties{}, subscription)
				if kind == "crash" {
					testkit.Advance(time.Second)
					sc.Crash()
					c = sc.ConnectDurable("d")
				} else {
					c.Send(&packets.Puback{PacketID: first.PacketID})
					want = want[1:]
				}
				testkit.ExpectMessages(t, c, want...)
				c.SubscribeWith(packets.Properties{}, subscription)
				testkit.ExpectMessages(t, c)
			})
		})
	}
}
