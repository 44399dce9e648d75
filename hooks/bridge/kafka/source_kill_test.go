//go:build acceptance && unix

//acceptance:part bridges

package kafka_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/need"
	built "github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testport"
)

// offsetReader is a subscriber with a durable session at QoS 2 that wants each offset of each
// partition once, in order. The topic is the partition, the payload the offset.
type offsetReader struct {
	t        *testing.T
	received map[uint16]bool // the packet identifiers without PUBREL, over all connections
	reading  sync.WaitGroup

	mu    sync.Mutex
	next  map[string]int64
	total int
}

// connect returns when the subscription is stored, and reads until the connection ends.
func (x *offsetReader) connect(conn net.Conn) {
	x.reading.Wait()
	send := func(pk packets.Packet) {
		b, _ := pk.Append(nil, packets.V311)
		conn.Write(b) // if the broker is gone, reading ends
	}
	send(&packets.Connect{Version: packets.V311, ClientID: "reader"})
	send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "in/+", QoS: 2}}})
	subscribed := make(chan struct{})
	x.reading.Go(func() {
		defer conn.Close()
		signal := sync.OnceFunc(func() { close(subscribed) })
		defer signal()
		r := packets.NewReader(conn, 0)
		r.SetVersion(packets.V311)
		for pk, err := r.ReadPacket(); err == nil; pk, err = r.ReadPacket() {
			switch pk := pk.(type) {
			case *packets.Suback:
				signal()
			case *packets.Publish:
				if !x.received[pk.PacketID] {
					x.add(pk)
				}
				x.received[pk.PacketID] = true
				send(&packets.Pubrec{PacketID: pk.PacketID})
			case *packets.Pubrel:
				delete(x.received, pk.PacketID)
				send(&packets.Pubcomp{PacketID: pk.PacketID})
			}
		}
	})
	<-subscribed
}

func (x *offsetReader) add(pk *packets.Publish) {
	x.mu.Lock()
	defer x.mu.Unlock()
	offset, _ := strconv.ParseInt(string(pk.Payload), 10, 64)
	if want := x.next[pk.Topic]; offset != want && !x.t.Failed() {
		x.t.Errorf("%s: have offset %d, want %d", pk.Topic, offset, want)
	}
	x.next[pk.Topic] = offset + 1
	x.total++
}

func (x *offsetReader) await(ctx context.Context, ok func() bool) bool {
	for ctx.Err() == nil && !x.t.Failed() {
		x.mu.Lock()
		done := ok()
		x.mu.Unlock()
		if done {
			return true
		}
		<-time.After(time.Millisecond)
	}
	return false
}

// killSourceAndKafka has a program read the topic "in" while records come. It kills the program in
// the middle of that, every third time together with Kafka.
func killSourceAndKafka(t *testing.T, linnet, address string, kafka bridgetest.Other, kills int) {
	t.Helper()
	const between, ahead = 1000, 500 // records between two kills; and how many may be on their way
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(kills)*time.Minute)
	defer cancel()
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	text := fmt.Sprintf("admin: {address: 127.0.0.1:0}\nsources: [{name: s, kafka: {brokers: [%q], topics: [in], start: earliest}, publish: 'in/${partition}', payload: '${offset}'}]", address)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	broker := &crash.Process{Program: linnet, Dir: t.TempDir(), Args: []string{"-c", config}}
	reader := &offsetReader{t: t, received: map[uint16]bool{}, next: map[string]int64{}}
	start := func() {
		dial, err := broker.Start(ctx)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := dial(ctx)
		if err != nil {
			t.Fatal(err)
		}
		reader.connect(conn)
	}
	defer reader.reading.Wait()
	defer broker.Kill()
	start()

	producer, ends := clientOf(t, []string{address}, kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1)), map[string]int64{}
	var producing sync.WaitGroup
	defer producing.Wait()
	defer cancel()
	producing.Go(func() {
		for n := 0; n < (kills+1)*between && reader.await(ctx, func() bool { return n < reader.total+ahead }); n += 20 {
			records := make([]*kgo.Record, 20)
			for i := range records {
				records[i] = kgo.KeyStringRecord(strconv.Itoa(n+i), "x")
			}
			for _, r := range producer.ProduceSync(ctx, records...) {
				if topic := fmt.Sprint("in/", r.Record.Partition); r.Err == nil {
					ends[topic] = max(ends[topic], r.Record.Offset+1)
				} else if ctx.Err() == nil {
					t.Error(r.Err)
				}
			}
		}
	})
	for i := 1; i <= kills && reader.await(ctx, func() bool { return reader.total >= i*between }); i++ {
		if i%3 == 0 {
			kafka.Kill()
		}
		if err := broker.Kill(); err != nil {
			t.Fatal(err)
		}
		if start(); i%3 == 0 {
			kafka.Start()
		}
	}
	producing.Wait()
	if !reader.await(ctx, func() bool { return maps.Equal(reader.next, ends) }) || len(ends) < 2 {
		t.Fatalf("want the offsets up to %v\n%s", ends, broker.Log())
	}
	t.Logf("each offset once, up to %v, over %d kills", ends, kills)
}

// fakeKafka ends, and starts again on what it has stored.
type fakeKafka struct {
	t    *testing.T
	dir  string
	port int
	*kfake.Cluster
}

func (k *fakeKafka) Start() {
	k.Cluster = cluster(k.t, kfake.NumBrokers(1), kfake.Ports(k.port), kfake.DataDir(k.dir), kfake.SeedTopics(4, "in"))
}

func (k *fakeKafka) Kill() { k.Close() }

func TestKillSourceAndKafka(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	k := &fakeKafka{t: t, dir: t.TempDir(), port: testport.Number(t)}
	k.Start()
	killSourceAndKafka(t, built.Linnet(t), k.ListenAddrs()[0], k, 5)
}
