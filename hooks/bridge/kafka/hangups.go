package kafka

import (
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// errHungUp is why records come back when a broker responds by closing the connection, as Kafka
// and Azure Event Hubs do with a request above their limit.
var errHungUp = errors.New("the connection is ended each time the record is sent; if it is too large for this service, lower maximum_message_size")

// mostHangUps is how many connections in a row a broker may end on records. One that is merely down
// accepts no connection, and its records wait in the client, which ensures that none is stored twice.
const mostHangUps = 3

// hangUps is a client hook that counts them.
type hangUps struct {
	tooMany func() // is called once

	mu      sync.Mutex
	brokers map[int32]hangUpsOfBroker
	told    bool
}

type hangUpsOfBroker struct {
	count   int
	counted bool // there is no new connection since: all requests under way fail together
}

// OnBrokerConnect is called after each attempt.
func (h *hangUps) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		delete(h.brokers, broker.NodeID)
	} else {
		h.brokers[broker.NodeID] = hangUpsOfBroker{count: h.brokers[broker.NodeID].count}
	}
}

// OnBrokerE2E is called at the end of each request.
func (h *hangUps) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, request kgo.BrokerE2E) {
	if key == int16(kmsg.Produce) && h.note(broker.NodeID, request.Err()) {
		h.tooMany()
	}
}

func (h *hangUps) note(node int32, err error) (tooMany bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	b := h.brokers[node]
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		b = hangUpsOfBroker{}
	} else if !b.counted {
		b = hangUpsOfBroker{count: b.count + 1, counted: true}
	}
	h.brokers[node] = b
	tooMany = b.count >= mostHangUps && !h.told
	h.told = h.told || tooMany
	return tooMany
}

func (t *Target) newClient() (*kgo.Client, error) {
	h := &hangUps{brokers: map[int32]hangUpsOfBroker{}, tooMany: func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if !t.closed {
			t.recall()
			t.running.Go(func() { t.replaceClient(errHungUp) })
		}
	}}
	return kgo.NewClient(append(slices.Clone(t.options), kgo.WithHooks(&t.dials, h))...)
}

// replaceClient makes all records come back, with the reason. An idempotent producer never gives up on
// one that was sent and not answered, unless the producer is closed.
func (t *Target) replaceClient(reason error) {
	next, err := t.newClient()
	if err != nil {
		return // these options have made a client before
	}
	t.mu.Lock()
	t.replaced = reason
	t.recall() // frees a Send that waits for room in the client; nothing passes the records that come back
	t.mu.Unlock()
	t.producing.Lock()
	old := t.client.Swap(next)
	t.producing.Unlock()
	old.Close()
}

var (
	_ kgo.HookBrokerConnect = (*hangUps)(nil)
	_ kgo.HookBrokerE2E     = (*hangUps)(nil)
)
