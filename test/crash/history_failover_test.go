package crash

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// TestFailoverWithHistoryAndDelayedMessages kills the machine that leads while delayed messages become due.
// Afterwards the history has each message that was acknowledged, and none twice; so has a session that was away.
// With LINNET_LONG=1 there are many failovers.
func TestFailoverWithHistoryAndDelayedMessages(t *testing.T) {
	t.Parallel()
	rounds, delays := 1, 2
	if os.Getenv("LINNET_LONG") == "1" {
		rounds, delays = 8, 5
	}
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(config, []byte("admin: {address: off}\nhistory: [{name: all, filters: [now, later]}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &numbering{Cluster: cluster(t), t: t}
	c.Args = []string{"--config", config}
	_, err := c.Start(testContext(t))
	defer func() {
		if err := c.End(); err != nil {
			t.Error(err)
		}
	}()
	if err != nil {
		t.Fatal(err)
	}
	away := &packets.Connect{Version: packets.V5, ClientID: "away", Properties: packets.Properties{SessionExpiryInterval: 3600}}
	c.insist(away, subscription("later"), func(packets.Packet) (packets.Packet, bool) { return nil, false })

	var now, later []int
	for range rounds {
		for i := range 10 {
			now = append(now, c.publish("now"))
			later = append(later, c.publish(fmt.Sprintf("$delayed/%d/later", i%delays)))
		}
		c.failOver()
	}
	now = append(now, c.publish("now"))
	later = append(later, c.publish(fmt.Sprintf("$delayed/%d/later", delays)))

	c.expectOnce("the session", c.receive(away, "later", later[len(later)-1]), later)
	reader := &packets.Connect{Version: packets.V5, ClientID: "reader", CleanStart: true}
	c.expectOnce("the history of delayed messages", c.receive(reader, "$history/1h/later", later[len(later)-1]), later)
	got := c.receive(reader, "$history/1h/now", now[len(now)-1])
	if c.expectOnce("the history", got, now); !slices.IsSorted(got) {
		t.Errorf("the history is not in order: %v", got)
	}
}

// numbering is a cluster to which numbers are published, none of them twice. Its clients try again when a
// connection ends: a machine that is busy may lose the lead at any time.
type numbering struct {
	*Cluster
	t    *testing.T
	last int
}

func subscription(filter string) func() packets.Packet {
	return func() packets.Packet {
		return &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: filter, QoS: 1}}}
	}
}

// insist is converse until a conversation comes to its end.
func (c *numbering) insist(connect *packets.Connect, first func() packets.Packet, answer func(packets.Packet) (packets.Packet, bool)) {
	c.t.Helper()
	for attempts := 1; ; attempts++ {
		err := converse(c.dial, connect, first(), answer)
		if err == nil {
			return
		}
		if down := c.awaitService(testContext(c.t)); down != nil || attempts == 5 {
			c.t.Fatalf("%s: %v, %v\n%s", connect.ClientID, err, down, c.Log())
		}
	}
}

// publish returns the number that was acknowledged.
func (c *numbering) publish(topic string) int {
	c.t.Helper()
	next := func() packets.Packet {
		c.last++
		return &packets.Publish{Topic: topic, Payload: []byte(strconv.Itoa(c.last)), QoS: 1, PacketID: 1}
	}
	c.insist(&packets.Connect{Version: packets.V5, ClientID: "numbers", CleanStart: true}, next, func(pk packets.Packet) (packets.Packet, bool) {
		if ack, ok := pk.(*packets.Puback); ok && !ack.Code.Failed() {
			return nil, false
		}
		return next(), true
	})
	return c.last
}

// receive returns the numbers up to last, and acknowledges none. What is sent again has the packet identifier that it had, and counts once.
func (c *numbering) receive(connect *packets.Connect, filter string, last int) (got []int) {
	c.t.Helper()
	byID := make(map[uint16]int)
	c.insist(connect, subscription(filter), func(pk packets.Packet) (packets.Packet, bool) {
		m, ok := pk.(*packets.Publish)
		if !ok {
			return nil, true
		}
		byID[m.PacketID], _ = strconv.Atoi(string(m.Payload))
		return nil, byID[m.PacketID] != last
	})
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		got = append(got, byID[id])
	}
	return got
}

func (c *numbering) failOver() {
	c.t.Helper()
	leader := int(c.leader.Load())
	if err := c.kill(leader); err != nil {
		c.t.Fatal(err)
	}
	if err := c.awaitService(testContext(c.t)); err != nil {
		c.t.Fatal(err)
	}
	if err := c.nodes[leader].launch(); err != nil {
		c.t.Fatal(err)
	}
}

func (c *numbering) expectOnce(who string, got, acknowledged []int) {
	c.t.Helper()
	sorted := slices.Sorted(slices.Values(got))
	lacks := slices.ContainsFunc(acknowledged, func(n int) bool { return !slices.Contains(got, n) })
	if lacks || len(slices.Compact(sorted)) != len(got) {
		c.t.Errorf("%s has %v, want each of %v, and none twice", who, got, acknowledged)
	}
}

// converse connects and sends a first packet, then answers each that comes, until answer has had enough or the connection ends.
func converse(dial func(context.Context) (net.Conn, error), connect *packets.Connect, first packets.Packet, answer func(packets.Packet) (reply packets.Packet, more bool)) error {
	conn, err := dial(context.Background())
	if err != nil {
		return err
	}
	defer conn.Close()
	in := packets.NewReader(conn, 0)
	in.SetVersion(packets.V5)
	for reply, more := packets.Packet(connect), true; more; {
		if reply != nil {
			b, _ := reply.Append(nil, packets.V5)
			if _, err := conn.Write(b); err != nil {
				return err
			}
		}
		conn.SetReadDeadline(time.Now().Add(time.Minute))
		pk, err := in.ReadPacket()
		if err != nil {
			return err
		}
		if reply = first; pk.Type() != packets.TypeConnack {
			reply, more = answer(pk)
		}
	}
	return nil
}
