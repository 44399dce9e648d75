package bridge

import (
	"cmp"
	"math"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// OfflineTarget is a Target whose queue depends on whether it has a connection.
type OfflineTarget interface {
	Target
	// OfflineFilter is called before Open. The target calls connected when a connection opens or closes.
	// discards reports whether a message is discarded instead of queued, and must not block. Unless it is nil,
	// each connection begins with the current retained messages.
	OfflineFilter(connected func(bool)) (discards func(topic string, qos byte) bool)
}

// The defaults of Options.Queue, and the least that a message counts against its size.
const (
	defaultQueueMessages = 1_000_000
	defaultQueueBytes    = 1 << 30
	minimumMessageSize   = 128
)

// queueControl adapts a bridge's queue to the connection of one target.
type queueControl struct {
	bridge    *Bridge
	options   mqtt.CollectorOptions // without the burst
	burst     int64
	discards  bool
	connected atomic.Bool

	mu      sync.Mutex
	serving bool // the queue has been loaded from the store; the target may connect earlier
}

func newQueueControl(b *Bridge, o *Options) *queueControl {
	q := &queueControl{bridge: b, options: b.streak.endOnShortcut(o.Queue), burst: o.QueueBurst}
	t, ok := o.Target.(OfflineTarget)
	if !ok {
		return q
	}
	skip, discards := q.options.Skip, t.OfflineFilter(q.setConnected)
	if q.discards = discards != nil; !q.discards {
		return q
	}
	q.options.Skip = func(pk *packets.Publish, about *mqtt.Collected) bool {
		if skip != nil && skip(pk, about) {
			return true
		}
		discarded := discards(pk.Topic, pk.QoS)
		if discarded && !about.At.IsZero() { // stored retained messages follow with the next connection
			b.stats.offline.Add(1)
		}
		return discarded
	}
	return q
}

func (q *queueControl) setConnected(connected bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.connected.Store(connected); q.serving {
		q.apply()
	}
}

func (q *queueControl) setServing() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.serving = true; q.connected.Load() {
		q.apply()
	}
}

// apply updates the queue after the connection has opened or closed. The caller holds q.mu.
func (q *queueControl) apply() {
	o, connected := q.options, q.connected.Load()
	if connected {
		messages := min(int64(cmp.Or(o.MaximumMessages, defaultQueueMessages)), math.MaxInt32)
		o.MaximumMessages = int(min(messages+q.burst/minimumMessageSize, math.MaxInt32))
		o.MaximumBytes = min(cmp.Or(o.MaximumBytes, defaultQueueBytes), math.MaxInt64-q.burst) + q.burst
	}
	if q.burst > 0 {
		_ = q.bridge.collector.SetOptions(o) // the options are valid, and the collector outlives the target
	}
	if connected && q.discards {
		q.bridge.collector.ResendRetained()
	}
}
