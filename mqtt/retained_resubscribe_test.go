package mqtt_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// With Retain Handling 1, only the first SUBSCRIBE requests retained messages, so a second one must not cancel them.
func TestSubscribingAgainKeepsUnsentRetainedMessages(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"clean", "durable", "crash", "requested later"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := newScenario(t, packets.V5)
				var want []string
				for i := range 200 {
					want = append(want, fmt.Sprint(100+i))
					sc.retain("t/"+want[i], want[i], 1)
				}
				connect := durableConnect(packets.V5, "d")
				if kind == "clean" {
					connect = cleanConnect(packets.V5, "d")
				}
				c := mqtttest.Dial(t, sc.Server, withReceiveMaximum(connect, 1))
				subscription := packets.Subscription{Filter: "t/#", QoS: 1, RetainHandling: 1}
				if kind == "requested later" {
					c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "t/#", QoS: 1, RetainHandling: 2})
					c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "t/#", QoS: 1})
				} else {
					c.SubscribeWith(packets.Properties{}, subscription)
				}
				first := mqtttest.Expect[*packets.Publish](c)
				c.SubscribeWith(packets.Properties{}, subscription)
				if kind == "crash" {
					advance(time.Second)
					sc.crash()
					c = sc.connect("d")
				} else {
					c.Send(&packets.Puback{PacketID: first.PacketID})
					want = want[1:]
				}
				expectMessages(t, c, want...)
				c.SubscribeWith(packets.Properties{}, subscription)
				expectMessages(t, c)
			})
		})
	}
}
