package edge_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/edgetest"
)

// A subscriber that was fast at first reads 200 KB/s of 2 MB/s.
func TestPingrespOnASlowLink(t *testing.T) {
	for _, throughEdge := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
			if throughEdge {
				relink(t, s, edgetest.Options{Timing: edge.DefaultTiming})
			}
			c, payload := dial(t, s, "c"), make([]byte, 10_000)
			c.Subscribe("t", 0)
			step := func(messages int, pause time.Duration) packets.Type {
				for range messages {
					if err := s.Publish("t", payload, false, 0); err != nil {
						t.Fatal(err)
					}
				}
				<-time.After(pause)
				return c.Receive().Type()
			}
			for range 200 {
				step(1, 0)
			}
			for range 200 {
				step(10, 50*time.Millisecond)
			}
			for range 10 {
				c.Send(&packets.Pingreq{})
				for asked := time.Now(); step(10, 50*time.Millisecond) != packets.TypePingresp; {
					if time.Since(asked) > 3*time.Second {
						t.Fatalf("no PINGRESP after 3 s; through an edge: %t", throughEdge)
					}
				}
			}
		})
	}
}
