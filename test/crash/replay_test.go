//go:build acceptance

//acceptance:part crash

package crash

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// withReaders is a broker that has, beside the clients of a run, a publisher of numbers and readers of its
// history. A new reader joins at each start. The filters of the other clients do not match the topic.
type withReaders struct {
	Broker
	t  *testing.T
	wg sync.WaitGroup

	next         int
	acknowledged []int
	readers      []*historyReader
}

const numbersTopic = "$numbers"

// historyReader is a durable session that subscribes with history at each connection.
type historyReader struct {
	id  string
	got []int // without repetitions
}

// publish sends numbers, each when the one before is acknowledged, up to last.
func (b *withReaders) publish(dial func(context.Context) (net.Conn, error), last int) error {
	next := func() packets.Packet {
		b.next++
		return &packets.Publish{Topic: numbersTopic, Payload: []byte(strconv.Itoa(b.next)), QoS: 1, PacketID: 1}
	}
	return converse(dial, &packets.Connect{Version: packets.V5, ClientID: "numbers", CleanStart: true}, next(), func(pk packets.Packet) (packets.Packet, bool) {
		if ack, ok := pk.(*packets.Puback); ok && !ack.Code.Failed() {
			b.acknowledged = append(b.acknowledged, b.next)
		}
		more := b.next < last
		return next(), more
	})
}

// read receives until it has the number last.
func (r *historyReader) read(t *testing.T, dial func(context.Context) (net.Conn, error), last int) error {
	connect := &packets.Connect{Version: packets.V5, ClientID: r.id, Properties: packets.Properties{SessionExpiryInterval: 3600, ReceiveMaximum: 2}}
	subscribe := &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "$history/1h/" + numbersTopic, QoS: 1}}}
	return converse(dial, connect, subscribe, func(pk packets.Packet) (packets.Packet, bool) {
		m, ok := pk.(*packets.Publish)
		if !ok {
			return nil, true
		}
		n, _ := strconv.Atoi(string(m.Payload))
		if place, had := slices.BinarySearch(r.got, n); !had && place < len(r.got) {
			t.Errorf("%s got %d after %d", r.id, n, r.got[len(r.got)-1])
		} else if !had {
			r.got = append(r.got, n)
		}
		return &packets.Puback{PacketID: m.PacketID}, n != last
	})
}

func (b *withReaders) Start(ctx context.Context) (func(context.Context) (net.Conn, error), error) {
	dial, err := b.Broker.Start(ctx)
	if err != nil {
		return nil, err
	}
	b.readers = append(b.readers, &historyReader{id: fmt.Sprint("history", len(b.readers))})
	b.wg.Go(func() { b.publish(dial, b.next+500) })
	for _, r := range b.readers {
		b.wg.Go(func() { r.read(b.t, dial, -1) })
	}
	return dial, nil
}

func (b *withReaders) Kill() error {
	defer b.wg.Wait()
	return b.Broker.Kill()
}

// With a history of all topics the broker keeps its other promises, and readers of it get every message
// that was acknowledged, in order, whenever they join and whenever it is killed.
func TestKillWithReadersOfHistory(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(config, []byte("admin: {address: off}\nhistory: [{name: all, filters: ['#', '"+numbersTopic+"']}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	b := &withReaders{Broker: linnet(t, "--config", config), t: t}
	mustHold(t, b, Config{Seed: 1, Kills: 4, Patience: 30 * time.Second})

	dial, err := b.Broker.Start(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Kill()
	if err := b.publish(dial, 0); err != nil || len(b.acknowledged) == 0 {
		t.Fatalf("%d numbers were acknowledged: %v", len(b.acknowledged), err)
	}
	for _, r := range append(b.readers, &historyReader{id: "latecomer"}) {
		err := r.read(t, dial, b.acknowledged[len(b.acknowledged)-1])
		for _, n := range b.acknowledged {
			if _, had := slices.BinarySearch(r.got, n); !had {
				err = errors.Join(err, fmt.Errorf("it lacks %d", n))
				break
			}
		}
		if err != nil {
			t.Errorf("%s: %v", r.id, err)
		}
	}
	t.Logf("%d numbers, %d readers", len(b.acknowledged), len(b.readers)+1)
}
