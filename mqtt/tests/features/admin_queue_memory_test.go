package features

import (
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/bolt"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// heapSampler is a store that measures the heap after each read of a queue, while the caller has the result.
type heapSampler struct {
	*storage.Store
	peak atomic.Int64
}

func (s *heapSampler) Queue(session, from, to uint64, f func(*mqtt.StoredDelivery) bool) error {
	err := s.Store.Queue(session, from, to, f)
	s.peak.Store(max(s.peak.Load(), testkit.HeapInUse()))
	return err
}

// The queue is several times as large as the bound. Bolt has no cache on the heap.
func TestListingAndPurgingTakeBoundedMemory(t *testing.T) {
	need.FullRun(t)
	need.NoRace(t)
	const bound = 6 << 20
	batch := need.Size(100, 1000)
	count, payload := need.Size(4000, 1_000_000), make([]byte, need.Size(4096, 64))
	opened, err := bolt.NewStore(bolt.Options{Dir: t.TempDir()}, storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	store := &heapSampler{Store: opened}
	o := &mqtt.Options{Store: store}
	o.Capabilities.MaximumDurableQueueMessages, o.Capabilities.MaximumDurableQueueBytes = count, 1<<30
	s := mqtttest.NewServerWith(t, o)
	d := testkit.Dial(t, s, packets.V5, "d")
	d.Subscribe("cmd", 1)
	d.Disconnect(0)
	awaitOffline(t, s, "d")
	backend, commands := testkit.Dial(t, s, packets.V5, "backend"), make([]packets.Packet, batch)
	for i := range commands {
		commands[i] = &packets.Publish{Topic: "cmd", Payload: payload, QoS: 1, PacketID: uint16(i + 1)}
	}
	for range count / batch {
		backend.Send(commands...)
		for range batch {
			mqtttest.Expect[*packets.Puback](backend)
		}
	}
	testkit.HeapInUse() // pools are emptied by the second collection
	before, listed := testkit.HeapInUse(), 0
	store.peak.Store(0)
	for cursor, more := "", true; more; more = cursor != "" {
		page, err := s.QueuedMessages(t.Context(), "d", cursor, count)
		if err != nil {
			t.Fatal(err)
		}
		cursor, listed = page.Next, listed+len(page.Messages)
	}
	testkit.WantPurge(t, s, "", mqtt.PurgeResult{Removed: count})
	growth := store.peak.Load() - min(before, testkit.HeapInUse())
	t.Logf("%d messages took %d bytes", count, growth)
	if listed != count || store.peak.Load() == 0 || growth > bound {
		t.Errorf("%d of %d messages were listed; the heap has grown by %d bytes, and may by %d", listed, count, growth, bound)
	}
}
