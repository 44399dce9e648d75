package bridge

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// OfflineTarget is a Target whose queue depends on whether it has a connection.
type OfflineTarget interface {
	Target
	// OfflineFilter is called before Open.
	// discards reports whether a message is discarded instead of queued, and must not block. Unless it is nil,
	// each connection begins with the current retained messages. retain is true for a new retained message.
	// The deletion of a retained message is queued regardless of the result.
	OfflineFilter(state OfflineState) (discards func(topic string, qos byte, retain bool) bool)
}

// OfflineState is the state that a bridge keeps for an OfflineTarget, which may use it from Open on.
type OfflineState interface {
	// SetConnected must be called when a connection opens or closes.
	SetConnected(connected bool)
	// OnlineSince returns when the last outage ended. Reconnecting for Bridge.Change is not an outage.
	OnlineSince() time.Time
	// RetainedNotebook returns where the target stores what it knows about the remote retained messages.
	RetainedNotebook() *mqtt.Notebook
	// Retained returns a local topic's retained message, and whether this bridge published it. m.Message is nil
	// if there is none.
	Retained(topic string) (m mqtt.RetainedMessage, inbound bool)
}

// minimumMessageSize is the least that a message counts against the size of a queue.
const minimumMessageSize = 128

// queueControl adapts a bridge's queue to the connection of one target.
type queueControl struct {
	bridge    *Bridge
	options   mqtt.CollectorOptions // without the burst
	burst     int64
	discards  bool
	changed   bool // created by Change, so the limits need not wait for serving
	connected atomic.Bool
	reloading atomic.Bool // Change is replacing an open connection, which does not count as an outage

	// See retained.go.
	forwarder   *forwarder
	targetSyncs bool
	hops        int
	skip        func(*packets.Publish, *mqtt.Collected) bool // see Bridge.skipFunc; may be nil
	observe     func(topic string, payload []byte, at time.Time)
	syncState   atomic.Pointer[string]

	mu      sync.Mutex
	serving bool      // the queue has been loaded from the store; the target may connect earlier
	since   time.Time // when the last outage ended
}

func newQueueControl(b *Bridge, o *Options) *queueControl {
	q := &queueControl{bridge: b, options: b.stats.countShortcuts(o.Queue), burst: o.QueueBurst, hops: o.Hops}
	q.options.Skip = b.skipFunc(o)
	t, ok := o.Target.(OfflineTarget)
	if !ok {
		return q
	}
	skip, discards := q.options.Skip, t.OfflineFilter(q)
	q.skip, q.options.RetainedOnce = skip, o.Queue.RetainedOnce || q.targetSyncs
	q.options.ToBroker = o.Queue.ToBroker || q.targetSyncs
	if q.discards = discards != nil; !q.discards && q.observe == nil {
		return q
	}
	q.options.Skip = func(pk *packets.Publish, about *mqtt.Collected) bool {
		if skip != nil && skip(pk, about) {
			return true
		}
		discarded := q.discards && !q.reloading.Load() && q.isDiscarded(discards, pk, about)
		if discarded && !about.At.IsZero() { // stored retained messages follow with the next connection
			b.stats.offline.Add(1)
		}
		if !discarded && pk.Retain && q.observe != nil {
			q.observe(pk.Topic, pk.Payload, about.At)
		}
		return discarded
	}
	return q
}

// isDiscarded applies the target's filter. A deletion is queued, since it leaves nothing for the next connection to send.
func (q *queueControl) isDiscarded(discards func(string, byte, bool) bool, pk *packets.Publish, about *mqtt.Collected) bool {
	isDeletion := pk.Retain && len(pk.Payload) == 0
	if q.targetSyncs {
		return !isDeletion && discards(pk.Topic, pk.QoS, pk.Retain)
	}
	return discards(pk.Topic, pk.QoS, pk.Retain && !about.At.IsZero()) && !isDeletion
}

// SetConnected implements OfflineState.
func (q *queueControl) SetConnected(connected bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if connected && !q.reloading.Swap(false) {
		q.since = time.Now()
	}
	if q.connected.Store(connected); q.serving {
		q.apply()
	} else if q.changed {
		q.applyLimits()
	}
}

func (q *queueControl) setServing() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.serving = true; q.connected.Load() {
		q.apply()
	}
}

// beginReload returns when the last outage ended, or zero during an outage.
func (q *queueControl) beginReload() time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.connected.Load() && !q.reloading.Load() {
		return time.Time{}
	}
	q.reloading.Store(true)
	return q.since
}

// failReload begins an outage if the first connection attempt after a reload has failed.
func (q *queueControl) failReload() {
	if !q.connected.Load() && q.reloading.Swap(false) && q.burst > 0 {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.applyLimits()
	}
}

// currentOptions returns the queue's options, which include the burst except during an outage.
func (q *queueControl) currentOptions() mqtt.CollectorOptions {
	o := q.options
	if q.burst > 0 && (q.connected.Load() || q.reloading.Load()) {
		if o.MaximumMessages > 0 {
			o.MaximumMessages = int(min(min(int64(o.MaximumMessages), math.MaxInt32)+q.burst/minimumMessageSize, math.MaxInt32))
		}
		if o.MaximumBytes > 0 {
			o.MaximumBytes = min(o.MaximumBytes, math.MaxInt64-q.burst) + q.burst
		}
	}
	return o
}

// apply updates the queue after the connection has opened or closed. The caller holds q.mu.
func (q *queueControl) apply() {
	q.applyLimits()
	if q.connected.Load() && q.discards && !q.targetSyncs {
		q.bridge.collector.ResendRetained()
	}
}

// applyLimits adds or removes the burst. The caller holds q.mu.
func (q *queueControl) applyLimits() {
	if q.burst > 0 {
		_ = q.bridge.collector.SetOptions(q.currentOptions()) // the options are valid, and the collector outlives the target
	}
}

// OnlineSince implements OfflineState.
func (q *queueControl) OnlineSince() time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.since
}

var _ TransferReporter = (*queueControl)(nil)

// ReportTransfer implements TransferReporter.
func (q *queueControl) ReportTransfer() {
	q.bridge.stats.transfers.Add(1)
	q.forwarder.progress.begin()
}

// Retained implements OfflineState.
func (q *queueControl) Retained(topic string) (m mqtt.RetainedMessage, inbound bool) {
	m, ok := q.bridge.server.RetainedMessage(topic)
	return m, ok && m.Origin == q.bridge.collector.ClientID()
}

// RetainedNotebook implements OfflineState.
func (q *queueControl) RetainedNotebook() *mqtt.Notebook {
	return q.bridge.server.Notebook("retained:" + q.bridge.Name())
}
