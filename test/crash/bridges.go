package crash

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/packets"
)

// The remote broker and HAProxy run on a host that is never cut off. outside is its index in a Network.
const (
	outside     = -1
	outsideHost = "10.77.0.100"
)

// bridgeSettings has a bridge in each direction, with the default client IDs.
const bridgeSettings = `bridges:
  - {name: inbound, mqtt: {addresses: ["mqtt://` + outsideHost + `:1883"], topics: [{filter: in/#, direction: in, qos: 1}]}}
  - {name: outbound, mqtt: {addresses: ["mqtt://` + outsideHost + `:1883"], topics: [{filter: out/#, direction: out, qos: 1}]}}
`

func (c *Cluster) dialOutside(port int) dialer {
	return func(ctx context.Context) (net.Conn, error) {
		return c.Network.dial(ctx, outside, net.JoinHostPort(outsideHost, strconv.Itoa(port)))
	}
}

// startBridges starts the remote broker, and the traffic in both directions.
func (c *Cluster) startBridges(ctx context.Context) error {
	c.remote = &node{Process: &Process{
		Program: c.Program, Dir: filepath.Join(c.Dir, "remote"), Address: outsideHost + ":1883", Args: []string{"--allow-anonymous"}, Through: c.Network.through(outside),
	}}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	c.release = append(c.release, cancel, wg.Wait, func() { _ = c.remote.End() })
	start := func(prefix string, from, to dialer) *bridged {
		b := &bridged{prefix: prefix, received: map[int]bool{}, topics: map[string]int{}}
		wg.Go(func() { stayConnected(ctx, from, prefix+"-publisher", b.publish) })
		wg.Go(func() { stayConnected(ctx, to, prefix+"-subscriber", b.receive) })
		return b
	}
	c.inbound, c.outbound = start("in", c.dialOutside(1883), c.dial), start("out", c.dial, c.dialOutside(1883))
	_, err := c.remote.Start(ctx)
	return err
}

// checkBridges checks that each bridge has only ever had one remote session, and that no message is missing.
func (c *Cluster) checkBridges(ctx context.Context) error {
	if out, _ := c.remote.operate("sessions"); strings.Count(out, ".inbound") != 1 || strings.Count(out, ".outbound") != 1 {
		return fmt.Errorf("each bridge must have one session on the remote broker, which has:\n%s", out)
	}
	return errors.Join(c.inbound.flush(ctx), c.outbound.flush(ctx))
}

// openSession connects with MQTT 3.1.1.
func openSession(ctx context.Context, dial dialer, connect *packets.Connect) (*link, error) {
	conn, err := dial(ctx)
	if err != nil {
		return nil, err
	}
	l := newLink(conn, 0, packets.V311)
	connect.Version = packets.V311
	var pk packets.Packet
	if err = l.send(connect); err == nil {
		pk, err = l.receiveUntil(ctx.Done())
	}
	if ack, ok := pk.(*packets.Connack); err == nil && (!ok || ack.Code.Failed()) {
		err = fmt.Errorf("the answer to CONNECT is %+v", pk)
	}
	if err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

// bridgeInterval is the time between two messages, and between two attempts to connect.
const bridgeInterval = 100 * time.Millisecond

// stayConnected calls use with each connection of a durable session, until ctx ends.
func stayConnected(ctx context.Context, dial dialer, id string, use func(context.Context, *link)) {
	for retry.Wait(ctx.Done(), bridgeInterval) {
		if l, err := openSession(ctx, dial, &packets.Connect{ClientID: id}); err == nil {
			use(ctx, l)
			l.close()
		}
	}
}

// bridged is a series of numbered QoS 1 messages across a bridge. Number 0 is repeated until it arrives, which shows that
// all subscriptions exist.
type bridged struct {
	prefix string

	mu       sync.Mutex
	next     int // all earlier numbers have been acknowledged
	received map[int]bool
	topics   map[string]int // deliveries by topic
}

func (b *bridged) acknowledged() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.next
}

func (b *bridged) count(topic string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.topics[topic]
}

func (b *bridged) publish(ctx context.Context, l *link) {
	for retry.Wait(ctx.Done(), bridgeInterval) {
		if l.send(&packets.Publish{Topic: b.prefix + "/n", QoS: 1, PacketID: 1, Payload: fmt.Append(nil, b.acknowledged())}) != nil {
			return
		}
		if _, err := l.receiveUntil(ctx.Done()); err != nil { // it can only be the PUBACK
			return
		}
		b.mu.Lock()
		if b.received[0] {
			b.next++
		}
		b.mu.Unlock()
	}
}

func (b *bridged) receive(ctx context.Context, l *link) {
	err := l.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: b.prefix + "/#", QoS: 1}}})
	for err == nil {
		var pk packets.Packet
		pk, err = l.receiveUntil(ctx.Done())
		if m, ok := pk.(*packets.Publish); ok {
			b.mu.Lock()
			if n, err := strconv.Atoi(string(m.Payload)); err == nil {
				b.received[n] = true
			}
			b.topics[m.Topic]++
			b.mu.Unlock()
			err = l.send(&packets.Puback{PacketID: m.PacketID})
		}
	}
}

// flush waits for a message that is published after the call, and for all earlier ones.
func (b *bridged) flush(ctx context.Context) error {
	want := b.acknowledged() + 2
	return await(ctx, func() error {
		b.mu.Lock()
		defer b.mu.Unlock()
		for n := range want {
			if !b.received[n] {
				return fmt.Errorf("message %d has not crossed the bridge for %s/#; %d of %d have", n, b.prefix, len(b.received), b.next)
			}
		}
		return nil
	})
}
