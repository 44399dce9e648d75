package bridge

import (
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// OfflineTarget is a Target that does not want every message while it is disconnected.
type OfflineTarget interface {
	Target
	// OfflineFilter is called before Open. discards reports whether a message is discarded instead of queued, and
	// must not block; if it is nil, all are queued. resendRetained queues the current retained messages.
	OfflineFilter(resendRetained func()) (discards func(topic string, qos byte) bool)
}

// withOfflineFilter returns the queue's options, extended to skip what the target discards while it is
// disconnected.
func (b *Bridge) withOfflineFilter(o *Options) mqtt.CollectorOptions {
	queue := o.Queue
	t, ok := o.Target.(OfflineTarget)
	if !ok {
		return queue
	}
	skip, discards := queue.Skip, t.OfflineFilter(func() { b.collector.ResendRetained() })
	if discards == nil {
		return queue
	}
	queue.Skip = func(pk *packets.Publish, about *mqtt.Collected) bool {
		if skip != nil && skip(pk, about) {
			return true
		}
		discarded := discards(pk.Topic, pk.QoS)
		if discarded && !about.At.IsZero() { // stored retained messages follow with the next connection
			b.stats.offline.Add(1)
		}
		return discarded
	}
	return queue
}
