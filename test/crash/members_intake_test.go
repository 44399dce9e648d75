package crash

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/packets"
)

// membersTakeOverKafka has members read Kafka.
func membersTakeOverKafka(t *testing.T) {
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(4, "in"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(kafka.Close)
	address := kafka.ListenAddrs()[0]
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("in"), kgo.ProducerLinger(0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	text := fmt.Sprintf("sources: [{name: s, kafka: {brokers: [%q], topics: [in], start: earliest}, publish: 'in/${partition}'}]", address)
	membersTakeOver(t, text, func(payload string) error {
		return client.ProduceSync(t.Context(), kgo.KeyStringRecord(payload, payload)).FirstErr()
	})
}

// membersTakeOverBridge has members bring in the messages of another broker. That sees one connection
// of each member whose turn it is: with one client identifier, two at a time would end each other's.
func membersTakeOverBridge(t *testing.T) {
	var connections atomic.Int64
	other := linnet(t, "--admin", "off")
	other.onLog = func(message string) {
		if message == "client connected" {
			connections.Add(1)
		}
	}
	t.Cleanup(func() { other.End() })
	dial, err := other.Start(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	conn, err := dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	l := newLink(conn, 1, packets.V311)
	t.Cleanup(l.close)
	exchange(t, l, &packets.Connect{Version: packets.V311, ClientID: "publisher"}, packets.TypeConnack)
	text := fmt.Sprintf("bridges: [{name: b, mqtt: {addresses: ['mqtt://%s'], client_id: site, topics: [{filter: in/+, direction: in, qos: 1}]}}]", conn.RemoteAddr())
	membersTakeOver(t, text, func(payload string) error {
		err := l.send(&packets.Publish{Topic: "in/0", Payload: []byte(payload), QoS: 1, PacketID: 1})
		if err == nil {
			_, err = l.receive()
		}
		return err
	})
	if n := connections.Load() - 1; n != intakeKills+1 {
		t.Errorf("members have connected %d times, want %d\n%s", n, intakeKills+1, other.Log())
	}
}

const intakeKills = 2

// membersTakeOver kills the member that has the intake while records come, and then its successor. Another
// goes on without it: no record is lost, and only the last ones come again. The configuration makes a message
// to in/+ of what write has written.
func membersTakeOver(t *testing.T, configuration string, write func(payload string) error) {
	const (
		reader = memberCount - 1 // the subscriber's member, which is the last to get the intake
		recent = 5 * time.Second // the manual says two, roughly
	)
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(config, []byte(configuration), 0o600); err != nil {
		t.Fatal(err)
	}
	m := planMembers(t, &Members{Args: []string{"-c", config}})
	t.Cleanup(func() { m.close() })
	if _, err := m.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	k := &records{t: t, write: write}
	k.subscribe(m.connect(t, reader, "reader"))
	await := func(what string, done func() bool) {
		t.Helper()
		for began := time.Now(); !done(); {
			if wait(t.Context(), 50*time.Millisecond) != nil || time.Since(began) > time.Minute {
				t.Fatalf("waiting for %s\n%s", what, m.Log())
			}
		}
	}
	await("the intake", func() bool { return write("probe") == nil && k.probed.Load() })
	stop := k.produce()
	defer stop()
	for range intakeKills {
		began := time.Now()
		await("records", func() bool { return k.newestArrived().After(began.Add(2 * recent)) })
		all, err := m.status(t.Context(), reader)
		holder := slices.IndexFunc(all, func(s memberStatus) bool { return s.Intake })
		if err != nil || holder < 0 || holder == reader {
			t.Fatalf("who has the intake: %+v, %v", all, err)
		}
		if twice := k.repeatedSince(began); twice > 0 {
			t.Errorf("%d records came twice while nothing happened", twice)
		}
		if err := m.end(holder); err != nil {
			t.Fatal(err)
		}
		killed := time.Now()
		await("a successor", func() bool { return k.newestArrived().After(killed) })
		took := time.Since(killed)
		if _, err := m.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		twice := k.repeatedSince(began)
		t.Logf("member %s was killed: records came again after %s, and %d twice", memberName(holder), took, twice)
		if old := twice - k.repeatedSince(killed.Add(-recent)); old > 0 {
			t.Errorf("%d records came twice that were more than %s old", old, recent)
		}
	}
	stop()
	await("all records", k.haveAllArrived)
}

// records are numbered, and go through the intake to a subscriber.
type records struct {
	t      *testing.T
	write  func(payload string) error
	probed atomic.Bool // something without a number has arrived

	mu       sync.Mutex
	made     []time.Time // by number
	arrivals []int
}

// produce writes about 200 a second until it is stopped.
func (k *records) produce() (stop func()) {
	ctx, cancel := context.WithCancel(k.t.Context())
	var producing sync.WaitGroup
	producing.Go(func() {
		for n := 0; wait(ctx, 5*time.Millisecond) == nil; n++ {
			k.mu.Lock()
			k.made, k.arrivals = append(k.made, time.Now()), append(k.arrivals, 0)
			k.mu.Unlock()
			if err := k.write(strconv.Itoa(n)); err != nil {
				k.t.Error(err)
			}
		}
	})
	return func() {
		cancel()
		producing.Wait()
	}
}

// subscribe counts what arrives on a connection, until the test ends.
func (k *records) subscribe(l *link) {
	exchange(k.t, l, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "in/+", QoS: 1}}}, packets.TypeSuback)
	var reading sync.WaitGroup
	k.t.Cleanup(reading.Wait)
	k.t.Cleanup(func() { l.close() })
	reading.Go(func() {
		for pk, err := l.receive(); !errors.Is(err, errEnded); pk, err = l.receive() {
			if pk, ok := pk.(*packets.Publish); ok {
				k.count(string(pk.Payload))
				l.send(&packets.Puback{PacketID: pk.PacketID})
			}
		}
	})
}

func (k *records) count(payload string) {
	n, err := strconv.Atoi(payload)
	if err != nil {
		k.probed.Store(true)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.arrivals[n]++
}

// newestArrived returns when the newest record was made that has arrived.
func (k *records) newestArrived() time.Time {
	k.mu.Lock()
	defer k.mu.Unlock()
	for n, arrivals := range slices.Backward(k.arrivals) {
		if arrivals > 0 {
			return k.made[n]
		}
	}
	return time.Time{}
}

// repeatedSince counts those made after a time that have arrived more than once.
func (k *records) repeatedSince(since time.Time) (repeated int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for n, arrivals := range k.arrivals {
		if arrivals > 1 && k.made[n].After(since) {
			repeated++
		}
	}
	return repeated
}

func (k *records) haveAllArrived() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return !slices.Contains(k.arrivals, 0)
}
