package crash

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// restTime is ten times as long as an idle broker may delay a write that no client waits for.
const restTime = 500 * time.Millisecond

// TestUnawaitedWritesAtRest: what nobody waits for is with the operating system soon
// after, whatever the engine and the durability, though the broker has nothing else to do.
func TestUnawaitedWritesAtRest(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	for _, engine := range []string{"pebble", "bolt", "badger", "redis"} {
		for _, durability := range []string{"fsync", "os", "none"} {
			if engine == "redis" && durability != "none" {
				continue // the weakest is enough: a start after a kill takes ten seconds
			}
			t.Run(engine+" "+durability, func(t *testing.T) {
				t.Parallel()
				p := withEngine(t, engine, "--durability", durability)
				leaveAtRest(t, dialBroker(t, p))
				if err := awaitIdle(testContext(t), p, restTime); err != nil {
					t.Fatal(err)
				}
				if err := p.Kill(); err != nil {
					t.Fatal(err)
				}
				expectAfterRest(t, dialBroker(t, p))
			})
		}
	}
}

// dialBroker starts a broker and returns what connects a client to it.
func dialBroker(t *testing.T, b Broker) func(id string, durable bool) *mqtttest.Client {
	t.Helper()
	dial, err := b.Start(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	return func(id string, durable bool) *mqtttest.Client {
		t.Helper()
		c := mqtttest.NewClient(t, mustDial(t, dial), packets.V311)
		c.Send(&packets.Connect{Version: packets.V311, ClientID: id, CleanStart: !durable})
		if ack := mqtttest.Expect[*packets.Connack](c); ack.Code != packets.CodeSuccess {
			t.Fatalf("CONNACK of %s: 0x%02X", id, byte(ack.Code))
		}
		return c
	}
}

func mustDial(t *testing.T, dial func(context.Context) (net.Conn, error)) net.Conn {
	t.Helper()
	conn, err := dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

const restMessages = 5

// leaveAtRest has a client acknowledge messages that another one, who is away, still has
// to get, and a message of QoS 0 retained.
func leaveAtRest(t *testing.T, connect func(string, bool) *mqtttest.Client) {
	t.Helper()
	away, taker := connect("away", true), connect("taker", true)
	away.Subscribe("q", 1)
	taker.Subscribe("q", 1)
	away.Disconnect(packets.CodeSuccess)
	publisher := connect("publisher", false)
	for i := range restMessages {
		publisher.Publish("q", fmt.Sprint(i), 1, false)
		taker.Message()
	}
	taker.Ping()
	publisher.Publish("state", "on", 0, true)
	publisher.Ping()
}

func expectAfterRest(t *testing.T, connect func(string, bool) *mqtttest.Client) {
	t.Helper()
	away, taker, reader := connect("away", true), connect("taker", true), connect("reader", false)
	for i := range restMessages {
		if m := away.Message(); string(m.Payload) != fmt.Sprint(i) {
			t.Errorf("message %d is %q", i, m.Payload)
		}
	}
	taker.Subscribe("end", 1)
	reader.Publish("end", "nothing came again", 1, false)
	if m := taker.Message(); m.Topic != "end" {
		t.Errorf("%s %q comes again though it was acknowledged", m.Topic, m.Payload)
	}
	reader.Subscribe("state", 0)
	if m := reader.Message(); string(m.Payload) != "on" {
		t.Errorf("retained is %q", m.Payload)
	}
}
