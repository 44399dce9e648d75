package store

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// These tests have a million messages with LINNET_LONG=1. They measure the heap, so they are not parallel.

// countingStore is the default engine on a real disk. It counts the queued messages that are read.
type countingStore struct {
	*storage.Store
	read atomic.Int64
}

// openStore keeps the engine's own buffers small, because they are on the heap without cgo.
func openStore(t *testing.T, dir string) *countingStore {
	t.Helper()
	store, err := pebble.NewStore(pebble.Options{Dir: dir, MemTableSize: need.Size[uint64](256<<10, 4<<20), CacheSize: 1 << 20}, storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return &countingStore{Store: store}
}

func (s *countingStore) Queue(session, from, to uint64, f func(*mqtt.StoredDelivery) bool) error {
	return s.Store.Queue(session, from, to, func(d *mqtt.StoredDelivery) bool {
		s.read.Add(1)
		return f(d)
	})
}

// awaitWrites returns when the store has no pending writes.
func (s *countingStore) awaitWrites() {
	for done := make(chan error, 1); s.Pending() > 0; <-done {
		s.Begin().Commit(mqtt.StoreWritten, func(err error) { done <- err })
	}
}

// publishMany publishes n messages with QoS 1. Each has its number as its payload, in 200 bytes.
func publishMany(t *testing.T, s *mqtttest.Server, n int, fill func(i int, pk *packets.Publish)) {
	t.Helper()
	const batch = 500
	c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "publisher"))
	for from := 0; from < n; from += batch {
		var all []packets.Packet
		for i := from; i < min(n, from+batch); i++ {
			pk := &packets.Publish{QoS: 1, PacketID: uint16(len(all) + 1), Payload: fmt.Appendf(nil, "%0200d", i)}
			fill(i, pk)
			all = append(all, pk)
		}
		c.Send(all...)
		for range all {
			if ack := mqtttest.Expect[*packets.Puback](c); ack.Code.Failed() {
				t.Fatalf("a message was refused: %v", ack.Code)
			}
		}
	}
	c.Disconnect(packets.CodeSuccess)
}

// liveHeap collects twice, which also empties the pools.
func liveHeap() int64 {
	testkit.HeapInUse()
	return testkit.HeapInUse()
}

func expectHeapGrowth(t *testing.T, when string, base, limit int64) {
	t.Helper()
	heap := liveHeap()
	t.Logf("%s: the live heap has grown from %d to %d MiB", when, base>>20, heap>>20)
	if heap-base > limit {
		t.Errorf("%s: the heap has grown by %d KiB, and the limit is %d", when, (heap-base)>>10, limit>>10)
	}
}

// Two subscribers stall at the start of a download, while as many messages are published. Every tenth replaces a retained one.
// The durable session gets them all. The clean one gets the download, and what its queue can hold.
func TestMillionQueuedBehindADownload(t *testing.T) {
	need.FullRun(t)
	need.NoRace(t)
	const cleanQueue = 1000
	n, limit := need.Size(50_000, 1_000_000), need.Size[int64](12<<20, 48<<20)
	store := openStore(t, t.TempDir())
	s := mqtttest.NewServerWith(t, &mqtt.Options{Store: store, SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{
		MaximumDurableQueueMessages: 4 * n, MaximumDurableQueueBytes: 4 << 30, MaximumQueueMessages: cleanQueue,
	}})
	publishMany(t, s, n, func(i int, pk *packets.Publish) { pk.Topic, pk.Retain = fmt.Sprint("r/", i), true })
	base := liveHeap()
	subscribe := func(connect *packets.Connect) *mqtttest.Client {
		c := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(connect, 1000))
		c.Subscribe("r/#", 1)
		return c
	}
	durable, clean := subscribe(testkit.DurableConnect(packets.V5, "durable")), subscribe(testkit.CleanConnect(packets.V5, "clean"))
	replaces := func(i int) bool { return i%10 == 0 }
	publishMany(t, s, n, func(i int, pk *packets.Publish) { pk.Topic, pk.Retain = fmt.Sprint("r/", i), replaces(i) })
	expectHeapGrowth(t, "queued", base, limit)
	dropped := int(s.Stats().MessagesDropped)
	if info, _ := s.Session("durable"); dropped > n-cleanQueue || info.Queued+info.Inflight < n {
		t.Fatalf("%d messages were dropped, and %d are queued", dropped, info.Queued)
	}
	receive := func(c *mqtttest.Client, queued int) {
		downloaded := make([]bool, n)
		for count, last, missing := 1, -1, n-n/10; queued > 0 || missing > 0; count++ {
			pk := c.Message()
			switch i, _ := strconv.Atoi(string(pk.Payload)); {
			case !pk.Retain && i > last:
				last, queued = i, queued-1
			case !pk.Retain, downloaded[i], replaces(i) && i <= last:
				t.Fatalf("got message %d, RETAIN %t, after live message %d", i, pk.Retain, last)
			case !replaces(i):
				downloaded[i], missing = true, missing-1
			}
			if count%(n/2) == 0 {
				store.awaitWrites() // TestStoppedDiskBoundsTheWritesOfASubscriber checks their own limit
				expectHeapGrowth(t, fmt.Sprint("after ", count), base, limit)
			}
		}
	}
	receive(durable, n)
	receive(clean, n-dropped)
}

// Commands wait for offline devices, each with its own expiry. A few more expire soon, before and after a restart.
func TestMillionWaitingCommands(t *testing.T) {
	need.FullRun(t)
	need.NoRace(t)
	const perDevice, soon = 100, 2
	n, dir := need.Size(20_000, 1_000_000), t.TempDir()
	devices, limit := n/perDevice, 4<<20+150*int64(n)
	start := func() (*mqtttest.Server, *countingStore, *mqtttest.Client) {
		target, err := rules.NewPublisher(rules.PublisherOptions{Rule: "r", Topic: "receipts", QoS: 1})
		if err != nil {
			t.Fatal(err)
		}
		rule, err := rules.NewHook(rules.HookOptions{
			Name: "r", Filters: []string{"cmd/#"}, Events: []string{"dropped"}, Value: `reason + " " + topic`, Target: target,
		})
		if err != nil {
			t.Fatal(err)
		}
		store := openStore(t, dir)
		s := mqtttest.NewServerWith(t, &mqtt.Options{Store: store, SysTopicResendInterval: -1}, rule)
		return s, store, testkit.Dial(t, s, packets.V5, "back end")
	}
	s, store, backEnd := start()
	backEnd.Subscribe("receipts", 1)
	for i := range devices {
		c := testkit.Dial(t, s, packets.V5, fmt.Sprint(i))
		c.Subscribe(fmt.Sprint("cmd/", i), 1)
		c.Disconnect(packets.CodeSuccess)
	}
	base := liveHeap()
	publishMany(t, s, n, func(i int, pk *packets.Publish) {
		pk.Topic, pk.Properties.MessageExpiryInterval = fmt.Sprint("cmd/", i%devices), uint32(3600+i/devices)
	})
	expectHeapGrowth(t, "waiting", base, limit)

	due := make(map[string]time.Time)
	sendUrgent := func() {
		publishMany(t, s, devices, func(i int, pk *packets.Publish) {
			pk.Topic, pk.Properties.MessageExpiryInterval = fmt.Sprint("cmd/", i), soon
			due["expired "+pk.Topic] = time.Now().Add(soon * time.Second)
		})
	}
	expectReceipts := func(when string) {
		var latest time.Duration
		for len(due) > 0 {
			receipt := string(backEnd.Message().Payload)
			if at, found := due[receipt]; found {
				latest = max(latest, time.Since(at))
			}
			delete(due, receipt)
		}
		t.Logf("%s: the latest of %d receipts came %v after its expiry, and %d messages were read", when, devices, latest, store.read.Load())
		if latest > 10*time.Second {
			t.Errorf("%s: a receipt came %v after the expiry", when, latest)
		}
	}
	sendUrgent()
	expectReceipts("running")
	if read := store.read.Load(); read > 5*int64(devices) { // the command, and its receipt in two queues
		t.Errorf("%d messages were read to expire %d", read, devices)
	}
	sendUrgent()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	base = liveHeap()
	s, store, backEnd = start()
	expectReceipts("restarted")
	expectHeapGrowth(t, "restarted", base, limit)
	if read := store.read.Load(); read > 3*int64(n) { // once to open the queues, and once for the schedule
		t.Errorf("%d messages were read after the restart", read)
	}
	if queued := s.Stats().Queued; queued < int64(n) {
		t.Errorf("only %d commands are left", queued)
	}
}
