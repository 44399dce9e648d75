package delivery

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// windowClient is a subscriber that reads at once, and acknowledges when it is told to. It needs fake time.
type windowClient struct {
	*mqtttest.Client
	t        *testing.T
	server   *mqtttest.Server
	received int
	acks     []packets.Packet // not sent yet
}

// withBurst connects a subscriber, and publishes n messages for it.
func withBurst(t *testing.T, limits mqtt.Capabilities, connect *packets.Connect, n int) *windowClient {
	t.Helper()
	s, c, pub := testkit.FlowServer(t, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: limits}, connect)
	testkit.PublishMany(t, pub, "t", "", n, 1)
	return &windowClient{Client: c, t: t, server: s}
}

// inflight reads what has been sent, and returns how many messages are unacknowledged.
func (c *windowClient) inflight() int {
	c.t.Helper()
	synctest.Wait()
	for c.Send(&packets.Pingreq{}); ; c.received++ {
		pk, ok := c.Receive().(*packets.Publish)
		if !ok {
			return len(c.acks)
		}
		if string(pk.Payload) != strconv.Itoa(c.received) {
			c.t.Fatalf("received message %s, want %d", pk.Payload, c.received)
		}
		c.acks = append(c.acks, &packets.Puback{PacketID: pk.PacketID})
	}
}

func (c *windowClient) expectInflight(want int) {
	c.t.Helper()
	if got := c.inflight(); got != want {
		c.t.Fatalf("%d messages are in flight, want %d", got, want)
	}
}

func (c *windowClient) acknowledge(n int) {
	c.Send(c.acks[:n]...)
	c.acks = c.acks[n:]
}

func TestWindowGrowsAtAnyLatency(t *testing.T) {
	testkit.InVersions(t, []packets.Version{packets.V311, packets.V5}, func(t *testing.T, v packets.Version) {
		for _, roundTrip := range []time.Duration{0, 700 * time.Millisecond} {
			c := withBurst(t, mqtt.Capabilities{MaximumInflight: 100}, testkit.DurableConnect(v, "c"), 400)
			for _, want := range []int{20, 40, 80, 100, 100} {
				c.expectInflight(want)
				testkit.Advance(roundTrip)
				c.acknowledge(want)
			}
			c.expectInflight(60)
			c.Client, c.received, c.acks = mqtttest.Dial(t, c.server, testkit.DurableConnect(v, "c")), 340, nil
			c.expectInflight(20) // a new connection starts again, also with the messages that are resent
		}
	})
}

func TestWindowGrowsWhileLatencyRises(t *testing.T) {
	testkit.InVersions(t, []packets.Version{packets.V311}, func(t *testing.T, v packets.Version) {
		c := withBurst(t, mqtt.Capabilities{}, testkit.DurableConnect(v, "c"), 400)
		for i := range 4 {
			c.expectInflight(20 << i)
			testkit.Advance(100 * time.Millisecond << i)
			c.acknowledge(20 << i)
		}
	})
}

func TestFirstWindow(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ initial, maximum, announced, want uint16 }{
		{0, 0, 0, 20}, {0, 0, 50, 50}, {0, 5, 0, 5}, {3, 0, 0, 3}, {65535, 0, 0, 60},
	} {
		synctest.Test(t, func(t *testing.T) {
			connect := testkit.CleanConnect(packets.V5, "c")
			connect.Properties.ReceiveMaximum = tt.announced
			withBurst(t, mqtt.Capabilities{InitialInflight: tt.initial, MaximumInflight: tt.maximum}, connect, 60).expectInflight(int(tt.want))
		})
	}
}

func TestWindowOfASlowDeviceStaysSmall(t *testing.T) {
	testkit.InVersions(t, []packets.Version{packets.V311}, func(t *testing.T, v packets.Version) {
		c, most := withBurst(t, mqtt.Capabilities{}, testkit.DurableConnect(v, "c"), 500), 0
		for range 500 {
			most = max(most, c.inflight())
			testkit.Advance(30 * time.Millisecond)
			c.acknowledge(1)
		}
		if most != 40 {
			t.Errorf("up to %d messages were in flight, want 40", most)
		}
	})
}

func TestWindowGrowsToTheClientsBatch(t *testing.T) {
	testkit.InVersions(t, []packets.Version{packets.V311}, func(t *testing.T, v packets.Version) {
		c := withBurst(t, mqtt.Capabilities{}, testkit.DurableConnect(v, "c"), 1500)
		for i := range 3 {
			c.expectInflight(20 << i)
			testkit.Advance(time.Second << i)
		}
		for range 15 {
			if n := c.inflight(); n < 100 {
				t.Fatalf("%d messages are in flight, too few for a batch of 100", n)
			}
			testkit.Advance(300 * time.Millisecond)
			c.acknowledge(100)
		}
	})
}

// A session holds as many messages as with a window that is fully open, and no more.
func TestSmallWindowDoesNotOverflowTheQueue(t *testing.T) {
	testkit.InVersions(t, []packets.Version{packets.V311}, func(t *testing.T, v packets.Version) {
		c := withBurst(t, mqtt.Capabilities{MaximumInflight: 200, MaximumQueueMessages: 10}, testkit.CleanConnect(v, "c"), 250)
		for c.inflight() > 0 {
			c.acknowledge(len(c.acks))
		}
		if c.received != 210 {
			t.Errorf("received %d messages, want 210", c.received)
		}
	})
}
