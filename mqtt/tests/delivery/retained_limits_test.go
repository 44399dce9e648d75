package delivery

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestRetainedLimits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, o := testkit.NewDisk(), &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{
			DefaultRetainedExpiry: time.Minute, MaximumRetainedMessages: 2, MaximumRetainedPayloadSize: 3,
		}}
		s := d.NewServer(t, o)
		expect := func(c *mqtttest.Client, want ...string) {
			t.Helper()
			var got []string
			receivePending(c, func(pk packets.Packet) { got = append(got, string(pk.(*packets.Publish).Payload)) })
			if c.Close(); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		subscribe := func(clientID string) *mqtttest.Client {
			c := testkit.Dial(t, s, packets.V5, clientID)
			c.Subscribe("#", 1)
			return c
		}
		expect(subscribe("offline"))
		payloads := []string{"a1", "l1", "large", "b1", "c1", "a2"}
		for _, payload := range payloads {
			if err := s.Publish(payload[:1], []byte(payload), true, 1); err != nil {
				t.Fatal(err)
			}
		}
		s.Close()
		s = d.NewServer(t, o)
		expect(subscribe("early"), "a2", "b1")
		testkit.Advance(2 * time.Minute)
		expect(subscribe("late"))
		expect(testkit.Dial(t, s, packets.V5, "offline"), payloads...)
	})
}

func TestSystemTopicsDoNotCountAgainstTheRetainedLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.NewDisk().NewServer(t, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumRetainedMessages: 2}})
		for _, m := range [][2]string{{"$SYS/own", "1"}, {"a", "1"}, {"a", "2"}, {"b", "1"}, {"c", "1"}, {"c", ""}, {"a", ""}, {"d", "1"}, {"e", "1"}} {
			if err := s.Publish(m[0], []byte(m[1]), true, 1); err != nil {
				t.Fatal(err)
			}
		}
		c := testkit.Dial(t, s, packets.V5, "reader")
		c.Subscribe("#", 1)
		var got []string
		receivePending(c, func(pk packets.Packet) { got = append(got, pk.(*packets.Publish).Topic) })
		if want := []string{"b", "d"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
