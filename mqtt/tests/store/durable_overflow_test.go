package store

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// queueOrder records the order of a queue. A publisher that waits for a read can be overtaken by others.
type queueOrder struct {
	mu       sync.Mutex
	payloads []string
}

func (q *queueOrder) OnPublishQueued(_ *mqtt.Client, pk *packets.Publish) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.payloads = append(q.payloads, string(pk.Payload))
}

// However the disk's reads and writes are delayed, a full queue ends up with exactly the newest messages.
func TestDropOldestKeepsTheNewest(t *testing.T) {
	for _, seed := range need.Seeds(t, 10, 40, 2000) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			limit, o := 2+r.IntN(8), &mqtt.Options{Capabilities: mqtt.Capabilities{QueuePolicy: mqtt.DropOldest}}
			if seed%2 == 0 {
				o.Capabilities.MaximumDurableQueueMessages = limit
			} else {
				o.Capabilities.MaximumQueuedMessages = int64(limit)
			}
			order := new(queueOrder)
			sc := testkit.NewScenarioWith(t, packets.V5, o, order)
			sc.Offline("sub", "t", 1)
			sent := 0
			for sent < 3*limit {
				synctest.Wait()
				resume := []func() func(){sc.Stop, sc.HoldReads}[r.IntN(2)]()
				var publishers []*mqtttest.Client
				for range 1 + r.IntN(2*limit) {
					c := sc.ConnectClean(fmt.Sprint("pub", sent))
					c.Send(&packets.Publish{Topic: "t", Payload: fmt.Append(nil, sent), QoS: 1, PacketID: 1})
					publishers, sent = append(publishers, c), sent+1
					testkit.Advance(10 * time.Millisecond)
				}
				resume()
				for _, c := range publishers {
					mqtttest.Expect[*packets.Puback](c)
				}
			}
			testkit.Advance(time.Second)
			synctest.Wait()
			if len(order.payloads) != sent {
				t.Fatalf("seed %d: %d new messages were dropped", seed, sent-len(order.payloads))
			}
			sub := sc.ConnectDurable("sub")
			for _, want := range order.payloads[sent-limit:] {
				if got := string(sub.Message().Payload); got != want {
					t.Fatalf("seed %d: got message %s, want %s of %d, with a limit of %d", seed, got, want, sent, limit)
				}
			}
			sub.Ping()
		})
	}
}
