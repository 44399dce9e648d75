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
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/packets"
)

// membersTakeOverKafka kills the member that reads Kafka while records come, twice. Another goes on without
// it: no record is lost, and only the last ones come again.
func membersTakeOverKafka(t *testing.T) {
	const (
		reader = memberCount - 1 // the subscriber's member, which is the last to get the intake
		recent = 5 * time.Second // the manual says two, roughly
	)
	k := newRecords(t)
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	text := fmt.Sprintf("sources: [{name: s, kafka: {brokers: [%q], topics: [in], start: earliest}, publish: 'in/${partition}'}]", k.address)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	m := planMembers(t, &Members{Args: []string{"-c", config}})
	t.Cleanup(func() { m.close() })
	if _, err := m.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	k.subscribe(m.connect(t, reader, "reader"))
	stop := k.produce()
	defer stop()
	await := func(what string, done func() bool) {
		t.Helper()
		for began := time.Now(); !done(); {
			if wait(t.Context(), 50*time.Millisecond) != nil || time.Since(began) > time.Minute {
				t.Fatalf("waiting for %s\n%s", what, m.Log())
			}
		}
	}
	for range 2 {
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

// records are numbered, and go through Kafka to a subscriber.
type records struct {
	t       *testing.T
	address string

	mu       sync.Mutex
	made     []time.Time // by number
	arrivals []int
}

func newRecords(t *testing.T) *records {
	t.Helper()
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(4, "in"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(kafka.Close)
	return &records{t: t, address: kafka.ListenAddrs()[0]}
}

// produce writes about 200 a second until it is stopped.
func (k *records) produce() (stop func()) {
	client, err := kgo.NewClient(kgo.SeedBrokers(k.address), kgo.DefaultProduceTopic("in"), kgo.ProducerLinger(0))
	if err != nil {
		k.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(k.t.Context())
	var producing sync.WaitGroup
	producing.Go(func() {
		defer client.Close()
		for n := 0; wait(ctx, 5*time.Millisecond) == nil; n++ {
			k.mu.Lock()
			k.made, k.arrivals = append(k.made, time.Now()), append(k.arrivals, 0)
			k.mu.Unlock()
			if err := client.ProduceSync(k.t.Context(), kgo.KeyStringRecord(strconv.Itoa(n), strconv.Itoa(n))).FirstErr(); err != nil {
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
				n, _ := strconv.Atoi(string(pk.Payload))
				k.mu.Lock()
				k.arrivals[n]++
				k.mu.Unlock()
				l.send(&packets.Puback{PacketID: pk.PacketID})
			}
		}
	})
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
