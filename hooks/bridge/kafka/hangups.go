package kafka

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/linnetmq/linnet/internal/lease"
)

// errHungUp fails records when a broker responds by closing the connection, as Kafka and Azure Event Hubs do
// with a request above their size limit.
var errHungUp = errors.New("the connection closes every time this record is sent; if the record is too large for the service, lower maximum_message_size")

// maxHangUps is how many consecutive connections a broker may close on a produce request. A broker that is
// merely down accepts no connection, and its records wait in the client, which ensures that none is stored
// twice.
const maxHangUps = 3

// hangUps is a client hook that counts the connections that brokers close on produce requests.
type hangUps struct {
	tooMany func() // called at most once

	mu       sync.Mutex
	brokers  map[int32]hangUpsOfBroker
	reported bool
}

type hangUpsOfBroker struct {
	count   int
	counted bool // this connection is already counted: all its in-flight requests fail together
}

// OnBrokerConnect is called after each connection attempt.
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
	if key == int16(kmsg.Produce) && h.record(broker.NodeID, request.Err()) {
		h.tooMany()
	}
}

func (h *hangUps) record(node int32, err error) (tooMany bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	b := h.brokers[node]
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		b = hangUpsOfBroker{}
	} else if !b.counted {
		b = hangUpsOfBroker{count: b.count + 1, counted: true}
	}
	h.brokers[node] = b
	tooMany = b.count >= maxHangUps && !h.reported
	h.reported = h.reported || tooMany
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
	options := append(slices.Clone(t.options), kgo.WithHooks(&t.dials, h))
	if held := lease.Of(t.link); held != nil { // the client buffers and retries by itself
		dialer := &net.Dialer{Timeout: 10 * time.Second} // its default
		dial := dialer.DialContext
		if t.tls != nil {
			dial = (&tls.Dialer{NetDialer: dialer, Config: t.tls}).DialContext
		}
		options = append(options, kgo.DialTLSConfig(nil), kgo.Dialer(held.Dial(dial)))
	}
	return kgo.NewClient(options...)
}

// replaceClient replaces the client, which fails all its records with reason. An idempotent producer never
// gives up on an unanswered record unless it is closed.
func (t *Target) replaceClient(reason error) {
	next, err := t.newClient()
	if err != nil {
		return // the same options have worked before
	}
	t.mu.Lock()
	t.replaced = reason
	t.recall() // unblocks a Send that waits for buffer space, and keeps later records from overtaking the failed ones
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
