package kafka_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/kafka"
)

// stalling is a Kafka in fake time that makes clients sit on the records of topic "mqtt": it answers
// REQUEST_TIMED_OUT, which they retry for ever, whatever the record's context says.
type stalling struct {
	t       *testing.T
	cluster *kfake.Cluster
	network kfake.VirtualNetwork
	target  *kafka.Target
	link    stallLink
	away    atomic.Bool // it ends all connections, and accepts none

	mu        sync.Mutex
	producers []int64 // one for each client that has sent to "mqtt"
	stalled   int     // how many of them, from the first on, get nothing through
}

// stallLink notes whether the bridge hears of a stall, which it logs.
type stallLink struct {
	*bridgetest.Link
	told atomic.Bool
}

func (l *stallLink) Down(err error) {
	if strings.Contains(err.Error(), "not acknowledged for a minute") {
		l.told.Store(true)
	}
	l.Link.Down(err)
}

func newStalling(t *testing.T, stalled int, linger time.Duration) *stalling {
	t.Helper()
	k := &stalling{t: t, stalled: stalled}
	k.cluster = cluster(t, kfake.NumBrokers(2), kfake.Ports(9092, 9093), kfake.ListenFn(k.network.Listen), kfake.SeedTopics(1, "other"))
	for p := range int32(4) {
		k.must(k.cluster.MoveTopicPartition("mqtt", p, 0))
	}
	k.must(k.cluster.MoveTopicPartition("other", 0, 1))
	k.cluster.Control(k.answer)
	target, err := kafka.New(kafka.Options{Brokers: k.cluster.ListenAddrs(), Topic: "${topic}", Linger: linger})
	k.must(err)
	target.AddOptions(kgo.Dialer(k.dial), kgo.MaxBufferedRecords(20))
	k.target, k.link.Link = target, bridgetest.NewLink()
	k.must(target.Open(&k.link))
	t.Cleanup(func() { k.must(target.Close(t.Context())) })
	k.link.AwaitUp(t)
	return k
}

func (k *stalling) must(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

func (k *stalling) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if k.away.Load() {
		return nil, &net.OpError{Op: "dial", Err: net.ErrClosed}
	}
	return k.network.DialContext(ctx, network, address)
}

func (k *stalling) answer(request kmsg.Request) (kmsg.Response, error, bool) {
	k.cluster.KeepControl()
	if k.away.Load() {
		return nil, net.ErrClosed, true
	}
	produce, ok := request.(*kmsg.ProduceRequest)
	if !ok || k.cluster.CurrentNode() != 0 || !k.stalls(produce.Topics[0].Partitions[0].Records) {
		return nil, nil, false
	}
	answer, topic := kmsg.NewPtrProduceResponse(), kmsg.NewProduceResponseTopic()
	topic.Topic, topic.TopicID = produce.Topics[0].Topic, produce.Topics[0].TopicID
	partition := kmsg.NewProduceResponseTopicPartition()
	partition.Partition, partition.ErrorCode = produce.Topics[0].Partitions[0].Partition, kerr.RequestTimedOut.Code
	topic.Partitions = append(topic.Partitions, partition)
	answer.Version, answer.Topics = produce.Version, append(answer.Topics, topic)
	return answer, nil, true
}

func (k *stalling) stalls(records []byte) bool {
	var batch kmsg.RecordBatch
	if err := batch.ReadFrom(records); err != nil {
		k.t.Error(err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if !slices.Contains(k.producers, batch.ProducerID) {
		k.producers = append(k.producers, batch.ProducerID)
	}
	return slices.Index(k.producers, batch.ProducerID) < k.stalled
}

// want checks that topic "mqtt" has the n numbered records, and how many clients that took.
func (k *stalling) want(n, clients int) {
	k.t.Helper()
	if told := k.link.told.Load(); told != (clients > 1) {
		k.t.Errorf("the bridge was told of a stall: %t", told)
	}
	if k.t.Failed() {
		k.t.FailNow() // read would wait for what is missing
	}
	for i, r := range read(k.t, k.cluster, "mqtt", n, kgo.Dialer(k.dial)) {
		if string(r.Value) != fmt.Sprint(i) {
			k.t.Fatalf("record %d is %s", i, r.Value)
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.producers) != clients {
		k.t.Errorf("%d clients have sent records, want %d", len(k.producers), clients)
	}
}

func numberedTo(topic string, n int) []*bridge.Message {
	all := numbered(n)
	for _, m := range all {
		m.Topic = topic
	}
	return all
}

// A client that sits on records is replaced, also while they are being sent again, and no record is blamed.
func TestStalledClient(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ messages, stalled int }{
		"once":         {10, 1},
		"twice":        {1, 2},
		"without room": {100, 1}, // more than the client buffers
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				k := newStalling(t, tt.stalled, 0)
				send(t, k.target, numberedTo("mqtt", tt.messages)...)
				k.want(tt.messages, tt.stalled+1)
				k.link.AwaitUp(t)
			})
		})
	}
}

// Records that get through elsewhere do not hide a stalled partition.
func TestStalledPartition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newStalling(t, 1, 0)
		var done atomic.Bool
		k.target.Send(numberedTo("mqtt", 1)[0], func(err error) { done.Store(err == nil) })
		for range 90 {
			send(t, k.target, numberedTo("other", 1)...)
			<-time.After(time.Second)
		}
		if !done.Load() {
			t.Fatal("the record still waits")
		}
		k.want(1, 2)
	})
}

// A new client would store again what the old one sent without an answer. So one is kept that
// merely waits for Kafka.
func TestNoStallWhileDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newStalling(t, 1, 0)
		wait := sendLater(t, k.target, numberedTo("mqtt", 10)...)
		<-time.After(30 * time.Second)
		k.away.Store(true)
		<-time.After(90 * time.Second)
		k.away.Store(false)
		<-time.After(30 * time.Second)
		k.mu.Lock()
		k.stalled = 0
		k.mu.Unlock()
		wait()
		k.want(10, 1)
	})
}

// Neither lingering nor an idle time counts as a stall.
func TestLongLinger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newStalling(t, 1, time.Minute)
		<-time.After(5*time.Minute + time.Second)
		wait := sendLater(t, k.target, numberedTo("mqtt", 1)...)
		<-time.After(100 * time.Second)
		k.mu.Lock()
		k.stalled = 0
		k.mu.Unlock()
		wait()
		k.want(1, 1)
	})
}
