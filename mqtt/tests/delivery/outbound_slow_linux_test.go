package delivery

import (
	"bytes"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// The client reads at most 200 KB/s until it has its PINGRESP. On a busy host it reads less, which only helps.
func TestPingrespOvertakesOnSockets(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	const messages, size = 800, 10_000
	for _, transport := range []string{"tcp", "tls", "ws", "wss"} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			s, open := testkit.ServeLayered(t, transport, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{MaximumClientWritesPending: 16 << 20}})
			c := mqtttest.NewClient(t, open(), packets.V311)
			c.Send(testkit.CleanConnect(packets.V311, "c"))
			mqtttest.Expect[*packets.Connack](c)
			c.Subscribe("t", 0)
			for i := range messages {
				if err := s.Publish("t", bytes.Repeat([]byte{byte(i)}, size), false, 0); err != nil {
					t.Fatal(err)
				}
			}
			c.Send(&packets.Pingreq{})
			for i, answered := 0, false; i < messages; {
				pk, ok := c.Receive().(*packets.Publish)
				switch {
				case !ok:
					t.Logf("the PINGRESP followed %d bytes", i*size)
					answered = true
					continue
				case !bytes.Equal(pk.Payload, bytes.Repeat([]byte{byte(i)}, size)):
					t.Fatalf("message %d is damaged or out of order", i)
				case !answered && i > messages*3/4:
					t.Fatalf("no PINGRESP after %d bytes", i*size)
				case !answered:
					testkit.Advance(50 * time.Millisecond)
				}
				i++
			}
		})
	}
}
