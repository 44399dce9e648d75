package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
)

// step is an operation that needs more than one command or request.
type step = func(context.Context, *broker) error

// numbered replaces each N in a pattern with a number, and each H with one of a hundred.
func numbered(pattern string, n int) string {
	return strings.NewReplacer("N", fmt.Sprint(n), "H", fmt.Sprint(n%100)).Replace(pattern)
}

// lines returns the pattern once for each number of the broker's size.
func (b *broker) lines(pattern string) string {
	var text strings.Builder
	for n := range b.size {
		text.WriteString(numbered(pattern, n) + "\n")
	}
	return text.String()
}

// forEach calls f for each number of the broker's size, with enough concurrency to share syncs.
func (b *broker) forEach(f func(n int) error) error {
	errs := make([]error, 32)
	var wg sync.WaitGroup
	for first := range errs {
		wg.Go(func() {
			for n := first; n < b.size && errs[first] == nil; n += len(errs) {
				errs[first] = f(n)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (b *broker) dial(ctx context.Context, clientID string, clean, isBridge bool) (*rawclient.Conn, error) {
	return rawclient.Dial(ctx, "tcp", b.address, &packets.Connect{Version: packets.V311, ClientID: clientID, CleanStart: clean, Bridge: isBridge})
}

// kind is how a device behaves.
type kind int

const (
	online  kind = iota // it has a clean session, and stays connected
	offline             // it leaves a durable session
	site                // it does so as a bridge
)

// connectDevices has each device send its packets.
func connectDevices(k kind, send func(n int) []packets.Packet) step {
	return func(ctx context.Context, b *broker) error {
		var mu sync.Mutex
		return b.forEach(func(n int) error {
			c, err := b.dial(ctx, numbered("device-N", n), k == online, k == site)
			if err != nil {
				return err
			}
			for _, pk := range send(n) {
				err = errors.Join(err, c.Request(pk))
			}
			if k != online || err != nil {
				return errors.Join(err, c.Close())
			}
			mu.Lock()
			defer mu.Unlock()
			b.clients = append(b.clients, c)
			return nil
		})
	}
}

func subscriptions(n int) []packets.Packet {
	return []packets.Packet{&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "cmd/all", QoS: 1}, {Filter: numbered("cmd/N", n), QoS: 1}}}}
}

func siteState(n int) []packets.Packet {
	return []packets.Packet{&packets.Publish{Topic: numbered("$SYS/broker/connection/device-N/state", n), Payload: []byte("1"), QoS: 1, PacketID: 1, Retain: true}}
}

// publishReadings publishes one message of a random size for each number.
func publishReadings(topic string, retain bool) step {
	return func(ctx context.Context, b *broker) error {
		const window = 100
		c, err := b.dial(ctx, "publisher", true, false)
		if err != nil {
			return err
		}
		for n := 0; n < b.size+window && err == nil; n++ {
			if n >= window {
				_, err = c.ReadPacket()
			}
			if err == nil && n < b.size {
				payload := fmt.Appendf(nil, `{"temp":%.2f,"note":"%x"}`, 40*rand.Float64(), make([]byte, rand.IntN(100)))
				err = c.Send(&packets.Publish{Topic: numbered(topic, n), Payload: payload, QoS: 1, Retain: retain, PacketID: uint16(n%window + 1)})
			}
		}
		return errors.Join(err, c.Close())
	}
}

// requestEach makes one request for each number.
func requestEach(method, path, body string) step {
	return func(ctx context.Context, b *broker) error {
		return b.forEach(func(n int) error { return b.request(ctx, method, numbered(path, n), numbered(body, n)) })
	}
}

func restart(ctx context.Context, b *broker) error {
	if err := b.stop(); err != nil {
		return err
	}
	return b.start(ctx)
}
