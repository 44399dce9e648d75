package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
)

const (
	backlogID = "backlog"
	window    = 200 // of the publisher
)

func dial(ctx context.Context, address, clientID string, clean bool) (*rawclient.Conn, error) {
	return rawclient.Dial(ctx, "tcp", address, &packets.Connect{Version: packets.V311, ClientID: clientID, CleanStart: clean})
}

func subscribeTo(filter string) *packets.Subscribe {
	return &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: filter, QoS: 1}}}
}

// subscribe creates the offline session.
func subscribe(ctx context.Context, address string) error {
	c, err := dial(ctx, address, backlogID, false)
	if err != nil {
		return err
	}
	return errors.Join(c.Request(subscribeTo("meters/#")), c.Close())
}

// pace waits until message n is due, and fails a connection that then stalls.
func pace(c *rawclient.Conn, began time.Time, n, rate int) error {
	if n%(window/2) != 0 {
		return nil
	}
	if rate > 0 {
		<-time.After(time.Until(began.Add(time.Duration(n) * time.Second / time.Duration(rate))))
	}
	return c.SetDeadline(time.Now().Add(time.Minute))
}

// fill publishes the messages. Each payload starts with its number.
func fill(ctx context.Context, address string, s settings) error {
	c, err := dial(ctx, address, "publisher", true)
	if err != nil {
		return err
	}
	defer c.Close()
	c.BufferReads(4096)
	payload, began := make([]byte, s.size), time.Now()
	for n := 0; n < s.messages+window && err == nil; n++ {
		if err = pace(c, began, n, s.rate); err == nil && n >= window {
			_, err = c.ReadPacket()
		}
		if err == nil && n < s.messages {
			_, _ = rand.Read(payload) // it never fails
			binary.BigEndian.PutUint64(payload, uint64(n))
			err = c.Send(&packets.Publish{Topic: fmt.Sprint("meters/", n%1000), Payload: payload, QoS: 1, PacketID: uint16(n%window + 1)})
		}
	}
	return err
}

// drain receives a share of the queue, and checks that it has no gap.
func drain(ctx context.Context, address string, s settings) error {
	c, err := dial(ctx, address, backlogID, false)
	if err != nil {
		return err
	}
	defer c.Close()
	c.BufferReads(64 << 10)
	began := time.Now()
	for n := range int(s.drain * float64(s.messages)) {
		if err := pace(c, began, n, s.rate); err != nil {
			return err
		}
		pk, err := c.ReadPacket()
		if err != nil {
			return err
		}
		m, ok := pk.(*packets.Publish)
		if !ok || binary.BigEndian.Uint64(m.Payload) != uint64(n) {
			return fmt.Errorf("message %d is missing", n)
		}
		if err := c.Send(&packets.Puback{PacketID: m.PacketID}); err != nil {
			return err
		}
	}
	return nil
}

// probe sends QoS 1 messages to its own durable session until ctx is done, at least once. It returns the sorted times until
// both the message and its PUBACK had arrived. It acknowledges only then, so each message waits for the disk.
func probe(ctx context.Context, address string) (latencies []time.Duration, err error) {
	c, err := dial(context.WithoutCancel(ctx), address, "probe", false)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	exchange := func(request packets.Packet) error {
		if err := errors.Join(c.SetDeadline(time.Now().Add(time.Minute)), c.Send(request)); err != nil {
			return err
		}
		var id uint16
		began := time.Now()
		for range 2 {
			pk, err := c.ReadPacket()
			if err != nil {
				return err
			}
			if m, ok := pk.(*packets.Publish); ok {
				id = m.PacketID
			}
		}
		latencies = append(latencies, time.Since(began))
		return errors.Join(c.Send(&packets.Puback{PacketID: id}), c.Request(&packets.Pingreq{}))
	}
	for err = c.Request(subscribeTo("probe")); err == nil && (ctx.Err() == nil || len(latencies) == 0); <-time.After(10 * time.Millisecond) {
		err = exchange(&packets.Publish{Topic: "probe", Payload: []byte("x"), QoS: 1, PacketID: 1})
	}
	if err == nil { // so that the last PUBACK is stored before a crash
		err = c.Request(subscribeTo(fmt.Sprint("probe/", time.Now().UnixNano())))
	}
	slices.Sort(latencies)
	return latencies, err
}
