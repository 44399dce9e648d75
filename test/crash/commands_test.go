//go:build acceptance

//acceptance:part cluster

package crash

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

const receiptValue = `topic + " " + event + reason`

// TestBatching repeats it with batching.
func TestCommandsThroughPowerCuts(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	b := &InProcess{Unsynced: 50}
	b.Options = func(files vfs.FS) (*mqtt.Options, error) {
		target, err := rules.NewPublisher(rules.PublisherOptions{Rule: "r", Topic: "receipts", QoS: 1})
		if err != nil {
			return nil, err
		}
		rule, err := rules.NewHook(rules.HookOptions{
			Name: "r", Filters: []string{"cmd/#"}, Events: []string{"acknowledged", "dropped"}, Value: receiptValue, Target: target,
		})
		if err != nil {
			return nil, err
		}
		b.Hooks = []any{rule}
		return pebbleStore(mqtt.DurabilityFsync, nil)(files)
	}
	defer b.End()
	runCommands(t, need.Size(4, 200), b.Start, b.Kill, func(device, topic string) bool {
		result, _ := b.server.PurgeQueue(t.Context(), device, topic)
		return result.Removed > 0
	})
}

// The clients are at edge nodes, which keep their connections, and writes are batched.
func TestCommandsThroughFailovers(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "signals")
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	text := "rules: [{name: r, filters: ['cmd/#'], events: [acknowledged, dropped], value: '" + receiptValue + "', to: [{publish: receipts}]}]\n"
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := cluster(t)
	c.Args, c.Env = []string{"--config", config, "--admin", "127.0.0.1:0"}, []string{socket.BatchingVariable + "=" + string(socket.BatchingAlways)}
	kept := planKeptRun(t, c, "durable")
	start := func(context.Context) (func(context.Context) (net.Conn, error), error) {
		return func(context.Context) (net.Conn, error) { return kept.connect() }, kept.recover()
	}
	r := runCommands(t, need.Size(2, 20), start, func() error { return c.kill(int(c.leader.Load())) }, func(device, topic string) bool {
		out, ok := c.nodes[c.leader.Load()].operate("sessions", "purge", device, "--topic", topic)
		return ok && !strings.Contains(out, "0 messages removed")
	})
	mustHaveBatched(t, socket.BatchingAlways, c.batched.Load())
	t.Logf("the steady device has connected %d times", r.connects["steady"])
}

// commandRun has a back end send commands, each with its own topic, while the broker is killed again and again. The latest
// ones are purged just before and after each kill. The promises are those of TestCommandHistories in package mqtt.
type commandRun struct {
	groupRun // for its lock, its dialer and its numbers

	sending, asleep bool
	connects        map[string]int
	subscribed      map[string]bool
	latest          map[string]string // by device, the topic of the last command with a PUBACK
	pending         map[string]bool   // commands with a PUBACK and no outcome
	arrived, acked  map[string]bool
	outcomes        map[string][]string
}

// commandDevices has the QoS of each device. The sleepy one acknowledges nothing in every other round.
var commandDevices = map[string]byte{"steady": 1, "exact": 2, "sleepy": 1}

func runCommands(t *testing.T, kills int, start func(context.Context) (func(context.Context) (net.Conn, error), error),
	kill func() error, purge func(device, topic string) bool,
) *commandRun {
	t.Helper()
	r := &commandRun{
		changed: make(chan struct{}, 1), connects: map[string]int{}, subscribed: map[string]bool{}, latest: map[string]string{},
		pending: map[string]bool{}, arrived: map[string]bool{}, acked: map[string]bool{}, outcomes: map[string][]string{},
	}
	ctx, cancel := context.WithCancel(runContext(t, kills))
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	must := func(what string, done func() bool) {
		if !r.await(ctx, done) {
			r.update(func() { t.Fatalf("no %s; commands without an outcome: %v", what, r.pending) })
		}
	}
	var removed []string
	purgeLatest := func() {
		for _, device := range []string{"steady", "exact", "sleepy"} {
			var topic string
			r.update(func() { topic = r.latest[device] })
			if topic != "" && purge(device, topic) {
				removed = append(removed, topic)
			}
		}
	}
	for round := 0; round <= kills; round++ {
		dial, err := start(ctx)
		if err != nil {
			t.Fatal(err)
		}
		purgeLatest()
		var goal int
		r.update(func() {
			r.dial, r.sending, r.asleep, goal = dial, true, round%2 == 0 && round < kills, r.last+60+rand.IntN(100)
		})
		if round == 0 {
			for _, id := range []string{"steady", "exact", "sleepy", "receipts"} {
				clients.Go(func() { r.stayConnected(ctx, id) })
			}
			must("subscriptions", func() bool { return len(r.subscribed) == 4 })
			for i := range 3 {
				clients.Go(func() { r.stayConnected(ctx, fmt.Sprint("backend", i)) })
			}
		}
		must("progress", func() bool { return r.last >= goal })
		if round < kills {
			purgeLatest()
			if err := kill(); err != nil {
				t.Fatal(err)
			}
		}
	}
	r.update(func() { r.sending = false })
	must("end", func() bool { return len(r.pending) == 0 })
	r.update(func() { r.check(t, removed) })
	return r
}

func (r *commandRun) check(t *testing.T, removed []string) {
	t.Helper()
	for topic, outcomes := range r.outcomes {
		purged := slices.Contains(outcomes, "droppedpurged") || slices.Contains(removed, topic)
		if (purged && r.arrived[topic]) || (slices.Contains(outcomes, "acknowledged") && !r.acked[topic]) {
			t.Errorf("%s: outcomes %v, removed %t, arrived %t, acknowledged %t", topic, outcomes, purged, r.arrived[topic], r.acked[topic])
		}
	}
	t.Logf("%d commands, %d removed", r.last, len(removed))
	if len(removed) == 0 {
		t.Error("no purge has removed anything")
	}
}

func (r *commandRun) stayConnected(ctx context.Context, clientID string) {
	for ctx.Err() == nil {
		r.mu.Lock()
		dial := r.dial
		r.mu.Unlock()
		if conn, err := dial(ctx); err == nil {
			r.serve(ctx, &commandClient{link: newLink(conn, 0, packets.V5), id: clientID})
		}
		<-time.After(10 * time.Millisecond)
	}
}

// commandClient is one connection of a device, a back end or the reader of receipts.
type commandClient struct {
	*link
	id            string
	ready         bool   // a back end may send a command
	device, topic string // of its last command
	unacked       []*packets.Publish
}

func (r *commandRun) serve(ctx context.Context, c *commandClient) {
	defer c.close()
	connect := &packets.Connect{Version: packets.V5, ClientID: c.id}
	connect.Properties.SessionExpiryInterval, connect.Properties.ReceiveMaximum = 3600, 5
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for out := []packets.Packet{connect}; len(out) == 0 || c.send(out...) == nil; {
		select {
		case pk, open := <-c.in:
			if !open {
				return
			}
			r.update(func() { out = append(r.handle(c, pk), r.acknowledge(c)...) })
		case <-tick.C:
			r.mu.Lock()
			out = append(r.nextCommand(c), r.acknowledge(c)...)
			r.mu.Unlock()
		case <-ctx.Done():
			return
		}
	}
}

// handle returns the answer to a packet. Like the next two, it needs r.mu.
func (r *commandRun) handle(c *commandClient, pk packets.Packet) []packets.Packet {
	switch pk := pk.(type) {
	case *packets.Connack:
		r.connects[c.id]++
		c.ready = strings.HasPrefix(c.id, "backend")
		if !c.ready {
			filters := []packets.Subscription{{Filter: "cmd/" + c.id + "/#", QoS: commandDevices[c.id]}, {Filter: c.id, QoS: 1}}
			return []packets.Packet{&packets.Subscribe{PacketID: 1, Subscriptions: filters}}
		}
	case *packets.Suback:
		r.subscribed[c.id] = true
	case *packets.Puback:
		c.ready = true
		r.accept(c, pk.Code)
	case *packets.Pubrec:
		r.accept(c, pk.Code)
		return []packets.Packet{&packets.Pubrel{PacketID: pk.PacketID}}
	case *packets.Pubcomp:
		c.ready = true
	case *packets.Pubrel:
		return []packets.Packet{&packets.Pubcomp{PacketID: pk.PacketID}}
	case *packets.Publish:
		r.arrived[pk.Topic], c.unacked = true, append(c.unacked, pk)
		if topic, outcome, isReceipt := strings.Cut(string(pk.Payload), " "); isReceipt {
			r.outcomes[topic] = append(r.outcomes[topic], outcome)
			delete(r.pending, topic)
		}
	}
	return nil
}

func (r *commandRun) nextCommand(c *commandClient) []packets.Packet {
	if !c.ready || !r.sending {
		return nil
	}
	r.last++
	c.ready, c.device = false, []string{"steady", "exact", "sleepy", "nobody"}[r.last%4]
	c.topic = fmt.Sprint("cmd/", c.device, "/", r.last)
	return []packets.Packet{&packets.Publish{Topic: c.topic, Payload: []byte("open"), QoS: max(1, commandDevices[c.device]), PacketID: uint16(r.last%65535 + 1)}}
}

func (r *commandRun) acknowledge(c *commandClient) (acks []packets.Packet) {
	if c.id == "sleepy" && r.asleep {
		return nil
	}
	for _, pk := range c.unacked {
		r.acked[pk.Topic] = true
		acks = append(acks, []packets.Packet{&packets.Puback{PacketID: pk.PacketID}, &packets.Pubrec{PacketID: pk.PacketID}}[pk.QoS-1])
	}
	c.unacked = nil
	return acks
}

func (r *commandRun) accept(c *commandClient, code packets.Code) {
	if code.Failed() {
		return
	}
	r.latest[c.device] = c.topic
	if len(r.outcomes[c.topic]) == 0 {
		r.pending[c.topic] = true
	}
}
