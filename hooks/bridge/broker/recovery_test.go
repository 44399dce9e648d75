package broker_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/packets"
)

// The recovery from a silent link is cut at each packet, and then the site restarts.
func TestValuesKeepTheirOrderThroughAnInterruptedRecovery(t *testing.T) {
	t.Parallel()
	o := broker.Options{Topics: []broker.Topic{{Pattern: "in/#", Direction: broker.In, QoS: 1}, {Pattern: "out/#", QoS: 1}}}
	withSite(t, o, func(t *testing.T, s *site, cloud *node) {
		for packet := 1; packet <= 24; packet++ {
			lanes := map[string][2]*node{fmt.Sprint("in/", packet): {cloud, s.node}, fmt.Sprint("out/", packet): {s.node, cloud}}
			s.failAt(1, true)
			for _, value := range []string{"1", "2"} {
				for topic, ends := range lanes {
					ends[0].write(topic+"/1", value, 1)
					ends[0].write(topic+"/0", value, 0)
				}
				wait(time.Second)
			}
			s.outage()
			s.failAt(packet, false)
			wait(3 * time.Second)
			s.restart(packet%2 == 0)
			s.settle()
			for topic, ends := range lanes {
				for _, topic := range []string{topic + "/0", topic + "/1"} {
					if got := ends[1].history(topic); ends[1].value(topic) != "2" || slices.Contains(got, "1") && got[0] != "1" {
						t.Errorf("%s received %q", topic, got)
					}
				}
			}
		}
	})
}

// Without the bridge flag of MQTT 3, inbound messages lose RETAIN until the next connection.
func TestLostConnacksAfterARestartCauseNoDowngrade(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{}, func(t *testing.T, s *site, cloud *node) {
		s.restart(true)
		failures := 3
		s.watch(func(pk packets.Packet, _ bool) bool {
			failures--
			return failures < 0 || pk.Type() != packets.TypeConnect
		})
		s.settle()
		cloud.write("in/a", "x", 0)
		if s.settle(); s.value("in/a") != "x" {
			t.Error("the site lacks the value")
		}
	})
}
