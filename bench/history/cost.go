package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
)

// traffic describes messages on many topics for one connected durable session.
type traffic struct {
	publishers int
	window     int // per publisher
	messages   int
	payloads   [][]byte
}

const (
	costTopics  = 1000
	costPayload = 256
	rounds      = 5
)

// measureCost alternates between brokers with and without a history, each in its own process.
func measureCost(ctx context.Context, out io.Writer, t traffic) error {
	printLine(out, "CPU time per QoS 1 message, from %d publishers with %d in flight each:", t.publishers, t.window)
	var ratios []float64
	for range rounds {
		without, err := costOf(ctx, "without", t)
		if err != nil {
			return err
		}
		with, err := costOf(ctx, "with", t)
		if err != nil {
			return err
		}
		printLine(out, "  %v without history, %v with", without, with)
		ratios = append(ratios, float64(with)/float64(without))
	}
	slices.Sort(ratios)
	printLine(out, "  median: %+.0f %%", 100*(ratios[rounds/2]-1))
	return nil
}

func costOf(ctx context.Context, kind string, t traffic) (time.Duration, error) {
	p, err := brokerproc.StartSelf(ctx, "-broker", kind)
	if err != nil {
		return 0, err
	}
	var address string
	if _, err = fmt.Fscanln(p.Stdout, &address); err == nil {
		err = t.send(ctx, address)
	}
	if err := errors.Join(err, p.Stdin.Close(), p.Wait()); err != nil {
		return 0, err
	}
	return p.CPUTime() / time.Duration(t.messages), nil
}

func (t traffic) send(ctx context.Context, address string) error {
	publishers, each := t.publishers, t.messages/t.publishers
	sub, err := dial(ctx, address, &packets.Connect{Version: packets.V311, ClientID: "durable"})
	if err != nil {
		return err
	}
	defer sub.Close()
	if err := sub.Request(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "sensors/#", QoS: 1}}}); err != nil {
		return err
	}
	errs := make([]error, publishers+1)
	var wg sync.WaitGroup
	for p := range publishers {
		wg.Go(func() { errs[p] = t.publish(ctx, address, p, each) })
	}
	for n := 0; n < each*publishers && errs[publishers] == nil; n++ {
		var pk packets.Packet
		pk, errs[publishers] = sub.ReadPacket()
		if m, ok := pk.(*packets.Publish); ok {
			errs[publishers] = sub.Send(&packets.Puback{PacketID: m.PacketID})
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (t traffic) publish(ctx context.Context, address string, p, messages int) error {
	c, err := dial(ctx, address, &packets.Connect{Version: packets.V311, ClientID: fmt.Sprint("publisher", p), CleanStart: true})
	if err != nil {
		return err
	}
	defer c.Close()
	for i := 0; i < messages+t.window && err == nil; i++ {
		if i >= t.window {
			_, err = c.ReadPacket()
		}
		if n := i*t.publishers + p; i < messages && err == nil {
			err = c.Send(&packets.Publish{Topic: topicOf(n % costTopics), Payload: t.payloads[n%len(t.payloads)], QoS: 1, PacketID: uint16(i%t.window + 1)})
		}
	}
	return err
}

func topicOf(n int) string { return fmt.Sprintf("sensors/%d/state", n) }

func dial(ctx context.Context, address string, connect *packets.Connect) (*rawclient.Conn, error) {
	c, err := rawclient.Dial(ctx, "tcp", address, connect)
	if err != nil {
		return nil, err
	}
	c.Conn = idleConn{c.Conn}
	return c, nil
}

// idleConn fails if the broker is silent for a minute.
type idleConn struct{ net.Conn }

// Read implements io.Reader.
func (c idleConn) Read(b []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}
