package bridgetest

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// Broker is a broker process with a bridge, such as the one in package crash.
type Broker interface {
	Start(ctx context.Context) (dial func(context.Context) (net.Conn, error), err error)
	Kill() error
}

// Other is the process of the remote system that the bridge forwards to.
type Other interface {
	Start()
	Kill()
}

// Load describes a workload. Each device publishes the numbers from 1 to Messages, with its ClientID as the
// topic. Half of the devices use QoS 1, and the others QoS 2.
type Load struct{ Devices, Messages int }

// kills is how many times KillBoth kills the processes.
const kills = 3

// KillBoth publishes the Load until the broker has acknowledged everything, and meanwhile repeatedly kills
// both the broker and the remote system. They take turns restarting first.
func (l Load) KillBoth(ctx context.Context, t *testing.T, broker Broker, other Other) {
	t.Helper()
	l.KillBothAmong(ctx, t, broker, other, func(*packets.Publish) *packets.Publish { return nil })
}

// KillBothAmong is like KillBoth with additional messages, such as ones that the target rejects. Before each
// number, the device publishes the packet that extra returns for it, unless that is nil. extra is called
// concurrently.
func (l Load) KillBothAmong(ctx context.Context, t *testing.T, broker Broker, other Other, extra func(next *packets.Publish) *packets.Publish) {
	t.Helper()
	p := publishers{load: l, extra: extra, due: make(chan struct{}, kills+1)}
	start := func() {
		dial, err := broker.Start(ctx)
		if err != nil {
			t.Fatal(err)
		}
		p.dial.Store(&dial)
	}
	start()
	ctx, cancel := context.WithCancel(ctx)
	defer p.running.Wait()
	defer cancel()
	for i := range l.Devices {
		p.running.Go(func() { p.publish(ctx, i) })
	}
	for i := range kills {
		select {
		case <-p.due:
		case <-ctx.Done():
			t.Fatalf("%d of %d messages were acknowledged", p.acknowledged.Load(), l.Devices*l.Messages)
		}
		var killing sync.WaitGroup
		killing.Go(other.Kill)
		if err := broker.Kill(); err != nil {
			t.Fatal(err)
		}
		killing.Wait()
		if i%2 == 0 {
			start()
			other.Start()
		} else {
			other.Start()
			start()
		}
	}
	p.running.Wait()
	if n := p.acknowledged.Load(); n != int64(l.Devices*l.Messages) {
		t.Fatalf("%d of %d messages were acknowledged", n, l.Devices*l.Messages)
	}
}

// publishers publish a Load.
type publishers struct {
	load         Load
	extra        func(*packets.Publish) *packets.Publish
	dial         atomic.Pointer[func(context.Context) (net.Conn, error)]
	acknowledged atomic.Int64
	due          chan struct{} // receives a value for each kill, and one at the end
	running      sync.WaitGroup
}

// publish publishes a device's numbers, retrying each until it is acknowledged or ctx is done.
func (p *publishers) publish(ctx context.Context, device int) {
	name := "device" + strconv.Itoa(device)
	pk := &packets.Publish{Topic: name, QoS: byte(1 + device%2)}
	var c *client.Client
	for n := 1; n <= p.load.Messages; n++ {
		pk.Payload = strconv.AppendInt(nil, int64(n), 10)
		extra := p.extra(pk)
		for c == nil || extra != nil && c.Publish(ctx, extra) != nil || c.Publish(ctx, pk) != nil {
			if c != nil {
				_ = c.Close() // the connection has already failed
			}
			if c = p.connect(ctx, name); c == nil {
				return
			}
		}
		if p.acknowledged.Add(1)%int64(p.load.Devices*p.load.Messages/(kills+1)) == 0 {
			p.due <- struct{}{}
		}
	}
	_ = c.Close() // everything is acknowledged
}

// connect retries until it succeeds or ctx is done.
func (p *publishers) connect(ctx context.Context, clientID string) *client.Client {
	again := time.NewTicker(10 * time.Millisecond)
	defer again.Stop()
	for {
		if conn, err := (*p.dial.Load())(ctx); err == nil {
			if c, err := client.Connect(ctx, conn, client.Options{ClientID: clientID}); err == nil {
				return c
			}
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// Arrivals verifies that the remote system received a whole Load, in order for each device. Duplicates are
// allowed.
type Arrivals struct {
	Load
	last     map[string]int
	complete int
}

// Add records a received message, and reports whether all messages have arrived.
func (a *Arrivals) Add(device string, payload []byte) (complete bool, err error) {
	n, err := strconv.Atoi(string(payload))
	if err != nil {
		return false, fmt.Errorf("%s: a message nobody published: %w", device, err)
	}
	if a.last == nil {
		a.last = map[string]int{}
	}
	switch before := a.last[device]; {
	case n > before+1:
		return false, fmt.Errorf("%s: message %d after %d", device, n, before)
	case n == before+1:
		a.last[device] = n
		if n == a.Messages {
			a.complete++
		}
	}
	return a.complete == a.Devices, nil
}
