package crash

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	mqttclient "github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

// TestBridgeFailover kills the leader of a cluster that is the local end of one two-way MQTT bridge and the remote end of
// another. Every acknowledged command crosses, and both sides end with the same retained values.
func TestBridgeFailover(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	c, single := cluster(t), linnet(t)
	single.Address = testport.Address(t)
	c.Args = bridgeArgs(t, "from-cluster", single.Address)
	dialCluster, err := c.Start(testContext(t))
	defer c.End()
	if err != nil {
		t.Fatal(err)
	}
	single.Args = append(bridgeArgs(t, "to-cluster", c.nodes[0].Address, c.nodes[1].Address, c.nodes[2].Address), "--allow-anonymous")
	dialSingle, err := single.Start(testContext(t))
	defer single.End()
	if err != nil {
		t.Fatal(err)
	}
	ends := [2]*bridgeEnd{{t: t, name: "cluster", dial: dialCluster}, {t: t, name: "single", dial: dialSingle}}
	for _, end := range ends {
		end.read(true)
	}
	bridges := []string{"from-cluster", "to-cluster"}
	for _, name := range bridges { // a message crosses inbound only after the bridge has subscribed
		for i, end := range ends {
			end.publish(name+"/ready/"+end.name, "x", 1, true)
			ends[1-i].await(func(values map[string]string) bool { return values[name+"/ready/"+end.name] != "" })
		}
	}

	var commands []string
	last, count := map[string]string{}, 0
	write := func(from ...*bridgeEnd) {
		for _, end := range from {
			for _, name := range bridges {
				count++
				value, own := strconv.Itoa(count), name+"/value/"+end.name
				commands = append(commands, name+"/command/"+value)
				end.publish(own+"/0", value, 0, true)
				end.publish(own+"/1", value, 1, true)
				end.publish(name+"/shared", value, 1, true)
				end.publish(name+"/command/"+value, value, 1, false)
				last[own+"/0"], last[own+"/1"] = value, value
			}
		}
	}
	write(ends[1], ends[0])
	leader := int(c.leader.Load())
	if err := c.kill(leader); err != nil {
		t.Fatal(err)
	}
	write(ends[1]) // only a refresh or a resend brings its values of QoS 0 across
	write(ends[0]) // this waits for the next leader

	for _, end := range ends {
		end.await(func(values map[string]string) bool {
			for topic, value := range last {
				if values[topic] != value {
					return false
				}
			}
			other := ends[0].read(false)
			return values["from-cluster/shared"] == other["from-cluster/shared"] && values["to-cluster/shared"] == other["to-cluster/shared"]
		})
		end.await(func(map[string]string) bool {
			end.read(true)
			return end.hasReceived(commands)
		})
	}
}

// bridgeArgs configures a bridge for both directions of the topics under its name.
func bridgeArgs(t *testing.T, name string, addresses ...string) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "linnet.yaml")
	text := fmt.Sprintf(`admin: {address: off}
bridges: [{name: %s, mqtt: {addresses: ["mqtt://%s"], version: "5.0", round_robin: true, retry_minimum: 500ms, retry_maximum: 500ms,
  topics: [{filter: "%[1]s/#", direction: both, qos: 1}]}}]`, name, strings.Join(addresses, `", "mqtt://`))
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--config", path}
}

// bridgeEnd is the clients of one broker. They retry, because an overloaded node may lose the leadership at any time.
type bridgeEnd struct {
	t    *testing.T
	name string
	dial func(context.Context) (net.Conn, error)

	received sync.Map // the topics that the durable session has received
}

func (e *bridgeEnd) retry(f func(ctx context.Context) error) {
	e.t.Helper()
	ctx := testContext(e.t)
	for err := f(ctx); err != nil; err = f(ctx) {
		select {
		case <-ctx.Done():
			e.t.Fatalf("%s: %v", e.name, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// converse runs f on a new connection, and then waits until the broker has stored what it has received.
func (e *bridgeEnd) converse(o mqttclient.Options, f func(context.Context, *mqttclient.Client) error) {
	e.t.Helper()
	e.retry(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		conn, err := e.dial(ctx)
		if err != nil {
			return err
		}
		c, err := mqttclient.Connect(ctx, conn, o)
		if err != nil {
			return err
		}
		defer c.Close()
		if err := f(ctx, c); err != nil {
			return err
		}
		return c.Publish(ctx, &packets.Publish{Topic: "flush", Payload: []byte("x"), QoS: 1, Retain: true})
	})
}

func (e *bridgeEnd) publish(topic, payload string, qos byte, retain bool) {
	e.t.Helper()
	e.converse(mqttclient.Options{}, func(ctx context.Context, c *mqttclient.Client) error {
		return c.Publish(ctx, &packets.Publish{Topic: topic, Payload: []byte(payload), QoS: qos, Retain: retain})
	})
}

// read returns retained values, or with durable, collects what the session of the commands has queued.
func (e *bridgeEnd) read(durable bool) map[string]string {
	e.t.Helper()
	values, filter := map[string]string{}, "#"
	o := mqttclient.Options{OnMessage: func(pk *packets.Publish) {
		if durable {
			e.received.Store(pk.Topic, true)
		} else if pk.Retain {
			values[pk.Topic] = string(pk.Payload)
		}
	}}
	if durable {
		o.ClientID, o.KeepSession, o.Properties.SessionExpiryInterval, filter = "commands", true, 3600, "+/command/#"
	}
	e.converse(o, func(ctx context.Context, c *mqttclient.Client) error {
		_, err := c.Subscribe(ctx, packets.Properties{}, packets.Subscription{Filter: filter, QoS: 1})
		return err
	})
	return values
}

func (e *bridgeEnd) await(ok func(values map[string]string) bool) {
	e.t.Helper()
	e.retry(func(context.Context) error {
		if values := e.read(false); !ok(values) {
			return fmt.Errorf("a value or a command has not arrived; the values are %v", values)
		}
		return nil
	})
}

func (e *bridgeEnd) hasReceived(topics []string) bool {
	for _, topic := range topics {
		if _, ok := e.received.Load(topic); !ok {
			return false
		}
	}
	return true
}
