//go:build acceptance

//acceptance:part cluster

package crash

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

func TestConsumerGroupThroughPowerCuts(t *testing.T) {
	t.Parallel()
	b := &InProcess{Options: pebbleStore(mqtt.DurabilityFsync, nil), Hooks: []any{declaresGroup{}}, Unsynced: 50}
	defer b.End()
	runConsumerGroup(t, b, need.Size(4, 200))
}

func TestConsumerGroupThroughFailovers(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	text := "admin: {address: off}\nconsumers: [{name: ingest, filter: 'meter/#', order: topic, refused: {tries: 1000}}]\n"
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := cluster(t)
	c.Args = []string{"--config", config}
	defer func() {
		if err := c.End(); err != nil {
			t.Error(err)
		}
	}()
	runConsumerGroup(t, c, need.Size(2, 40))
}

// groupRun has devices publish numbered readings, and workers that come and go acknowledge them, while the broker is killed
// again and again. Every acknowledged reading must reach a worker, and for the first time before any later one of its topic.
type groupRun struct {
	dial dialer

	mu       sync.Mutex
	changed  chan struct{} // capacity 1
	last     int           // the number of the last reading
	accepted map[int]bool
	consumed map[int]bool     // a worker has sent its PUBACK
	seen     map[int]bool     // a worker has received it
	arrivals map[string][]int // by topic, in the order of first arrival
	workers  int
}

func runConsumerGroup(t *testing.T, b Broker, kills int) {
	t.Helper()
	ctx := runContext(t, kills)
	r := &groupRun{changed: make(chan struct{}, 1), accepted: map[int]bool{}, consumed: map[int]bool{}, seen: map[int]bool{}, arrivals: map[string][]int{}}
	for round := 0; round <= kills; round++ {
		var err error
		if r.dial, err = b.Start(ctx); err != nil {
			t.Fatal(err)
		}
		goal, devices, workers := len(r.accepted)+200+rand.IntN(800), 3, round%4 // some rounds have no worker
		done := func() bool { return len(r.accepted) >= goal }
		if round == kills {
			devices, workers, done = 0, 3, func() bool { return len(r.missing()) == 0 }
		}
		stop := r.startClients(ctx, devices, workers)
		reached := r.await(ctx, done)
		if round < kills {
			err = b.Kill()
		}
		if stop(); err != nil || !reached {
			t.Fatalf("round %d: %v; %d of %d acknowledged readings are missing\n%s", round, err, len(r.missing()), len(r.accepted), b.Log())
		}
	}
	for topic, numbers := range r.arrivals {
		newest := 0
		for _, n := range numbers {
			if r.accepted[n] && n < newest {
				t.Fatalf("reading %d of %s arrived after %d", n, topic, newest)
			}
			newest = max(newest, n)
		}
	}
	t.Logf("%d kills, %d readings, %d workers", kills, len(r.accepted), r.workers)
}

// missing returns the acknowledged readings that no worker has acknowledged. r.mu is held, or no client runs.
func (r *groupRun) missing() (numbers []int) {
	for n := range r.accepted {
		if !r.consumed[n] {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// update changes the run's state, and wakes await.
func (r *groupRun) update(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// await reports whether done became true before the clients stopped making progress.
func (r *groupRun) await(ctx context.Context, done func() bool) bool {
	for {
		r.mu.Lock()
		ok := done()
		r.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-r.changed:
		case <-time.After(3 * responseTimeout):
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func (r *groupRun) startClients(ctx context.Context, devices, workers int) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for i := range devices + workers {
		wg.Go(func() {
			for ctx.Err() == nil {
				conn, err := r.dial(ctx)
				if err != nil {
					select {
					case <-ctx.Done():
					case <-time.After(10 * time.Millisecond):
					}
					continue
				}
				if i < devices {
					r.publish(ctx, newLink(conn, i, packets.V5))
				} else {
					r.work(ctx, newLink(conn, i, []packets.Version{packets.V311, packets.V5}[i%2]))
				}
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// publish keeps a few readings in flight until the connection ends. It repeats none.
func (r *groupRun) publish(ctx context.Context, l *link) {
	defer l.close()
	inflight := map[uint16]int{}
	send := func(id uint16) error {
		r.update(func() { r.last++; inflight[id] = r.last })
		topic := fmt.Sprintf("meter/%d/%d", l.number, rand.IntN(3))
		return l.send(&packets.Publish{Topic: topic, Payload: []byte(strconv.Itoa(inflight[id])), QoS: 1, PacketID: id})
	}
	for err := l.send(&packets.Connect{Version: l.version, ClientID: fmt.Sprint("device", l.number), CleanStart: true}); err == nil; {
		var pk packets.Packet
		pk, err = l.receiveUntil(ctx.Done())
		switch pk := pk.(type) {
		case *packets.Connack:
			for id := uint16(1); id <= 8 && err == nil; id++ {
				err = send(id)
			}
		case *packets.Puback:
			if !pk.Code.Failed() {
				r.update(func() { r.accepted[inflight[pk.PacketID]] = true })
			}
			err = send(pk.PacketID)
		}
	}
}

// work is one worker with a new client ID. It leaves without warning after some readings.
func (r *groupRun) work(ctx context.Context, l *link) {
	defer l.close()
	connect := &packets.Connect{Version: l.version, CleanStart: rand.IntN(2) == 0}
	r.mu.Lock()
	r.workers++
	connect.ClientID = fmt.Sprint("worker", r.workers)
	r.mu.Unlock()
	if l.version == packets.V5 && !connect.CleanStart {
		connect.Properties.SessionExpiryInterval, connect.Properties.ReceiveMaximum = 3600, uint16(1+rand.IntN(30))
	}
	for err, left := l.send(connect), 20+rand.IntN(400); err == nil; {
		var pk packets.Packet
		pk, err = l.receiveUntil(ctx.Done())
		switch pk := pk.(type) {
		case *packets.Connack:
			err = l.send(subscription("$share/ingest/meter/#")())
		case *packets.Publish:
			n, _ := strconv.Atoi(string(pk.Payload))
			left--
			r.update(func() {
				if !r.seen[n] {
					r.seen[n], r.arrivals[pk.Topic] = true, append(r.arrivals[pk.Topic], n)
				}
				r.consumed[n] = r.consumed[n] || left > 0
			})
			if left == 0 {
				return
			}
			err = l.send(&packets.Puback{PacketID: pk.PacketID})
		}
	}
}
